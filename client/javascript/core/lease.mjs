// Holds and renews a lease.
import {setTimeout as sleep} from "node:timers/promises";
import {USABLE, acquire, inTurn} from "./acquire.mjs";
import {CONFIRM_MS, call} from "./call.mjs";
import {stopwatch} from "./clock.mjs";
import {failure, outage, refusePasswords, withoutPassword} from "./errors.mjs";
import {RELEASE_MS, giveBack} from "./release.mjs";

/** @import {Cluster, Extras, Hold, Listeners, LockRequest} from "./cluster.mjs" */

/**
 * Acquires a lock, and renews it until `release`, which throws the code "lost" if the lock was lost before.
 * @type {(cluster: Cluster, request: LockRequest, cancel?: AbortSignal, listeners?: Listeners) => Promise<Hold>}
 */
export async function hold(cluster, request, cancel, {onJeopardy, onLost, onUnreleased, isUnused} = {}) {
  const {wait_ms = 0} = request, waited = stopwatch(), ended = new AbortController();
  refusePasswords(cluster.endpoints.map(cluster.send || /** @type {Extras} */ (cluster.init)?.dispatcher ? withoutPassword : String));
  if (!(cluster.ttl_ms > 0)) throw new TypeError("cluster.ttl_ms must be a positive number, such as 10000");
  if ("ttl_ms" in request || "secret" in request) throw new TypeError("omit ttl_ms and secret; set cluster.ttl_ms");
  if (!Number.isFinite(wait_ms) || wait_ms < -1) throw new TypeError("wait_ms must be a number of milliseconds, or -1");
  const grant = await inTurn(cluster, request, cancel, () => acquire(cluster, request, waited, cancel)), {lease} = grant;
  cluster.holds = (cluster.holds ?? 0) + 1;
  ended.signal.addEventListener("abort", () => (cluster.holds = Number(cluster.holds) - 1));
  const left = () => USABLE * grant.ttl_ms - grant.age();
  const lose = (/** @type {string | Error} */ cause) => {
    if (ended.signal.aborted) return;
    ended.abort(failure("lost", "the lock was lost", cause));
    onLost?.(typeof cause === "string" ? cause : cause.message);
  };
  const held = () => {
    if (!(left() > 0)) lose(grant.ttl_ms < cluster.ttl_ms ? "the maximum hold time has passed" : "the lease has expired");
    return !ended.signal.aborted;
  };
  (async () => {
    for (;;) {
      await sleep(Math.max(0, Math.min(cluster.ttl_ms / 4 - grant.age(), left() + 2)), null, {signal: ended.signal});
      if (!held()) return;
      const warning = setTimeout(() => held() && onJeopardy?.(), left() / 2);
      const renewal = await call(cluster, "leases/renew", {lease}, left(), ended.signal).finally(() => clearTimeout(warning));
      if (held()) Object.assign(grant, renewal);
    }
  })().catch(lose);

  let isComplete = false; // A second release must not report a loss, because it could overtake the first.
  const release = async () => {
    const wasHeld = held();
    isComplete ||= wasHeld;
    ended.abort(failure("lost", "the lock was lost", "it was released"));
    // After a 410, the cluster knows how the lease has ended, and a plain release confirms a revocation.
    const use = isUnused?.() ? "unused" : isComplete || ended.signal.reason.cause?.code === "lost" ? undefined : "lost";
    if (use === "lost" && grant.ttl_ms < cluster.ttl_ms) {
      // The cluster ends the hold first, so that the next holder is told "max_hold". That leaves the lease's session.
      sleep(Math.min((1 - USABLE) * grant.ttl_ms + Number(request.max_hold_ms) / 50 + CONFIRM_MS, cluster.ttl_ms), null, {ref: false})
        .then(() => giveBack(cluster, request, grant, use)).catch(() => {});
      throw ended.signal.reason;
    }
    const error = await new Promise((resolve) => {
      const timer = setTimeout(() => resolve(outage(cluster.problem)), Math.min(cluster.timeout_ms ?? Infinity, RELEASE_MS));
      giveBack(cluster, request, grant, use).then(resolve, resolve).finally(() => clearTimeout(timer));
    });
    if (!wasHeld) throw ended.signal.reason;
    if (!error.ok && error.code !== "lost") onUnreleased?.(error.message);
    // A repeated release also gets "lost" if the first attempt has succeeded.
    if (error.code !== "lost" || error.attempts > 1) return;
    onLost?.(error.message);
    throw error;
  };
  return {token: grant.token, fenceFloor: grant.fence_floor, previous: grant.previous, signal: ended.signal, held, release};
}
