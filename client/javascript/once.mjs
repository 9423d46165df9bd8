// Runs a job once for each period. docs/internals/once.md describes the protocol, which all clients share.
import {setTimeout as sleep} from "node:timers/promises";
import {failure, finish, stopwatch} from "./core/index.mjs";
import {HOLD_OPTIONS, check, checkOptions} from "./request.mjs";

/** @import {Cluster} from "./core/cluster.mjs" */
/** @import {Client, Lock, LockOptions, OnceOptions} from "./types.js" */
/** @typedef {(lock: Lock, key: string) => unknown} Job */
/** @typedef {{name: string, key: string, marker: string, keep: number, length: number}} Period */

const KEEP_PERIODS = 3;
const KEEP_MS_MAX = 31 * 24 * 3600 * 1000;
// Schedulers can fire early. A call this close to the next period, and in the last tenth of its own, belongs to the next one.
const EARLY_MS_MAX = 500;
// A probe is a lease of its own. If its caller dies or its release fails, it blocks the marker until this maximum hold ends.
const PROBE_MS = 10_000;
const STALE_PROBE_MS = PROBE_MS + 1000;
const INTERVAL = /^(([0-9]{1,9}(\.[0-9]+)?m?s|[0-9]{1,5}(\.[0-9]+)?[mhdw])+|@?(hourly|daily|nightly|weekly|monthly))$/i;

/** @type {WeakSet<Lock>} the locks whose job has not started */
export const unusedLocks = new WeakSet();

/** @type {(start: number) => string} */
const keyOf = (start) => new Date(start).toISOString().replace(".000", "");

/**
 * `age` is the time since the start of the period, and is negative for an early call.
 * @type {(options: OnceOptions, now: number) => {key: string, keep: number, age: number}}
 */
export function periodOf({everyMs, period, keepMs}, now) {
  check(everyMs ? period === undefined : period && typeof period === "string" && keepMs,
    "once needs either everyMs, or period and keepMs");
  const isInterval = INTERVAL.test(period ?? "");
  check(!isInterval && !/[$`%]/.test(period ?? ""), `period key ${JSON.stringify(period)} looks like ` +
    (isInterval ? "an interval" : "an unexpanded variable or format (it has $, ` or %)") +
    "; the job runs only once for each key, so pass one that changes with each period, such as the date, or use everyMs");
  const every = everyMs || 1;
  const keep = keepMs ?? Math.min(KEEP_PERIODS * every, KEEP_MS_MAX);
  const early = Math.min(EARLY_MS_MAX, Math.floor(every / 10));
  const age = (now + early) % every - early;
  check(every <= keep && keep <= KEEP_MS_MAX, "keepMs must be at least everyMs, and both at most 31 days");
  return {key: period ?? keyOf(now - age), keep, age};
}

/**
 * Throws if the clocks of this host and of the cluster differ by more than a marker lasts, and the job follows the cluster's.
 * `lag` is how far this host is behind, or 0 if that is unknown.
 * @type {(period: {name: string, start: number, every: number, keep: number}, lag: number,
 *   isFree: (marker: string) => Promise<boolean>) => Promise<void>}
 */
async function checkClock({name, start, every, keep}, lag, isFree) {
  const clusterTime = Date.now() + lag;
  const current = clusterTime - clusterTime % every;
  if (lag === 0 || (clusterTime - start < keep && start - (current + every) < keep)) return;
  for (const recent of [current, current - every]) {
    const marker = `${name}/done/${keyOf(recent)}`;
    if (await isFree(marker)) continue;
    throw failure("too_late", `the job did not run, because this host's clock is ${Math.round(Math.abs(lag) / 1000)} s ` +
      `${lag < 0 ? "ahead of" : "behind"} the cluster's, by which the job has just run (${marker}); synchronize the clocks`);
  }
}

/**
 * Returns a function that logs once for each suspect part of a key, because the rest changes with each period.
 * @type {(log: (line: string) => void) => (key: string) => void}
 */
export function keyWarner(log) {
  const warned = new Set();
  return (key) => {
    const part = /(?:^|\/)(done\/|failed\/)/.exec(key)?.[1];
    if (!part || warned.has(part)) return;
    warned.add(part);
    log(`lockd: period key ${JSON.stringify(key)} has the part ${part}, so lockctl jobs will show it under another job`);
  };
}

/**
 * Tries a name and releases it. Returns false if it is busy.
 * @type {(client: Client, name: string, options: LockOptions) => Promise<boolean>}
 */
async function touch(client, name, options) {
  const lock = await client.tryLock(name, options);
  await lock?.release().catch(() => {});
  return lock !== null;
}

/**
 * Probes the marker. During an outage, it keeps trying for as long as the caller may wait.
 * @type {(client: Client, marker: string, signal: AbortSignal | undefined, mayWait: () => boolean) => Promise<boolean>}
 */
async function isDue(client, marker, signal, mayWait) {
  for (;;) {
    try {
      return await touch(client, marker, {mode: "shared", maxHoldMs: PROBE_MS, signal});
    } catch (/** @type {any} */ error) {
      if (error?.code !== "unavailable" || !mayWait()) throw error;
    }
  }
}

/**
 * Writes the marker. During an outage, it keeps trying for as long as the lock is held.
 * @type {(client: Client, lock: Lock, marker: string, keep: number) => Promise<boolean>}
 */
async function mark(client, lock, marker, keep) {
  const write = () => touch(client, marker, {atLeastMs: keep, waitMs: STALE_PROBE_MS});
  while (lock.held()) {
    try {
      // A probe does not age while the cluster is down, so it can outlast a wait that has spanned an outage.
      return await write() || (lock.held() && await write());
    } catch (/** @type {any} */ error) {
      if (error?.code !== "unavailable") throw error;
    }
  }
  throw lock.signal.reason;
}

/**
 * Only operators read this marker, so errors are ignored. The second lock makes it leave room in a quota for that of a later success.
 * @type {(client: Client, name: string, key: string, atLeastMs: number) => Promise<unknown>}
 */
function markFailure(client, name, key, atLeastMs) {
  return client.withLock(`${name}/failed`, () => touch(client, `${name}/failed/${key}`, {atLeastMs}), {mode: "shared", waitMs: 0})
    .catch(() => {});
}

/**
 * Runs the job, and marks its period as done or failed.
 * @type {(client: Client, lock: Lock, job: Job, period: Period) => Promise<void>}
 */
async function runAndMark(client, lock, job, {name, key, marker, keep, length}) {
  try {
    const result = await job(lock, key);
    // A lazy query runs at each call of its `then`, so each element is resolved only once.
    await finish(Array.isArray(result) ? Array.from(result, (each) => Promise.resolve(each)) : result);
  } catch (error) {
    await markFailure(client, name, key, length);
    throw error;
  }
  if (!lock.held()) await markFailure(client, name, key, length);
  const marked = await mark(client, lock, marker, keep).catch((error) => error);
  if (marked !== true) throw failure("lost", `the job ran, but the period ${key} is not marked as done, and may run again`, marked);
}

/**
 * @type {(client: Client, name: string, job: Job, options: OnceOptions, warnOfKey: (key: string) => void,
 *   cluster: Pick<Cluster, "skew_ms">) => Promise<boolean>}
 */
export async function once(client, name, job, options, warnOfKey, cluster) {
  checkOptions(options, [...HOLD_OPTIONS, "everyMs", "period", "keepMs", "waitMs"]);
  check(typeof name === "string" && typeof job === "function", "once needs one name and a function");
  const {everyMs, period, keepMs, waitMs, ...holdOptions} = options;
  const elapsed = stopwatch();
  const now = Date.now();
  const {key, keep, age} = periodOf({everyMs, period, keepMs}, now);
  const marker = `${name}/done/${key}`;
  warnOfKey(key);
  if (age < 0) await sleep(1 - age); // A timer can end a millisecond early.

  let hasStarted = false;
  const runUnlessDone = async (/** @type {Lock} */ lock) => {
    unusedLocks.add(lock);
    const mayWait = () => lock.held() && elapsed() < (waitMs ?? keep);
    const isFree = (/** @type {string} */ probed) => isDue(client, probed, options.signal, mayWait);
    if (!await isFree(marker)) return false;
    if (age + elapsed() >= keep) {
      throw failure("too_late", `the job did not run, because the marker ${marker} may have expired; raise keepMs`);
    }
    if (everyMs) await checkClock({name, start: now - age, every: everyMs, keep}, cluster.skew_ms ?? 0, isFree);
    if (!lock.held()) throw lock.signal.reason;
    hasStarted = true;
    unusedLocks.delete(lock);
    const length = everyMs || Math.max(1, Math.floor(keep / KEEP_PERIODS));
    await runAndMark(client, lock, job, {name, key, marker, keep, length});
    return true;
  };
  return client.withLock(name, async (lock) => {
    const ran = await runUnlessDone(lock);
    await lock.release().catch(() => {}); // The period is done, so a loss no longer matters.
    return ran;
  }, {...holdOptions, waitMs: waitMs ?? keep}).catch((error) => {
    if (hasStarted || error?.code !== "lost") throw error;
    throw failure("unavailable", `the job did not run, because the lock ${name} was lost`, error);
  });
}
