// Locks through lockd's HTTP API, for Node.js 18.17 or newer. docs/http.md explains how to use it.
import {randomUUID} from "node:crypto";
import {setTimeout as sleep} from "node:timers/promises";

/** @typedef {{endpoints: string[], ttl_ms: number, init?: RequestInit, last?: number}} Cluster */
/** @typedef {{wait_ms?: number, [member: string]: unknown}} LockRequest */
/** @typedef {{token: string, signal: AbortSignal, held: () => boolean}} Lock */

const USABLE = 0.9; // The part of the TTL that a holder may use, because NTP can slow both clocks by up to a tenth.
/** @type {(code: string, message: string, cause?: unknown) => Error} */
const failure = (code, message, cause) => Object.assign(new Error(message, {cause}), {code});

/** Counts milliseconds. The first clock stops while the machine sleeps, and the second can be set back. */
function stopwatch(steady = performance.now(), wall = Date.now()) {
  return () => Math.max(performance.now() - steady, Date.now() - wall);
}

/**
 * Asks one node after another. A slow attempt stays open, because hanging up would withdraw a wait.
 * @type {(cluster: Cluster, path: string, body: object, limit: number, stop?: AbortSignal) => Promise<any>}
 */
async function post(cluster, path, body, limit, stop) {
  const elapsed = stopwatch(), done = new AbortController();
  const signal = AbortSignal.any([done.signal, stop ?? done.signal]);
  const init = {...cluster.init, method: "POST", headers: new Headers(cluster.init?.headers), signal};
  init.headers.set("Content-Type", "application/json");
  let /** @type {any} */ reply, lastError, attempts = 0;
  for (let node = cluster.last ?? 0; !signal.aborted && elapsed() < limit; node++, attempts++) {
    const age = stopwatch(); // A lease counts from the moment at which its request was sent.
    const url = `${cluster.endpoints[node % cluster.endpoints.length]}/v1/leases${path}`;
    const attempt = fetch(url, {...init, body: JSON.stringify(body)}).then(async (response) => {
      const isTemporary = response.status >= 500 || response.status === 408 || (response.status === 429 && path !== "");
      if (isTemporary) throw new Error(`${url}: ${await response.text()}`);
      reply = await response.json().then((json) => reply ?? {...json, ok: response.ok, age});
      cluster.last = node;
      done.abort();
    }).catch((error) => sleep(100, lastError = error));
    const timeout = Math.min(cluster.ttl_ms / 5, limit - elapsed(), 60_000); // fetch hangs up after 300 s.
    await Promise.race([attempt, sleep(timeout, null, {signal}).catch(() => {})]);
  }
  done.abort();
  if (!reply) throw stop?.reason ?? failure("unavailable", "no lockd node replied in time", lastError);
  if (!reply.ok) throw Object.assign(failure(reply.error, reply.message), {attempts});
  return reply;
}

/** @type {(cluster: Cluster, request: LockRequest, cancel?: AbortSignal) => Promise<any>} */
async function acquire(cluster, {wait_ms = 0, ...request}, cancel) {
  const {ttl_ms} = cluster, waited = stopwatch();
  if (!(ttl_ms > 0)) throw new TypeError("cluster.ttl_ms must be a positive number, such as 10000");
  if ("ttl_ms" in request || "secret" in request) throw new TypeError("omit ttl_ms and secret; set cluster.ttl_ms");
  if (!Number.isFinite(wait_ms) || wait_ms < -1) throw new TypeError("wait_ms must be a number of milliseconds, or -1");
  const left = () => (wait_ms === -1 ? -1 : Math.max(0, Math.ceil(wait_ms - waited())));
  const limit = () => (wait_ms === -1 ? Infinity : wait_ms + ttl_ms - waited());
  for (;;) {
    cancel?.throwIfAborted();
    const body = {...request, ttl_ms, secret: randomUUID(), get wait_ms() { return left(); }};
    const granted = post(cluster, "", body, limit(), cancel);
    try {
      const {age} = await post(cluster, "/renew", {lease: (await granted).lease}, limit(), cancel);
      if (age() < USABLE * ttl_ms) return {...await granted, age};
    } catch (/** @type {any} */ error) {
      // An attempt without a reply may have got the lock. A retry finds that lease.
      const found = granted.catch(() => error?.attempts !== 1 && post(cluster, "", {...body, wait_ms: 0}, ttl_ms));
      const undone = found.then((it) => it && post(cluster, "/release", {lease: it.lease}, ttl_ms)).catch(() => {});
      if (error?.code !== "lost") throw error;
      await undone;
    }
  }
}

/**
 * Runs `work` under a lock, and returns its result. If the lock was lost meanwhile, throws the code "lost".
 * @type {<T>(cluster: Cluster, request: LockRequest, work: (lock: Lock) => T, cancel?: AbortSignal) => Promise<T>}
 */
export async function withLock(cluster, request, work, cancel) {
  const grant = await acquire(cluster, request, cancel), ended = new AbortController(), life = USABLE * cluster.ttl_ms;
  const end = (/** @type {unknown} */ cause) => ended.abort(failure("lost", "the lock was lost", cause));
  const held = () => {
    if (grant.age() >= life) end("the lease has expired");
    return !ended.signal.aborted;
  };
  (async () => {
    while (held()) {
      await sleep(Math.max(0, cluster.ttl_ms / 3 - grant.age()), null, {signal: ended.signal});
      const renewal = await post(cluster, "/renew", {lease: grant.lease}, life - grant.age(), ended.signal);
      if (held()) grant.age = renewal.age;
    }
  })().catch(end);
  const result = (async () => work({token: grant.token, signal: ended.signal, held}))();
  await result.catch(() => {});
  const wasHeld = held();
  end("it was released");
  const error = await post(cluster, "/release", {lease: grant.lease}, cluster.ttl_ms).catch((error) => error);
  const value = await result;
  // A repeated release also gets "lost" if the first attempt has succeeded.
  if (!wasHeld || (error.code === "lost" && error.attempts === 1)) throw wasHeld ? error : ended.signal.reason;
  return value;
}
