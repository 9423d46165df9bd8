// Finds the cluster of a new client.
import {call} from "./call.mjs";
import {pause} from "./clock.mjs";
import {commonCluster, probeEndpoints} from "./identity.mjs";
import {CONFIRM_MS} from "./schedule.mjs";

/** @import {Cluster} from "./cluster.mjs" */

/**
 * Compares the cluster ids of a new client's endpoints, and chooses a live one. `seen` is the id in another reply.
 * @type {(cluster: Cluster, cancel?: AbortSignal, seen?: string) => Promise<void>}
 */
export async function identify(cluster, cancel, seen) {
  if (cluster.endpoints.length === 1 || cluster.id || (cluster.last !== undefined && !seen)) return;
  cancel?.throwIfAborted();
  const probe = probeEndpoints(cluster, call);
  if (cancel) await Promise.race([probe, pause(CONFIRM_MS, {signal: AbortSignal.any([cancel]), ref: false})]);
  cancel?.throwIfAborted();
  const replies = await probe;
  const id = commonCluster(cluster.endpoints, replies, seen);
  cluster.id ??= id;
  const first = replies.findIndex((reply) => reply && reply.cluster === id);
  if (first >= 0) cluster.last ??= first;
}
