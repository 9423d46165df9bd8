// Decides which cluster the client belongs to.
import {setTimeout as sleep} from "node:timers/promises";
import {CONFIRM_MS, call} from "./call.mjs";
import {stopwatch} from "./clock.mjs";
import {failure, withoutPassword} from "./errors.mjs";

/** @import {Cluster} from "./cluster.mjs" */

const PROBE_MS = 250; // how long the other endpoints have to name their cluster after the first
const FOLLOW_MS = 60_000; // until a client that has reason to doubt follows a new cluster

/**
 * Asks all endpoints at once. Returns the reply of each, or undefined if it is dead or slow.
 * @type {(cluster: Cluster) => Promise<({cluster?: string} | undefined)[]>}
 */
function probe(cluster) {
  const done = new AbortController(), elapsed = stopwatch(), limit = Math.min(cluster.timeout_ms ?? Infinity, cluster.ttl_ms, CONFIRM_MS) / 4;
  let /** @type {NodeJS.Timeout | undefined} */ timer;
  return cluster.probe ??= Promise.all(cluster.endpoints.map(async (endpoint) => {
    const reply = await call({...cluster, endpoints: [endpoint], triesOnce: true}, "openapi.json", undefined, limit, done.signal)
      .catch((error) => (error?.attempts ? {} : undefined));
    if (reply) timer ??= setTimeout(() => done.abort(), Math.max(PROBE_MS, elapsed()));
    return reply;
  })).finally(() => {
    clearTimeout(timer);
    cluster.probe = undefined;
  });
}

/**
 * Compares the cluster ids of the endpoints, and chooses a live one. `seen` is the id in another reply.
 * @type {(cluster: Cluster, cancel?: AbortSignal, seen?: string) => Promise<void>}
 */
export async function identify(cluster, cancel, seen) {
  if (cluster.endpoints.length === 1 || cluster.id || (cluster.last !== undefined && !seen)) return;
  cancel?.throwIfAborted();
  const asked = probe(cluster);
  if (cancel) await Promise.race([asked, sleep(CONFIRM_MS, null, {signal: AbortSignal.any([cancel]), ref: false}).catch(() => {})]);
  cancel?.throwIfAborted();
  const replies = await asked, [id, other] = new Set([seen, ...replies.map((reply) => reply?.cluster)].filter(Boolean));
  if (other) {
    const members = replies.flatMap((reply, node) => (reply?.cluster ? `${withoutPassword(cluster.endpoints[node])} is in cluster ${reply.cluster}` : []));
    throw failure("invalid", `the endpoints belong to several clusters, each of which would grant the same lock: ${members.join(", ")}; `
      + "give endpoints of one cluster only");
  }
  cluster.id ??= id;
  const first = replies.findIndex((reply) => reply && reply.cluster === id);
  if (first >= 0) cluster.last ??= first;
}

/**
 * Moves to the cluster `id` if it has replaced the known one. See "Which cluster" in docs/reference/protocol.md.
 * @type {(cluster: Cluster, id: string, isPending: boolean) => Promise<void>}
 */
export async function follow(cluster, id, isPending) {
  const isOverdue = (cluster.astray ??= stopwatch())() > FOLLOW_MS;
  const mayMove = () => !cluster.holds && (isOverdue || !isPending) && cluster.id !== id;
  const ids = mayMove() ? (await probe(cluster)).flatMap((reply) => reply?.cluster ?? []) : [];
  if (!mayMove() || ids.some((each) => each !== id) || (!isOverdue && 2 * ids.length <= cluster.endpoints.length)) return;
  Object.assign(cluster, {id, astray: undefined}).onFollow?.(id);
}
