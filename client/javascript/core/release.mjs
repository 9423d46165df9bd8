// Gives a lease back.
import {setTimeout as sleep} from "node:timers/promises";
import {UNDO_MS} from "./acquire.mjs";
import {CONFIRM_MS, call, findNode, isAnswered, meetsOutage} from "./call.mjs";
import {stopwatch} from "./clock.mjs";

/** @import {Cluster, Extras, LockRequest} from "./cluster.mjs" */

export const RELEASE_MS = 10_000; // how long the retries of a release keep the process alive
const BACKGROUND_MS = 3000; // between later retries
const FETCH_EVERY = 5; // of those retries. After an abort, `fetch` or a dispatcher can keep the process alive for 10 s.
const OUTAGE_MS = 600_000; // how long they continue if the TTL is shorter, because a lease does not age during an outage

/** @type {WeakMap<string[], {tick: number, result: Promise<unknown>}>} for each list of endpoints, the first retry of a round */
const probes = new WeakMap();

/**
 * Repeats `attempt` during an outage, for `total` milliseconds. After RELEASE_MS or the TTL, the result is the code
 * "unavailable", and the retries continue without keeping the process alive.
 * @type {(cluster: Cluster, total: number, attempt: (cluster: Cluster, limit: number) => Promise<any>) => Promise<any>}
 */
function persist(cluster, total, attempt) {
  const elapsed = stopwatch(), first = attempt(cluster, Math.min(total, cluster.ttl_ms, RELEASE_MS));
  (async () => {
    for (let result = first; await meetsOutage(result);) {
      // The retries of all requests start together. Otherwise one of them could always be in flight.
      const now = performance.now(), tick = Math.floor(now / BACKGROUND_MS) + 1;
      await sleep(tick * BACKGROUND_MS - now, null, {ref: false});
      if (elapsed() >= total) return;
      const isDirect = tick % FETCH_EVERY !== 0, /** @type {RequestInit & Extras} */ init = {...cluster.init, isDirect};
      if (isDirect && init.dispatcher) continue;
      // While the outage lasts, a direct round sends only one request. The other rounds let none starve.
      const probe = probes.get(cluster.endpoints), isFirst = probe?.tick !== tick;
      if (isDirect && probe && !isFirst && await meetsOutage(probe.result)) continue;
      result = attempt({...cluster, init, last: isDirect ? tick : tick / FETCH_EVERY}, RELEASE_MS / 4);
      if (isFirst) probes.set(cluster.endpoints, {tick, result});
    }
  })();
  return first;
}

/**
 * Releases a lease. If it is unused, its `at_least_ms` is waived, and the next holder still learns of an earlier crash.
 * If it is lost, it ends as if it had expired. An older node refuses that, and the lease is then left to expire.
 * @type {(cluster: Cluster, request: LockRequest, grant: {lease: string, previous: string}, use?: "unused" | "lost") => Promise<any>}
 */
export function giveBack(cluster, request, {lease, previous}, use) {
  const release = (/** @type {object} */ flag) =>
    persist(cluster, Math.max(cluster.ttl_ms, OUTAGE_MS), (nodes, limit) => call(nodes, "leases/release", {lease, ...flag}, limit));
  if (use === "lost") return release({lost: true});
  if (!use || (!request.at_least_ms && previous === "released")) return release({});
  // An older node refuses the flag.
  return release({unused: true}).catch((error) => (error?.code === "invalid" ? release({}) : Promise.reject(error)));
}

/**
 * Ends a request. An attempt without a reply may have got the lock, and a retry finds that lease.
 * @type {(cluster: Cluster, body: LockRequest, grant?: {lease: string, previous: string}) => Promise<void>}
 */
export async function undo(cluster, body, grant) {
  if (grant) return giveBack(cluster, body, grant, "unused");
  // An unconfirmed lease soon expires anyway, but its delay would outlast it. The retry can take the lock
  // itself, so it does not continue for as long as a release.
  const hasDelay = body.at_least_ms || body.lock_delay_ms;
  const total = hasDelay ? cluster.ttl_ms : Number(body.confirm_within_ms || cluster.ttl_ms);
  if (hasDelay || total > CONFIRM_MS) await findNode(cluster, 0.75 * UNDO_MS);
  else if (!await isAnswered(cluster, total)) return; // A retry whose reply is lost would only renew the lease.
  await persist(cluster, total, async (nodes, limit) => {
    // A slower attempt may arrive after the release. Unlike a try, a wait is always withdrawn when its connection closes.
    const found = await call(nodes, "leases", {...body, wait_ms: hasDelay ? 1 : 0, poll_ms: undefined}, limit);
    await giveBack(nodes, body, found, "unused").catch(() => {});
  });
}
