// The npm package: adds the clients' rules, elections and scheduled jobs to core/. types.d.ts documents the API.
import {AsyncLocalStorage} from "node:async_hooks";
import {hostname} from "node:os";
import {connection} from "./connection.mjs";
import {call, failure, finish, guard, hold, identify, refuseGenerator} from "./core/index.mjs";
import {keyWarner, once, unusedLocks} from "./once.mjs";
import {HOLD_OPTIONS, check, checkOptions, checkUnicode, escapeName, toRequest, unescapeText} from "./request.mjs";

/** @import * as api from "./types.js" */

const WARNING_DELAY_MS = 10_000;
const TIMEOUT_MS = 10_000;
const WHY_BUSY = "it is held or delayed, or an earlier request waits for it; see lockctl explain";

/** @type {AsyncLocalStorage<api.Lock[]>} the locks whose `withLock` surrounds the running code */
const guards = new AsyncLocalStorage();

/** @type {typeof api.detach} */
export const detach = (work) => guards.run([], work);

/** @type {(claims: api.Claim[]) => string} */
const show = (claims) => claims.map(({name}) => JSON.stringify(unescapeText(name))).join(", ");

/** @type {(a: string, b: string) => boolean} */
const admits = (a, b) => (a === "shared" && b === "update") || (a === "intent-shared" && b !== "exclusive" && b !== "permits");

/**
 * Whatever blocks a second hold in the same mode also waits for the first. A compatible mode, or more permits, may only wait for a rival.
 * @type {(first: api.Claim, second: api.Claim) => boolean}
 */
function isDeadlockIfBusy(first, second) {
  const [a, b] = [first, second].map((claim) => claim.mode ?? (claim.of ? "permits" : "exclusive"));
  return first.name === second.name && (a === b ? a !== "permits" : !admits(a, b) && !admits(b, a));
}

/** @type {(record: any) => boolean} */
const isHolding = ({state}) => state === "held" || state === "revoked";

/** @type {(record: any) => api.Holder} */
const toHolder = ({owner_id, value, token, mode, permits, of, timestamp}) =>
  ({owner: unescapeText(owner_id), value: unescapeText(value ?? ""), token, mode, permits: permits ?? 0, of: of ?? 0, since: new Date(timestamp)});

/** @implements {api.Client} */
export class Client {
  /** @type {import("./core/cluster.mjs").Cluster & {timeout_ms: number}} */
  #cluster;
  #owner;
  #log;
  #warnOfKey;
  #hasWarnedOfHeader = false;
  /** @type {Map<api.Lock, api.Claim[]>} */
  #holds = new Map();
  /** @type {Map<string, number>} the number of those holds for each name */
  #heldNames = new Map();
  /** @type {Map<string, {count: number, isHeld?: boolean}>} the waits for the same names, and the cause of their last warning */
  #waits = new Map();

  /** @param {api.ClientOptions} options */
  constructor(options = {}) {
    checkOptions(options, ["endpoints", "ttlMs", "timeoutMs", "owner", "caFile", "certFile", "keyFile", "tls", "tokenFile",
      "accessToken", "dispatcher", "fetch", "log"]);
    const {ttlMs = 10_000, owner = `${hostname()}:${process.pid}`, log = console.warn} = options;
    check(ttlMs > 0, "ttlMs must be positive, such as 10000");
    const {timeoutMs = Math.min(ttlMs, TIMEOUT_MS)} = options;
    check(timeoutMs > 0, "timeoutMs must be positive, such as 10000");
    const onFollow = (/** @type {string} */ id) => log(`lockd: following the new cluster ${id}, to which the endpoints now lead`);
    const onUnnamed = (/** @type {string} */ endpoint) => {
      if (this.#hasWarnedOfHeader) return;
      this.#hasWarnedOfHeader = true;
      log(`lockd: a reply from ${endpoint} lacks the header Lockd-Cluster. Unless a proxy is the cause, that node runs a version `
        + "of lockd before 0.8.0, which this client does not support; upgrade the nodes");
    };
    this.#cluster = {...connection(options, log), ttl_ms: ttlMs, timeout_ms: timeoutMs, onFollow, onUnnamed};
    this.#owner = owner;
    this.#log = log;
    this.#warnOfKey = keyWarner(log);
  }

  /** @type {api.Client["lock"]} */
  async lock(names, options = {}) {
    const request = toRequest(names, options);
    checkUnicode("the owner", this.#owner);
    const own = (guards.getStore() ?? []).flatMap((lock) => this.#holds.get(lock) ?? []);
    const repeated = request.locks.filter((a) => own.some((b) => isDeadlockIfBusy(a, b)));
    if (request.wait_ms !== -1 || repeated.length === 0) return this.#acquire(request, options);

    // These names are only tried. Even a second reader could otherwise queue behind a writer that waits for this task.
    try {
      if (repeated.length === request.locks.length) return await this.#acquire({...request, wait_ms: 0}, options);
      const probe = await this.#acquire({locks: repeated, wait_ms: 0}, {signal: options.signal});
      await probe.release().catch(() => {});
    } catch (/** @type {any} */ error) {
      if (error?.code === "unavailable" && !options.signal?.aborted) return this.lock(names, options); // The wait has no limit.
      if (error?.code !== "busy") throw error;
      throw failure("deadlock", `this task already holds ${show(repeated)}; to wait in a task that outlives the hold, use detach()`);
    }
    return this.#acquire(request, options);
  }

  /** @type {(request: ReturnType<typeof toRequest>, options: api.LockOptions) => Promise<api.Lock>} */
  async #acquire(request, options) {
    const claims = request.locks;
    const shown = show(claims);
    const endWait = this.#startWait(shown, claims);
    const held = await hold(this.#cluster, {owner: this.#owner, ...request}, options.signal, {
      onJeopardy: options.onJeopardy,
      onLost: (cause) => this.#log(`lockd: lost ${shown}: ${cause}`),
      onUnreleased: (cause) => this.#log(`lockd: ${shown} may stay locked until its TTL ends, because the release failed: ${cause}`),
      onEnd: () => {
        this.#holds.delete(lock);
        this.#countNames(claims, -1);
      },
      isUnused: () => unusedLocks.has(lock),
    }).catch((error) => {
      if (error?.code === "busy") error.message = `lock ${shown} is busy: ${WHY_BUSY}`;
      throw error;
    }).finally(endWait);

    const releaseLease = held.release;
    let isReleased = false;
    const release = async () => {
      if (isReleased) return;
      isReleased = true;
      await releaseLease();
    };
    /** @type {api.Lock} */
    const lock = Object.assign(held, {release, [Symbol.asyncDispose]: release});
    this.#holds.set(lock, claims);
    this.#countNames(claims, 1);
    return lock;
  }

  /** @type {api.Client["tryLock"]} */
  tryLock(names, options = {}) {
    return this.lock(names, {...options, waitMs: options.waitMs ?? 0})
      .catch((error) => (error?.code === "busy" ? null : Promise.reject(error)));
  }

  /** @type {api.Client["withLock"]} */
  async withLock(names, work, options) {
    check(typeof work === "function", "the second argument must be a function; the options come last");
    refuseGenerator(work);
    const lock = await this.lock(names, options);
    const outer = (guards.getStore() ?? []).filter((each) => each.held());
    return guard(lock, () => guards.run([...outer, lock], work, lock));
  }

  /** @type {api.Client["elect"]} */
  async elect(name, task, options = {}) {
    checkOptions(options, HOLD_OPTIONS);
    refuseGenerator(task);
    for (;;) {
      const term = await this.withLock(name, async (lock) => {
        const stop = AbortSignal.any([lock.signal, options.signal ?? lock.signal]);
        const result = (async () => finish(task(lock, stop)))();
        await result.catch(() => {});
        const wasLost = await lock.release().then(() => false, () => true);
        return {result, stop, wasLost};
      }, options);
      if (!term.wasLost) return await term.result;
      await term.result.catch((error) => {
        if (error?.name === "AbortError" || [error, error?.cause].includes(term.stop.reason)) return;
        this.#log(`lockd: the leader of ${JSON.stringify(name)} failed after the end of its term: ${error?.stack ?? error}`);
      });
    }
  }

  /** @param {string} name */
  async #read(name) {
    const path = `locks/?name=${encodeURIComponent(escapeName(name))}`;
    await identify(this.#cluster);
    return await call(this.#cluster, path, undefined, this.#cluster.timeout_ms);
  }

  /** @type {api.Client["get"]} */
  async get(name) {
    const {status, holders, waiters, previous} = await this.#read(name);
    return {name, status, holders: holders.filter(isHolding).map(toHolder), waiters, previous};
  }

  /** @type {api.Client["leader"]} */
  async leader(name) {
    const {status, holders: [first]} = await this.#read(name);
    if (status !== "held" || first?.mode !== "exclusive") return null;
    return {owner: unescapeText(first.owner_id), value: unescapeText(first.value ?? ""), token: first.token};
  }

  /** @type {api.Client["once"]} */
  once(name, job, options) {
    return once(this, name, job, options, this.#warnOfKey, this.#cluster);
  }

  /**
   * Warns of a long wait, once for all that want the same names. Returns a function that ends the wait.
   * @type {(shown: string, claims: api.Claim[]) => () => void}
   */
  #startWait(shown, claims) {
    const waits = this.#waits.get(shown) ?? {count: 0};
    this.#waits.set(shown, waits);
    waits.count++;
    const warn = (isFirst = true) => {
      const {problem = "no lockd node replies", heard} = this.#cluster;
      const left = WARNING_DELAY_MS - (heard?.() ?? Infinity);
      const isHeld = isFirst && claims.some(({name}) => this.#heldNames.has(name));
      if (left > 0) timer = setTimeout(warn, left, false);
      if (isHeld === waits.isHeld || (!isHeld && left > 0)) return;
      waits.isHeld = isHeld;
      this.#log(`lockd: still waiting for ${shown}${isHeld ? ", which this client holds" : `: ${problem}`}`);
    };
    let timer = setTimeout(warn, WARNING_DELAY_MS);
    return () => {
      clearTimeout(timer);
      if (--waits.count === 0) this.#waits.delete(shown);
    };
  }

  /** @type {(claims: api.Claim[], change: number) => void} */
  #countNames(claims, change) {
    for (const {name} of claims) {
      const count = (this.#heldNames.get(name) ?? 0) + change;
      if (count > 0) this.#heldNames.set(name, count);
      else this.#heldNames.delete(name);
    }
  }
}

export default {Client, detach};
