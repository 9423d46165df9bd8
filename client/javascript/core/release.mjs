// Gives back a lease, or whatever a failed request may have got. During an outage, it retries in the background.
import {call} from "./call.mjs";
import {pause, stopwatch} from "./clock.mjs";
import {meetsOutage} from "./errors.mjs";
import {PROBE_PATH} from "./identity.mjs";
import {CONFIRM_MS} from "./schedule.mjs";

/** @import {Grant} from "./acquire.mjs" */
/** @import {Cluster, LockRequest} from "./cluster.mjs" */
/** @import {Extras} from "./transport.mjs" */
/** @typedef {(cluster: Cluster, limit: number) => Promise<any>} Operation */
/** @typedef {"unused" | "lost" | undefined} Use whether the work has not started, or has been cut short */

export const UNDO_MS = 1000; // how long a failed acquire waits for its withdrawal, because the program may exit next
export const RELEASE_MS = 10_000; // how long the retries of a release keep the process alive
const BACKGROUND_MS = 3000; // between later retries
const FETCH_EVERY = 5; // of those retries. After an abort, `fetch` or a dispatcher can keep the process alive for 10 s.
const OUTAGE_MS = 600_000; // how long they continue if the TTL is shorter, because a lease does not age during an outage

/** @type {WeakMap<string[], {tick: number, result: Promise<unknown>}>} for each list of endpoints, the first retry of a tick */
const firstRetries = new WeakMap();

/** @type {(cluster: Cluster, operation: Operation, tick: number) => Promise<boolean>} Returns whether another retry is needed. */
async function retryInBackground(cluster, operation, tick) {
  const isDirect = tick % FETCH_EVERY !== 0;
  /** @type {RequestInit & Extras} */
  const init = {...cluster.init, isDirect};
  if (isDirect && (init.dispatcher || init.fetch)) return true;
  // While the outage lasts, a direct tick sends only one request. The other ticks let none starve.
  const first = firstRetries.get(cluster.endpoints);
  if (isDirect && first?.tick === tick && await meetsOutage(first.result)) return true;
  const result = operation({...cluster, init, last: isDirect ? tick : tick / FETCH_EVERY}, RELEASE_MS / 4);
  if (first?.tick !== tick) firstRetries.set(cluster.endpoints, {tick, result});
  return meetsOutage(result);
}

/**
 * Repeats `operation` during an outage, for `total` milliseconds. After RELEASE_MS or the TTL, the result is the code
 * "unavailable", and the retries continue without keeping the process alive.
 * @type {(cluster: Cluster, total: number, operation: Operation) => Promise<any>}
 */
function persist(cluster, total, operation) {
  const elapsed = stopwatch();
  const result = operation(cluster, Math.min(total, cluster.ttl_ms, RELEASE_MS));
  meetsOutage(result).then(async (needsRetry) => {
    while (needsRetry) {
      // The retries of all requests start together. Otherwise one of them could always be in flight.
      const now = performance.now();
      const tick = Math.floor(now / BACKGROUND_MS) + 1;
      await pause(tick * BACKGROUND_MS - now, {ref: false});
      needsRetry = elapsed() < total && await retryInBackground(cluster, operation, tick);
    }
  });
  return result;
}

/**
 * Releases a lease. If it is unused, its `at_least_ms` is waived, and the next holder still learns of an earlier crash.
 * If it is lost, it ends as if it had expired.
 * @type {(cluster: Cluster, grant: Grant, use: Use) => Promise<any>}
 */
export function giveBack(cluster, {lease}, use) {
  const flag = use ? {[use]: true} : {};
  return persist(cluster, Math.max(cluster.ttl_ms, OUTAGE_MS), (nodes, limit) => call(nodes, "leases/release", {lease, ...flag}, limit));
}

/**
 * An acquire leaves a silent node only after seconds, so this finds a live one with a read. Returns false if none replies.
 * @type {(cluster: Cluster, limit: number) => Promise<boolean>}
 */
async function findLiveNode(cluster, limit) {
  return !await meetsOutage(call(cluster, PROBE_PATH, undefined, limit));
}

/**
 * Ends a request. An attempt without a reply may have got the lock, and a retry finds that lease.
 * @type {(cluster: Cluster, body: LockRequest, grant?: Grant) => Promise<void>}
 */
export async function undo(cluster, body, grant) {
  if (grant) return giveBack(cluster, grant, "unused");
  // An unconfirmed lease soon expires anyway, but its delay would outlast it. The retry can take the lock
  // itself, so it does not continue for as long as a release.
  const hasDelay = body.at_least_ms || body.lock_delay_ms;
  const total = hasDelay ? cluster.ttl_ms : Number(body.confirm_within_ms || cluster.ttl_ms);
  const expiresSoon = !hasDelay && total <= CONFIRM_MS;
  if (expiresSoon && !await findLiveNode(cluster, total)) return; // A retry whose reply is lost would only renew the lease.
  if (!expiresSoon && cluster.endpoints.length > 1) await findLiveNode(cluster, 0.75 * UNDO_MS);
  await persist(cluster, total, async (nodes, limit) => {
    // A slower attempt may arrive after the release. Unlike a try, a wait is always withdrawn when its connection closes.
    const found = await call(nodes, "leases", {...body, wait_ms: hasDelay ? 1 : 0, poll_ms: undefined}, limit);
    await giveBack(nodes, found, "unused").catch(() => {});
  });
}
