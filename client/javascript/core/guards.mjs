// The guards: they run code under a lock, and release the lock when that code has finished.
import {types} from "node:util";
import {failure} from "./errors.mjs";
import {hold} from "./lease.mjs";

/** @import {Cluster, LockRequest} from "./cluster.mjs" */
/** @import {Hold, Lock} from "./lease.mjs" */

/** @type {(work: unknown) => void} */
export function refuseGenerator(work) {
  if (!types.isGeneratorFunction(work) && !types.isGeneratorObject(work)) return;
  throw failure("invalid", "the lock cannot protect a generator, whose code would run after the release; iterate over it inside the function");
}

/**
 * Awaits the result of guarded code. If that is an array, the promises in it are part of the work. Refuses generators.
 * @type {<T>(result: T) => Promise<Awaited<T>>}
 */
export async function finish(result) {
  const value = await result;
  refuseGenerator(value);
  if (!Array.isArray(value)) return value;
  /** @type {unknown[]} */
  const parts = [];
  // This runs no code of a subclass. `filter` would call its constructor.
  Array.prototype.forEach.call(value, (each) => {
    if (types.isPromise(each) || types.isGeneratorObject(each)) parts.push(each);
  });
  await Promise.allSettled(parts);
  (await Promise.all(parts)).forEach(refuseGenerator);
  return value;
}

/**
 * Runs `work`, and then releases the lock. An error of `work` takes precedence over a loss.
 * @type {<T>(lock: Hold, work: () => T) => Promise<Awaited<T>>}
 */
export async function guard(lock, work) {
  let value;
  try {
    value = await finish(work());
  } catch (error) {
    await lock.release().catch(() => {});
    throw error;
  }
  await lock.release();
  return value;
}

/**
 * Runs `work` under a lock, and returns its result. If the lock was lost meanwhile, throws the code "lost".
 * @type {<T>(cluster: Cluster, request: LockRequest, work: (lock: Lock) => T, cancel?: AbortSignal) => Promise<T>}
 */
export async function withLock(cluster, request, work, cancel) {
  const lock = await hold(cluster, request, cancel);
  return guard(lock, () => work({token: lock.token, signal: lock.signal, held: lock.held}));
}
