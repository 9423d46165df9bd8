// Gets a grant: polls while the request is queued, confirms the grant, and undoes a request that has failed.
import {randomUUID} from "node:crypto";
import {call, sentBodies} from "./call.mjs";
import {pause} from "./clock.mjs";
import {pace} from "./crowds.mjs";
import {failure} from "./errors.mjs";
import {identify} from "./first_contact.mjs";
import {UNDO_MS, undo} from "./release.mjs";
import {CONFIRM_MS} from "./schedule.mjs";

/** @import {Cluster, LockRequest} from "./cluster.mjs" */
/** @typedef {{lease: string, token: string, fence_floor: string, previous: string, ttl_ms: number}} GrantJson */
/** @typedef {GrantJson & {age: () => number, cluster?: string}} Grant */

const USABLE = 0.9; // The part of the TTL that a holder may use, because NTP can slow both clocks by up to a tenth.

/** @type {(ttlMs: number) => number} */
export const usableTime = (ttlMs) => USABLE * ttlMs;

/** @type {(cluster: Cluster) => number} Returns how long a grant lasts until its first renewal. */
const confirmWindow = (cluster) => Math.min(cluster.ttl_ms, CONFIRM_MS);

/**
 * Repeats a request until it is granted or fails. Removes `confirm_within_ms` from `body` if the cluster refuses it.
 * @type {(cluster: Cluster, body: LockRequest, limit: () => number, cancel?: AbortSignal) => Promise<Grant>}
 */
async function awaitGrant(cluster, body, limit, cancel) {
  let isQueued = false;
  for (;;) {
    await pace();
    try {
      const reply = await call(cluster, "leases", body, limit(), cancel);
      if (!reply.waiting) return reply;
      isQueued = true;
    } catch (/** @type {any} */ error) {
      if (isQueued && error?.code === "limit") { // Only this poll was refused. The request still has its place.
        if (body.wait_ms === 0) throw failure(error.code, error.message); // Without `attempts`, it is undone.
        await pause(confirmWindow(cluster) / 10, {signal: cancel});
        continue;
      }
      // That time can be below the cluster's minimum TTL.
      const isTooShort = error?.code === "invalid" && "confirm_within_ms" in body && error.message.includes("confirm_within_ms");
      if (!isTooShort) throw error;
      delete body.confirm_within_ms;
    }
  }
}

/**
 * Returns whether a grant must be renewed before the work starts: if it is provisional, if a renewal is due, or if a maximum
 * hold time has shortened it. Without a renewal, the wait would count against that time.
 * @type {(body: LockRequest, grant: Pick<Grant, "ttl_ms" | "age">, ttlMs: number) => boolean}
 */
export function needsConfirmation(body, grant, ttlMs) {
  const isFresh = grant.ttl_ms >= ttlMs && grant.age() < ttlMs / 4;
  return "confirm_within_ms" in body || !isFresh;
}

/** @type {(cluster: Cluster, body: LockRequest, grant: Grant, limit: () => number, cancel?: AbortSignal) => Promise<Grant>} */
async function confirmGrant(cluster, body, grant, limit, cancel) {
  await identify(cluster, cancel, grant.cluster); // No endpoint may have named its cluster before.
  if (grant.cluster && grant.cluster !== cluster.id) throw failure("lost", "the grant came from another cluster");
  if (!needsConfirmation(body, grant, cluster.ttl_ms) && !cancel?.aborted) return grant;
  const renewal = await call(cluster, "leases/renew", {lease: grant.lease}, limit(), cancel);
  if (renewal.age() < usableTime(renewal.ttl_ms)) return {...grant, ...renewal};
  throw failure("lost", "the lease ended before its confirmation arrived");
}

/**
 * Undoes a request that has failed with `error`. Returns if the caller should send a new one, and throws the error otherwise.
 * @type {(cluster: Cluster, body: LockRequest, grant: Grant | undefined, error: any, cancel?: AbortSignal) => Promise<void>}
 */
async function recover(cluster, body, grant, error, cancel) {
  // If the only attempt was refused, the cluster has nothing of the request.
  const needsUndo = grant || (sentBodies.has(body) && error?.attempts !== 1);
  const undone = needsUndo && undo(cluster, body, grant).catch(() => {});
  if (undone && error?.code !== "unavailable") await Promise.race([undone, pause(UNDO_MS, {ref: false})]);
  const isHoldTooShort = grant && Number(body.max_hold_ms || Infinity) < confirmWindow(cluster);
  if (error?.code !== "lost" || isHoldTooShort || cancel?.aborted) throw error;
  await undone;
}

/**
 * Returns a confirmed grant. If that takes a renewal, the grant has its `age` and `ttl_ms`.
 * @type {(cluster: Cluster, request: LockRequest, waited: () => number, cancel?: AbortSignal) => Promise<Grant>}
 */
export async function acquire(cluster, {wait_ms = 0, ...request}, waited, cancel) {
  const {ttl_ms, timeout_ms = ttl_ms} = cluster;
  const window = confirmWindow(cluster);
  const waitLeft = () => (wait_ms === -1 ? -1 : Math.max(0, Math.ceil(wait_ms - waited())));
  const limit = () => (wait_ms === -1 ? Infinity : wait_ms + timeout_ms - waited());
  if (window < ttl_ms) request.confirm_within_ms ??= window;
  if (wait_ms !== 0) request.poll_ms ??= Math.ceil(window / 5);
  await identify(cluster, cancel);
  for (;;) {
    cancel?.throwIfAborted();
    // All attempts with one secret are the same request to the cluster. Each sends what is left of the wait.
    const body = {
      ...request,
      ttl_ms,
      secret: randomUUID(),
      get wait_ms() {
        return waitLeft();
      },
    };
    let grant;
    try {
      grant = await awaitGrant(cluster, body, limit, cancel);
      return await confirmGrant(cluster, body, grant, limit, cancel);
    } catch (error) {
      await recover(cluster, body, grant, error, cancel);
    }
  }
}
