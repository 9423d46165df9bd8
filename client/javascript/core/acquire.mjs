// Gets a grant.
import {randomUUID} from "node:crypto";
import {setImmediate} from "node:timers/promises";
import {setTimeout as sleep} from "node:timers/promises";
import {CONFIRM_MS, call, sent} from "./call.mjs";
import {failure} from "./errors.mjs";
import {identify} from "./identity.mjs";
import {undo} from "./release.mjs";

/** @import {Cluster, LockRequest} from "./cluster.mjs" */

export const USABLE = 0.9; // The part of the TTL that a holder may use, because NTP can slow both clocks by up to a tenth.
const WAITERS_MAX = 32; // for one lock at the cluster. The polls of hundreds would leave no time for the holder's renewals.
const BATCH = 8; // the acquires and polls that start in one cycle of the event loop
export const UNDO_MS = 1000; // how long a failed acquire waits for its withdrawal, because the program may exit next
const OPTIONAL = ["confirm_within_ms", "poll_ms"]; // An older cluster refuses these by name.

const nextCycle = setImmediate; // A test may replace it later, and a fake that never fires would stop every acquire.
let paced = 0, lastBatch = Promise.resolve();

/** Spreads a crowd of requests over cycles of the event loop, so that a renewal need not wait for all of them. */
function pace() {
  if (++paced % BATCH === 0) lastBatch = lastBatch.then(() => nextCycle());
  return lastBatch;
}

/**
 * Repeats a request until it is granted or fails. Removes the optional members that the cluster lacks from `body`.
 * @type {(cluster: Cluster, body: LockRequest, limit: () => number, cancel?: AbortSignal) => Promise<any>}
 */
async function awaitGrant(cluster, body, limit, cancel) {
  for (let isQueued = false; ;) {
    await pace();
    try {
      const reply = await call(cluster, "leases", body, limit(), cancel);
      if (!reply.waiting) return reply;
      isQueued = true;
    } catch (/** @type {any} */ error) {
      if (isQueued && error?.code === "limit") { // Only this poll was refused. The request still has its place.
        if (body.wait_ms === 0) throw failure(error.code, error.message); // Without `attempts`, it is undone.
        await sleep(Math.min(cluster.ttl_ms, CONFIRM_MS) / 10, null, {signal: cancel}).catch(() => {});
        continue;
      }
      const refused = error?.code === "invalid" && OPTIONAL.find((key) => key in body && error.message.includes(key));
      if (!refused) throw error;
      delete body[refused];
    }
  }
}

/**
 * Runs `request` when few enough earlier ones wait for the same locks, or when `wait_ms` has passed or `cancel` aborts.
 * @type {<T>(cluster: Cluster, locks: LockRequest, cancel: AbortSignal | undefined, request: () => Promise<T>) => Promise<T>}
 */
export async function inTurn(cluster, {locks, name, mode, permits, of, wait_ms}, cancel, request) {
  if (!wait_ms) return request();
  const key = JSON.stringify([cluster.endpoints, locks, name, mode, permits, of]), queues = cluster.queues ??= new Map();
  const turn = new AbortController(), queue = queues.get(key) ?? new Set();
  queues.set(key, queue.add(turn));
  try {
    if (queue.size > WAITERS_MAX) {
      const signal = AbortSignal.any([turn.signal, cancel ?? turn.signal]);
      await sleep(Math.min(wait_ms < 0 ? Infinity : wait_ms, 2 ** 31 - 1), null, {signal}).catch(() => {});
    }
    return await request();
  } finally {
    queue.delete(turn);
    if (queue.size === 0) queues.delete(key);
    let place = 0;
    for (const next of queue) {
      if (++place > WAITERS_MAX) break;
      next.abort("it is its turn");
    }
  }
}

/**
 * Returns a confirmed grant. If that takes a renewal, the grant has its `age` and `ttl_ms`.
 * @type {(cluster: Cluster, request: LockRequest, waited: () => number, cancel?: AbortSignal) => Promise<any>}
 */
export async function acquire(cluster, {wait_ms = 0, ...request}, waited, cancel) {
  const {ttl_ms, timeout_ms = ttl_ms} = cluster, window = Math.min(ttl_ms, CONFIRM_MS);
  const left = () => (wait_ms === -1 ? -1 : Math.max(0, Math.ceil(wait_ms - waited())));
  const limit = () => (wait_ms === -1 ? Infinity : wait_ms + timeout_ms - waited());
  if (window < ttl_ms) request.confirm_within_ms ??= window;
  if (wait_ms !== 0) request.poll_ms ??= Math.ceil(window / 5);
  await identify(cluster, cancel);
  for (;;) {
    cancel?.throwIfAborted();
    const body = {...request, ttl_ms, secret: randomUUID(), get wait_ms() { return left(); }};
    let grant;
    try {
      grant = await awaitGrant(cluster, body, limit, cancel);
      await identify(cluster, cancel, grant.cluster); // No endpoint may have named its cluster before.
      if (grant.cluster && grant.cluster !== cluster.id) throw failure("lost", "the grant came from another cluster");
      // No renewal is due yet. Without one, the wait would count against a maximum hold time.
      const isFresh = !("confirm_within_ms" in body) && grant.ttl_ms >= ttl_ms && grant.age() < ttl_ms / 4;
      if (isFresh && !cancel?.aborted) return grant;
      const renewal = await call(cluster, "leases/renew", {lease: grant.lease}, limit(), cancel);
      if (renewal.age() < USABLE * renewal.ttl_ms) return {...grant, ...renewal};
      throw failure("lost", "the lease ended before its confirmation arrived");
    } catch (/** @type {any} */ error) {
      const undone = (grant || (sent.has(body) && error?.attempts !== 1)) && undo(cluster, body, grant).catch(() => {});
      if (undone && error?.code !== "unavailable") await Promise.race([undone, sleep(UNDO_MS, null, {ref: false})]);
      const isHoldTooShort = grant && Number(request.max_hold_ms || Infinity) < window;
      if (error?.code !== "lost" || isHoldTooShort || cancel?.aborted) throw error;
      await undone;
    }
  }
}
