// Holds a granted lock: renews its lease, reports its loss, and releases it.
import {acquire, usableTime} from "./acquire.mjs";
import {call} from "./call.mjs";
import {Alarm, pause, stopwatch} from "./clock.mjs";
import {inTurn, renewInTurn} from "./crowds.mjs";
import {failure, outage, refusePasswords, withoutPassword} from "./errors.mjs";
import {RELEASE_MS, giveBack} from "./release.mjs";
import {CONFIRM_MS} from "./schedule.mjs";

/** @import {Grant} from "./acquire.mjs" */
/** @import {Cluster, LockRequest} from "./cluster.mjs" */
/** @import {Use} from "./release.mjs" */
/** @import {Extras} from "./transport.mjs" */
/** @typedef {{token: string, signal: AbortSignal, held: () => boolean}} Lock */
/** @typedef {Lock & {fenceFloor: string, previous: string, release: () => Promise<void>}} Hold */
/** @typedef {(cause: string) => void} Report */
/** @typedef {{onJeopardy?: () => void, onLost?: Report, onUnreleased?: Report, onEnd?: () => void, isUnused?: () => boolean}} Listeners */

/**
 * Acquires a lock, and renews it until `release`, which throws the code "lost" if the lock was lost before.
 * @type {(cluster: Cluster, request: LockRequest, cancel?: AbortSignal, listeners?: Listeners) => Promise<Hold>}
 */
export async function hold(cluster, request, cancel, {onJeopardy, onLost, onUnreleased, onEnd, isUnused} = {}) {
  const waited = stopwatch();
  checkAcquire(cluster, request);
  const grant = await inTurn(cluster, request, cancel, () => acquire(cluster, request, waited, cancel));
  const lease = new Lease(cluster, request, grant, {onJeopardy, onLost, onUnreleased, onEnd, isUnused});
  const {token, fence_floor: fenceFloor, previous} = grant;
  return {
    token,
    fenceFloor,
    previous,
    get signal() {
      return lease.signal;
    },
    held: () => lease.held(),
    release: () => lease.release(),
  };
}

/** @type {(cluster: Cluster, request: LockRequest) => void} */
function checkAcquire(cluster, request) {
  const {wait_ms = 0} = request;
  const needsFetch = !cluster.send && !(/** @type {Extras | undefined} */ (cluster.init))?.dispatcher;
  refusePasswords(cluster.endpoints.map(needsFetch ? String : withoutPassword));
  if (!(cluster.ttl_ms > 0)) throw new TypeError("cluster.ttl_ms must be a positive number, such as 10000");
  if ("ttl_ms" in request || "secret" in request) throw new TypeError("omit ttl_ms and secret; set cluster.ttl_ms");
  if (!Number.isFinite(wait_ms) || wait_ms < -1) throw new TypeError("wait_ms must be a number of milliseconds, or -1");
}

/** A lease ends once: by a loss or by its release. Its signal then aborts. */
class Lease {
  /** @type {string | Error & {code?: string} | undefined} why it has ended */
  #cause;
  /** @type {AbortController | undefined} */
  #ended;
  #alarm = new Alarm(); // for the next renewal
  #cluster;
  #request;
  #grant; // with the `age` and `ttl_ms` of the last renewal
  #listeners;
  #isComplete = false; // whether it was held until its first release. A second one must not report a loss, because it could overtake.

  /**
   * @param {Cluster} cluster
   * @param {LockRequest} request
   * @param {Grant} grant
   * @param {Listeners} listeners
   */
  constructor(cluster, request, grant, listeners) {
    this.#cluster = cluster;
    this.#request = request;
    this.#grant = grant;
    this.#listeners = listeners;
    cluster.holds = (cluster.holds ?? 0) + 1;
    this.#renewUntilEnd().catch((error) => this.#lose(error));
  }

  /** It is created on demand, because a signal and its error are a large part of the cost of a short hold. */
  get signal() {
    this.#ended ??= new AbortController();
    if (this.#cause && !this.#ended.signal.aborted) this.#abortSignal();
    return this.#ended.signal;
  }

  #abortSignal() {
    this.#ended?.abort(failure("lost", "the lock was lost", this.#cause));
  }

  held() {
    if (this.#cause) return false;
    const hasTime = this.#left() > 0;
    if (!hasTime) this.#lose(this.#isNearMaxHold() ? "the maximum hold time has passed" : "the lease has expired");
    return hasTime;
  }

  async release() {
    const {onLost, onUnreleased} = this.#listeners;
    const wasHeld = this.held();
    this.#isComplete ||= wasHeld;
    this.#end("it was released");
    const use = this.#use();
    if (use === "lost" && this.#isNearMaxHold()) {
      this.#giveBackAfterMaxHold().catch(() => {});
      throw this.signal.reason;
    }
    const error = await this.#giveBackWithinTimeout(use);
    if (!wasHeld) throw this.signal.reason;
    if (!error) return;
    if (error.code !== "lost") {
      onUnreleased?.(error.message);
      return;
    }
    if (error.attempts > 1) return; // A repeated release also gets "lost" if the first attempt has succeeded.
    onLost?.(error.message);
    throw error;
  }

  #left() {
    return usableTime(this.#grant.ttl_ms) - this.#grant.age();
  }

  /** The cluster grants less than the TTL only if the maximum hold ends earlier. */
  #isNearMaxHold() {
    return this.#grant.ttl_ms < this.#cluster.ttl_ms;
  }

  async #renewUntilEnd() {
    const {lease} = this.#grant;
    const {onJeopardy} = this.#listeners;
    while (!this.#cause) {
      const expiry = usableTime(this.#grant.ttl_ms) + 2; // A timer can end early.
      await this.#alarm.wait(Math.min(this.#cluster.ttl_ms / 4, expiry) - this.#grant.age());
      if (!this.held()) return;
      const warning = setTimeout(() => {
        if (this.held()) onJeopardy?.();
      }, this.#left() / 2);
      const deadline = setTimeout(() => this.held(), this.#left() + 2); // The renewal may still wait for its turn then.
      const renew = () => {
        clearTimeout(deadline); // The call has the same limit, and its error tells more.
        return call(this.#cluster, "leases/renew", {lease}, this.#left(), this.signal);
      };
      const renewal = await renewInTurn(this.#cluster, renew).finally(() => clearTimeout(warning));
      if (this.held()) Object.assign(this.#grant, renewal);
    }
  }

  /** @param {string | Error} cause */
  #end(cause) {
    if (this.#cause) return;
    const {onEnd} = this.#listeners;
    this.#cause = cause;
    this.#cluster.holds = Number(this.#cluster.holds) - 1;
    this.#alarm.ring();
    onEnd?.();
    this.#abortSignal();
  }

  /** @param {string | Error} cause */
  #lose(cause) {
    if (this.#cause) return;
    this.#end(cause);
    const {onLost} = this.#listeners;
    onLost?.(typeof cause === "string" ? cause : cause.message);
  }

  /** @returns {Use} */
  #use() {
    const {isUnused} = this.#listeners;
    if (isUnused?.()) return "unused";
    // After a 410, the cluster knows how the lease has ended, and a plain release confirms a revocation.
    const isEndedByCluster = typeof this.#cause === "object" && this.#cause.code === "lost";
    return this.#isComplete || isEndedByCluster ? undefined : "lost";
  }

  /** Lets the cluster end the hold first, so that the next holder learns of "max_hold". That leaves the lease's session to end. */
  async #giveBackAfterMaxHold() {
    const {ttl_ms} = this.#grant;
    const untilEnd = ttl_ms - usableTime(ttl_ms) + Number(this.#request.max_hold_ms) / 50 + CONFIRM_MS;
    await pause(Math.min(untilEnd, this.#cluster.ttl_ms), {ref: false});
    await giveBack(this.#cluster, this.#grant, "lost");
  }

  /** @type {(use: Use) => Promise<any>} Returns the error, if any. After the timeout, the release continues in the background. */
  #giveBackWithinTimeout(use) {
    const cluster = this.#cluster;
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve(outage(cluster.problem)), Math.min(cluster.timeout_ms ?? Infinity, RELEASE_MS));
      giveBack(cluster, this.#grant, use).then(() => resolve(undefined), resolve).finally(() => clearTimeout(timer));
    });
  }
}
