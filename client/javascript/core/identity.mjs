// Decides which cluster the client belongs to, and when it follows a new one. Two clusters would grant the same lock.
// See "Which cluster" in docs/reference/protocol.md.
import {stopwatch} from "./clock.mjs";
import {failure, withoutPassword} from "./errors.mjs";
import {CONFIRM_MS} from "./schedule.mjs";

/** @import {Cluster} from "./cluster.mjs" */
/** @typedef {(cluster: Cluster, path: string, body: any, limit: number, stop?: AbortSignal) => Promise<any>} Caller */
/** @typedef {({cluster?: string} | undefined)[]} ProbeReplies the reply of each endpoint, or undefined if it is dead or slow */

export const PROBE_PATH = "openapi.json"; // a read that needs no leader
const PROBE_MS = 250; // how long the other endpoints have to name their cluster after the first
const FOLLOW_MS = 60_000; // until a client that has reason to doubt follows a new cluster

/** @type {(count: number, total: number) => boolean} */
export const isMajority = (count, total) => 2 * count > total;

/**
 * Returns the only cluster that may serve a request. A probe names none, so it never leads to `follow` and another probe.
 * @type {(cluster: Cluster, path: string, body: any) => string | undefined}
 */
export const expectedCluster = (cluster, path, body) => (body?.lease || path === PROBE_PATH ? undefined : cluster.id);

/** @type {(cluster: Cluster, id?: string) => void} Takes note of the id in a response. */
export function noteCluster(cluster, id) {
  if (cluster.endpoints.length === 1) cluster.id ??= id;
  if (id === cluster.id) cluster.astray = undefined;
}

/**
 * Returns the cluster that the endpoints name, if any, and throws if they name several. `seen` is the id in another reply.
 * @type {(endpoints: string[], replies: ProbeReplies, seen?: string) => string | undefined}
 */
export function commonCluster(endpoints, replies, seen) {
  const [id, other] = new Set([seen, ...replies.map((reply) => reply?.cluster)].filter(Boolean));
  if (!other) return id;
  const urls = endpoints.map(withoutPassword);
  const members = replies.flatMap((reply, index) => (reply?.cluster ? `${urls[index]} is in cluster ${reply.cluster}` : []));
  throw failure("invalid", `the endpoints belong to several clusters, each of which would grant the same lock: ${members.join(", ")}; `
    + "give endpoints of one cluster only");
}

/**
 * Returns whether the client is free to leave its cluster. A wait that may be queued there could be behind a holder, who
 * still works if an address only leads astray. `astrayMs` is the time for which only other clusters have replied.
 * @type {(client: {holds?: number, mayBeQueued: boolean, astrayMs: number}) => boolean}
 */
export function mayLeaveCluster({holds, mayBeQueued, astrayMs}) {
  return !holds && (!mayBeQueued || astrayMs > FOLLOW_MS);
}

/** @type {(id: string, replies: ProbeReplies, astrayMs: number) => boolean} Returns whether the cluster `id` has replaced ours. */
export function isReplacement(id, replies, astrayMs) {
  const named = replies.flatMap((reply) => reply?.cluster ?? []);
  if (named.some((each) => each !== id)) return false;
  return isMajority(named.length, replies.length) || astrayMs > FOLLOW_MS;
}

/** @type {(cluster: Cluster, ask: Caller) => Promise<ProbeReplies>} */
async function askAllEndpoints(cluster, ask) {
  const done = new AbortController();
  const elapsed = stopwatch();
  const limit = Math.min(cluster.timeout_ms ?? Infinity, cluster.ttl_ms, CONFIRM_MS) / 4;
  /** @type {NodeJS.Timeout | undefined} */
  let timer;
  const replies = await Promise.all(cluster.endpoints.map(async (endpoint) => {
    const reply = await ask({...cluster, endpoints: [endpoint], triesOnce: true}, PROBE_PATH, undefined, limit, done.signal)
      .catch((error) => (error?.attempts ? {} : undefined)); // A refusal shows that the endpoint is alive.
    if (reply) timer ??= setTimeout(() => done.abort(), Math.max(PROBE_MS, elapsed()));
    return reply;
  }));
  clearTimeout(timer);
  return replies;
}

/**
 * Asks all endpoints for their cluster id. Concurrent callers share one probe. `ask` is `call`, whose module imports this one.
 * @type {(cluster: Cluster, ask: Caller) => Promise<ProbeReplies>}
 */
export function probeEndpoints(cluster, ask) {
  cluster.probe ??= askAllEndpoints(cluster, ask).finally(() => {
    cluster.probe = undefined;
  });
  return cluster.probe;
}

/**
 * Moves to the cluster `id`, which has refused a request, if it has replaced the known one.
 * @type {(cluster: Cluster, id: string, mayBeQueued: boolean, ask: Caller) => Promise<void>}
 */
export async function follow(cluster, id, mayBeQueued, ask) {
  cluster.astray ??= stopwatch();
  const astrayMs = cluster.astray();
  const mayMove = () => cluster.id !== id && mayLeaveCluster({holds: cluster.holds, mayBeQueued, astrayMs});
  if (!mayMove()) return;
  const replies = await probeEndpoints(cluster, ask);
  // Meanwhile, another call may have got a lock or moved.
  if (!mayMove() || !isReplacement(id, replies, astrayMs)) return;
  cluster.id = id;
  cluster.astray = undefined;
  cluster.onFollow?.(id);
}
