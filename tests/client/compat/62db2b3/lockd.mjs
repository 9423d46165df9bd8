// Locks through lockd's HTTP API, for Node.js 18.17 or newer. This is the core of the npm package, and also works when
// copied alone. docs/javascript.md explains both.
import {randomUUID} from "node:crypto";
import {lookup} from "node:dns/promises";
import {setMaxListeners} from "node:events";
import http from "node:http";
import https from "node:https";
import {text} from "node:stream/consumers";
import {setImmediate, setTimeout as sleep} from "node:timers/promises";

/** @typedef {(url: string, init: RequestInit & {headers: Headers}, round: number, agent?: https.Agent) => Promise<Response>} Send */
/** @typedef {{last?: number, problem?: string, unanswered?: number, queues?: Map<string, Set<AbortController>>}} State of the calls */
/** @typedef {{endpoints: string[], ttl_ms: number, timeout_ms?: number, init?: RequestInit, send?: Send} & State} Cluster */
/** @typedef {{wait_ms?: number, [member: string]: unknown}} LockRequest */
/** @typedef {{token: string, signal: AbortSignal, held: () => boolean}} Lock */
/** @typedef {Lock & {fenceFloor: string, previous: string, release: () => Promise<void>}} Hold */
/** @typedef {(cause: string) => void} Report */
/** @typedef {{onJeopardy?: () => void, onLost?: Report, onUnreleased?: Report, isUnused?: () => boolean}} Listeners */

const USABLE = 0.9; // The part of the TTL that a holder may use, because NTP can slow both clocks by up to a tenth.
const CONFIRM_MS = 10_000; // how long a caller that vanishes during its wait can block the lock
const RETRY_MS = 500; // Behind a load balancer, several attempts in a row can reach one frozen node.
const CONNECT_MS = 100; // Each overlapping attempt opens a connection. A TLS handshake can take this long on a busy machine.
const WAITERS_MAX = 32; // for one lock at the cluster. The polls of hundreds would leave no time for the holder's renewals.
const BATCH = 8; // the acquires and polls that start in one cycle of the event loop
const UNDO_MS = 1000; // how long a failed acquire waits for its withdrawal, because the program may exit next
const RELEASE_MS = 10_000; // how long the retries of a release keep the process alive
const BACKGROUND_MS = 15_000; // between later retries. After an abort, `fetch` can keep the process alive for 10 s.
const OPTIONAL = ["confirm_within_ms", "poll_ms"]; // An older cluster refuses these by name.

/** @type {(code: string, message: string, cause?: unknown) => Error} */
export const failure = (code, message, cause) => Object.assign(new Error(message, {cause}), {code});

/** @type {(problem?: string, cause?: unknown) => Error} */
const outage = (problem, cause) => failure("unavailable", `no lockd node replied in time${problem ? `: ${problem}` : ""}`, cause);

/** Counts milliseconds. The first clock stops while the machine sleeps, and the second can be set back. */
export function stopwatch(steady = performance.now(), wall = Date.now()) {
  return () => Math.max(performance.now() - steady, Date.now() - wall);
}

/**
 * Like `fetch`, which rejects the `dispatcher` of another version of undici. Only `fetch` follows redirects.
 * @type {(url: string, init: RequestInit & {headers: Headers}) => Promise<Response>}
 */
async function dispatch(url, init) {
  const {dispatcher, method, headers, body, signal} = /** @type {any} */ (init);
  if (!dispatcher?.request) return fetch(url, init);
  const {origin, pathname, search} = new URL(url);
  const request = {origin, path: pathname + search, method, headers: Object.fromEntries(headers), body, signal};
  const response = await dispatcher.request(request), status = response.statusCode, content = await response.body.text();
  return status >= 300 && status < 400 ? fetch(url, init) : new Response(content || null, {status});
}

/**
 * Sends one attempt. `fetch` always takes the first address of a host that accepts a connection, even a frozen one, so
 * even rounds take the addresses in turn. Without an `agent`, HTTPS stays with `fetch`, which knows the program's CAs.
 * @type {Send}
 */
export async function send(url, init, round, agent) {
  const {dispatcher, method, headers, body, signal} = /** @type {any} */ (init), {protocol, host, hostname} = new URL(url);
  const mayChoose = round % 2 === 0 && !dispatcher && (agent || protocol === "http:");
  const all = mayChoose ? await lookup(hostname, {all: true}).catch(() => []) : [];
  const addresses = all.filter(({family}) => family === all[0].family);
  const chosen = addresses.length > 1 && {hostname: addresses[round / 2 % addresses.length].address};
  if (!chosen && !agent) return dispatch(url, init);
  const options = {...chosen, method, headers: {...Object.fromEntries(headers), host}, signal, agent: agent ?? false};
  const response = await new Promise((resolve, reject) => {
    (agent ? https : http).request(url, options, resolve).on("error", reject).end(body);
  });
  const status = response.statusCode, content = await text(response);
  // The program's `fetch` may add credentials, so only its refusal is final.
  if (!agent && (status === 401 || status === 403)) throw new Error(`status ${status} from ${options.hostname}`);
  return new Response(content || null, {status});
}

/** @type {WeakSet<object>} the bodies that may have reached a node */
const sent = new WeakSet();

/**
 * Asks one node after another. A slow attempt stays open, because hanging up would withdraw a wait.
 * @type {(cluster: Cluster, path: string, body: any, limit: number, stop?: AbortSignal) => Promise<any>}
 */
export async function call(cluster, path, body, limit, stop) {
  const elapsed = stopwatch(), done = new AbortController(), open = new Set();
  const signal = AbortSignal.any([done.signal, stop ?? done.signal]);
  setMaxListeners(1000, signal); // Each recent attempt has a timer.
  const init = {...cluster.init, method: body ? "POST" : "GET", headers: new Headers(cluster.init?.headers)};
  init.headers.set("Content-Type", "application/json");
  const patience = body?.poll_ms ? 2 * body.poll_ms : Math.min(cluster.ttl_ms / 5, 0.4 * CONFIRM_MS);
  let /** @type {any} */ reply, lastError, problem = "", attempts = 0, unsent = 0;
  for (let node = cluster.last ?? 0; !signal.aborted && elapsed() < limit; node++) {
    const number = ++attempts, age = stopwatch(); // A lease counts from the moment at which its request was sent.
    const url = `${cluster.endpoints[node % cluster.endpoints.length]}/v1/${path}`;
    const own = new AbortController(); // In Node.js 18, `fetch` warns if a hundred requests have shared a signal.
    open.add(own);
    const request = {...init, body: JSON.stringify(body), signal: own.signal}, round = Math.ceil(number / cluster.endpoints.length);
    const attempt = (cluster.send ?? send)(url, request, round).then(async (response) => {
      const {status, ok} = response;
      // A holder does not give up its lease because of the limits or the settings of one node or proxy.
      const isTemporary = status >= 500 || status === 408 || (body?.lease && [404, 421, 429].includes(status));
      if (isTemporary) throw new Error(`${url}: ${await response.text()}`);
      const json = await response.json().catch((cause) => Promise.reject(new Error(`status ${status}: ${cause.message}`)));
      if (status === 202 && number < attempts) return; // A later attempt has taken over the wait.
      reply ??= {...json, ok, age};
      cluster.last = node;
      cluster.problem = undefined;
      cluster.unanswered = 0;
      done.abort();
    }).catch((error) => {
      lastError = error;
      if (["ECONNREFUSED", "ENOTFOUND"].includes(error?.cause?.code ?? error?.code)) unsent++;
      if (!signal.aborted) cluster.problem = problem = `${url}: ${error.cause?.message || error.cause?.code || error.message}`;
      return sleep(100);
    }).finally(() => open.delete(own));
    // Reads and renewals do not disturb each other. Any other attempt takes the session away from the previous one.
    const mayOverlap = !body || path === "leases/renew";
    if (mayOverlap) cluster.unanswered = (cluster.unanswered ?? 0) + 1;
    const overlap = mayOverlap ? Math.max(RETRY_MS, elapsed() / 4, Number(cluster.unanswered) * CONNECT_MS) : Infinity;
    const timeout = Math.max(0, Math.min(patience, overlap, limit - elapsed()));
    await Promise.race([attempt, sleep(timeout, null, {signal}).catch(() => {})]);
  }
  done.abort();
  for (const own of open) own.abort();
  if (body && attempts > unsent) sent.add(body);
  if (!reply) throw stop?.reason ?? outage(problem, lastError);
  if (!reply.ok) throw Object.assign(failure(reply.error, reply.message), {attempts: attempts - unsent});
  return reply;
}

/**
 * An acquire leaves a silent node only after seconds, so this first finds a live one with a read.
 * @type {(cluster: Cluster, limit: number, stop?: AbortSignal) => Promise<void>}
 */
async function findNode(cluster, limit, stop) {
  if (cluster.endpoints.length > 1) await call(cluster, "openapi.json", undefined, limit, stop).catch(() => {});
}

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
async function inTurn(cluster, {locks, name, mode, permits, of, wait_ms}, cancel, request) {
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
async function acquire(cluster, {wait_ms = 0, ...request}, waited, cancel) {
  const {ttl_ms, timeout_ms = ttl_ms} = cluster, window = Math.min(ttl_ms, CONFIRM_MS);
  const left = () => (wait_ms === -1 ? -1 : Math.max(0, Math.ceil(wait_ms - waited())));
  const limit = () => (wait_ms === -1 ? Infinity : wait_ms + timeout_ms - waited());
  if (window < ttl_ms) request.confirm_within_ms ??= window;
  if (wait_ms !== 0) request.poll_ms ??= Math.ceil(window / 5);
  if (cluster.last === undefined) await findNode(cluster, Math.min(timeout_ms, window) / 4, cancel);
  for (;;) {
    cancel?.throwIfAborted();
    const body = {...request, ttl_ms, secret: randomUUID(), get wait_ms() { return left(); }};
    let grant;
    try {
      grant = await awaitGrant(cluster, body, limit, cancel);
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

/**
 * Repeats `attempt` during an outage, for `total` milliseconds. After RELEASE_MS the result is the code "unavailable",
 * and the retries continue without keeping the process alive.
 * @type {(cluster: Cluster, total: number, attempt: (cluster: Cluster, limit: number) => Promise<any>) => Promise<any>}
 */
function persist(cluster, total, attempt) {
  const elapsed = stopwatch(), first = attempt(cluster, Math.min(total, RELEASE_MS));
  const isOutage = (/** @type {Promise<any>} */ result) => result.then(() => false, (error) => error?.code === "unavailable");
  (async () => {
    for (let result = first, last = 0; await isOutage(result); last++) {
      // The retries of all requests start together. Otherwise one of them could always be in flight.
      await sleep(BACKGROUND_MS - performance.now() % BACKGROUND_MS, null, {ref: false});
      if (elapsed() >= total) return;
      result = attempt({...cluster, last}, RELEASE_MS / 4);
    }
  })();
  return first;
}

/**
 * Releases a lease. If it is unused, its `at_least_ms` is waived, and the next holder still learns of an earlier crash.
 * @type {(cluster: Cluster, request: LockRequest, grant: {lease: string, previous: string}, isUnused?: boolean) => Promise<any>}
 */
function giveBack(cluster, request, {lease, previous}, isUnused) {
  const release = (/** @type {object} */ flag) =>
    persist(cluster, cluster.ttl_ms, (nodes, limit) => call(nodes, "leases/release", {lease, ...flag}, limit));
  if (!isUnused || (!request.at_least_ms && previous === "released")) return release({});
  // An older node refuses the flag.
  return release({unused: true}).catch((error) => (error?.code === "invalid" ? release({}) : Promise.reject(error)));
}

/**
 * Ends a request. An attempt without a reply may have got the lock, and a retry finds that lease.
 * @type {(cluster: Cluster, body: LockRequest, grant?: {lease: string, previous: string}) => Promise<void>}
 */
async function undo(cluster, body, grant) {
  if (grant) return giveBack(cluster, body, grant, true);
  await findNode(cluster, 0.75 * UNDO_MS);
  // An unconfirmed lease soon expires anyway, but its delay would outlast it.
  const hasDelay = body.at_least_ms || body.lock_delay_ms;
  await persist(cluster, hasDelay ? cluster.ttl_ms : Number(body.confirm_within_ms || cluster.ttl_ms), async (nodes, limit) => {
    const found = await call(nodes, "leases", {...body, wait_ms: 0, poll_ms: undefined}, limit);
    await giveBack(nodes, body, found, true).catch(() => {});
  });
}

/**
 * Acquires a lock, and renews it until `release`, which throws the code "lost" if the lock was lost before.
 * @type {(cluster: Cluster, request: LockRequest, cancel?: AbortSignal, listeners?: Listeners) => Promise<Hold>}
 */
export async function hold(cluster, request, cancel, {onJeopardy, onLost, onUnreleased, isUnused} = {}) {
  const {wait_ms = 0} = request, waited = stopwatch(), ended = new AbortController();
  if (!(cluster.ttl_ms > 0)) throw new TypeError("cluster.ttl_ms must be a positive number, such as 10000");
  if ("ttl_ms" in request || "secret" in request) throw new TypeError("omit ttl_ms and secret; set cluster.ttl_ms");
  if (!Number.isFinite(wait_ms) || wait_ms < -1) throw new TypeError("wait_ms must be a number of milliseconds, or -1");
  const grant = await inTurn(cluster, request, cancel, () => acquire(cluster, request, waited, cancel)), {lease} = grant;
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

  const release = async () => {
    const wasHeld = held();
    ended.abort(failure("lost", "the lock was lost", "it was released"));
    const error = await new Promise((resolve) => {
      const timer = setTimeout(() => resolve(outage(cluster.problem)), Math.min(cluster.timeout_ms ?? Infinity, RELEASE_MS));
      giveBack(cluster, request, grant, isUnused?.()).then(resolve, resolve).finally(() => clearTimeout(timer));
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

/**
 * Runs `work`, and then releases the lock. An error of `work` takes precedence over a loss.
 * @type {<T>(lock: Hold, work: () => T) => Promise<Awaited<T>>}
 */
export async function guard(lock, work) {
  let value;
  try {
    value = await work();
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
