// Locks through lockd's HTTP API, for Node.js 18.17 or newer. This is the core of the npm package, and also works when
// copied alone. docs/javascript.md explains both.
import {randomUUID} from "node:crypto";
import dns from "node:dns";
import {setMaxListeners} from "node:events";
import http from "node:http";
import https from "node:https";
import os from "node:os";
import {text} from "node:stream/consumers";
import {setImmediate, setTimeout as sleep} from "node:timers/promises";
import {urlToHttpOptions} from "node:url";
import {types} from "node:util";

/** @typedef {(socket: import("node:net").Socket) => unknown} OnDial */
/** @typedef {{dispatcher?: unknown, endpoint?: string, onDial?: OnDial, onCopy?: () => unknown, isDirect?: boolean}} Extras */
/** @typedef {RequestInit & Extras & {headers: Headers, signal: AbortSignal}} Attempt */
/** @typedef {{addresses: dns.LookupAddress[], age: () => number, error?: unknown, pending?: Promise<unknown>}} Host */
/** @typedef {(url: string, init: Attempt, round: number, agent?: https.Agent) => Promise<Response>} Send */
/** @typedef {{last?: number, problem?: string, unanswered?: number, renewal_ms?: number, queues?: Map<string, Set<AbortController>>}} State */
/** @typedef {{endpoints: string[], ttl_ms: number, timeout_ms?: number, init?: RequestInit, send?: Send, skew_ms?: number} & State & Identity} Cluster */
/** @typedef {{id?: string, probe?: Promise<any[]>, triesOnce?: boolean, holds?: number, onFollow?: (id: string) => unknown} & Contact} Identity */
/** @typedef {{heard?: () => number, astray?: () => number}} Contact the time since the last reply, and since only other clusters reply */
/** @typedef {{wait_ms?: number, [member: string]: unknown}} LockRequest */
/** @typedef {{token: string, signal: AbortSignal, held: () => boolean}} Lock */
/** @typedef {Lock & {fenceFloor: string, previous: string, release: () => Promise<void>}} Hold */
/** @typedef {(cause: string) => void} Report */
/** @typedef {{onJeopardy?: () => void, onLost?: Report, onUnreleased?: Report, isUnused?: () => boolean}} Listeners */

const USABLE = 0.9; // The part of the TTL that a holder may use, because NTP can slow both clocks by up to a tenth.
const REACHED = 0.6; // The part of an attempt's timeout that follows a handshake. The node may be cut off from the others.
const CONFIRM_MS = 10_000; // how long a caller that vanishes during its wait can block the lock
const RETRY_MS = 500; // Behind a load balancer, several attempts in a row can reach one frozen node.
const CONNECT_MS = 100; // Each overlapping attempt opens a connection. A TLS handshake can take this long on a busy machine.
const LOOKUP_MS = 150; // how long an attempt waits for a look-up, if the name has had addresses before
const REFRESH_MS = 30_000; // between the look-ups of a name that no attempt needs yet
const WAITERS_MAX = 32; // for one lock at the cluster. The polls of hundreds would leave no time for the holder's renewals.
const BATCH = 8; // the acquires and polls that start in one cycle of the event loop
const UNDO_MS = 1000; // how long a failed acquire waits for its withdrawal, because the program may exit next
const ARRIVAL_MS = 1000; // the least time that an acquire gets to reach a node
const PROBE_MS = 250; // how long the other endpoints have to name their cluster after the first
const FOLLOW_MS = 60_000; // until a client that has reason to doubt follows a new cluster
const RELEASE_MS = 10_000; // how long the retries of a release keep the process alive
const BACKGROUND_MS = 3000; // between later retries
const FETCH_EVERY = 5; // of those retries. After an abort, `fetch` or a dispatcher can keep the process alive for 10 s.
const OUTAGE_MS = 600_000; // how long they continue if the TTL is shorter, because a lease does not age during an outage
const OPTIONAL = ["confirm_within_ms", "poll_ms"]; // An older cluster refuses these by name.

/** @type {(code: string, message: string, cause?: unknown) => Error} */
export const failure = (code, message, cause) => Object.assign(new Error(message, {cause}), {code});

/** @type {(problem?: string, cause?: unknown) => Error} */
const outage = (problem, cause) => failure("unavailable", `no lockd node replied in time${problem ? `: ${problem}` : ""}`, cause);

/** @type {(endpoint: string) => string} Errors and warnings quote URLs. */
export const withoutPassword = (endpoint) => String(endpoint).replace(/^(https?:\/\/)[^/?#\\]*@/, "$1");

/** @type {(endpoints: string[]) => void} `fetch` cannot send a password in a URL. */
export function refusePasswords(endpoints) {
  const hasPassword = endpoints.some((url) => url.includes("@") && !(URL.canParse(url) && /^https?:\/\/[^/@]+\//.test(url)));
  if (hasPassword) throw failure("invalid", "an endpoint cannot contain a user name or password; use a certificate or an access token");
}

let uptimeTickMs = 1000; // The uptime has whole seconds if /proc/uptime is hidden, as with systemd's ProcSubset=pid.

/** A clock that runs while the machine sleeps. Only on Linux is the uptime known to do so. */
function uptime() {
  if (process.platform !== "linux") return Date.now();
  const seconds = os.uptime();
  if (!Number.isInteger(seconds)) uptimeTickMs = 10;
  return 1000 * seconds;
}

/** Counts milliseconds. The steady clock stops during sleep. The wall clock can be set, so it counts only within a tick of the uptime. */
export function stopwatch(steady = performance.now(), wall = Date.now(), start = uptime()) {
  return () => {
    const coarse = uptime() - start;
    return Math.max(performance.now() - steady, coarse - uptimeTickMs, Math.min(Date.now() - wall, coarse + uptimeTickMs));
  };
}

/** @type {Map<string, Host>} */
const hosts = new Map();

/**
 * Looks up a name. If it has had addresses before, they stand in for a look-up that fails, or that waits for the resolver
 * or for libuv's thread pool. The result is then stale.
 * @type {(name: string) => Promise<Host & {isStale: boolean}>}
 */
async function lookUp(name) {
  const host = hosts.get(name) ?? {addresses: [], age: stopwatch()};
  hosts.set(name, host);
  host.pending ??= new Promise((resolve) => {
    host.age = stopwatch();
    dns.lookup(name, {all: true, hints: process.platform === "win32" ? 0 : dns.ADDRCONFIG}, (error, addresses) => {
      resolve(Object.assign(host, {error, addresses: error ? host.addresses : addresses}));
    });
  }).catch((error) => (host.error = error)).finally(() => (host.pending = undefined));
  if (host.addresses.length === 0) await host.pending;
  else await Promise.race([host.pending, sleep(Math.max(0, LOOKUP_MS - host.age()), null, {ref: false})]);
  return {...host, isStale: host.addresses.length > 0 && Boolean(host.pending ?? host.error)};
}

/** @type {(name: string, options: dns.LookupOptions, done: (...result: any[]) => void) => void} `lookUp` for a socket */
function lookup(name, {all, family}, done) {
  lookUp(name).then(({addresses, error}) => {
    const usable = addresses.filter((each) => !family || each.family === family);
    if (usable.length === 0) done(error ?? failure("ENOTFOUND", `${name} has no IPv${family} address`));
    else done(null, all ? usable : usable[0].address, usable[0].family);
  });
}

/** @type {(url: string) => string | undefined} the host of a URL, unless it is an address */
function nameIn(url) {
  const hostname = URL.canParse(url) ? new URL(url).hostname : "";
  return /^[\d.]*$|^\[/.test(hostname) ? undefined : hostname;
}

/** @type {(status: number, content: string, headers?: Record<string, string>) => Response} */
const toResponse = (status, content, {"lockd-time": time = "", "lockd-cluster": id = ""} = {}) =>
  new Response(content || null, {status, headers: {"Lockd-Time": time, "Lockd-Cluster": id}});

/**
 * Like `fetch`, which rejects the `dispatcher` of another version of undici. Only `fetch` follows redirects.
 * @type {(url: string, init: Attempt, address?: string) => Promise<Response>}
 */
async function dispatch(url, init, address) {
  const {dispatcher, method, headers, body, signal} = /** @type {any} */ (init);
  if (!dispatcher?.request) return fetch(url, init);
  const target = new URL(url), all = {...Object.fromEntries(headers), ...(address && {host: target.host})};
  if (address) target.hostname = address.includes(":") ? `[${address}]` : address;
  const request = {origin: target.origin, path: target.pathname + target.search, method, headers: all, body, signal};
  const response = await dispatcher.request(request), status = response.statusCode, content = await response.body.text();
  return status >= 300 && status < 400 ? fetch(url, init) : toResponse(status, content, response.headers);
}

/**
 * Sends an attempt without `fetch`, which can neither be given an address nor report a handshake.
 * @type {(url: string, init: Attempt, address?: string, agent?: https.Agent) => Promise<Response>}
 */
async function sendDirectly(url, init, address, agent) {
  const {dispatcher, method, headers, body, signal} = /** @type {any} */ (init), {protocol, host, hostname} = new URL(url);
  if (dispatcher) return dispatch(url, init, address ?? hosts.get(hostname)?.addresses[0].address);
  const {auth} = urlToHttpOptions(new URL(init.endpoint ?? url));
  // An abort just after the reply would still close the connection, which the next request needs.
  const pending = new AbortController(), abort = () => pending.abort();
  signal.throwIfAborted();
  signal.addEventListener("abort", abort);
  const options = {...(address && {hostname: address}), method, headers: {...Object.fromEntries(headers), host}, lookup, auth};
  const response = await new Promise((resolve, reject) => {
    const request = (protocol === "https:" ? https : http).request(url, {...options, signal: pending.signal, agent: agent ?? false}, resolve);
    if (agent) request.on("socket", (socket) => request.reusedSocket || init.onDial?.(socket));
    else if (init.isDirect) request.on("socket", (socket) => socket.unref());
    request.on("error", reject).end(body);
  });
  const status = response.statusCode, content = await text(response);
  signal.removeEventListener("abort", abort);
  // The program's `fetch` may add credentials, so only its refusal is final.
  if (!agent && (status === 401 || status === 403)) throw new Error(`status ${status} from ${address ?? hostname}`);
  return toResponse(status, content, response.headers);
}

/**
 * Sends one attempt. Without an `agent`, it prefers `fetch` or the dispatcher, which know the program's CAs and proxies.
 * But they need a look-up, and always take the first address that accepts a connection, even a frozen one. So even rounds
 * take the addresses in turn, and a renewal or release that waits for a look-up is also sent to a known address.
 * @type {Send}
 */
export async function send(url, init, round, agent) {
  if (init.isDirect && !agent) return sendDirectly(url, init);
  const name = nameIn(url), sendByName = () => (agent ? sendDirectly(url, init, undefined, agent) : dispatch(url, init));
  if (!name || !hosts.get(name)?.addresses.length) return sendByName();
  if (round % 2 === 0) {
    const {addresses: all, isStale} = await lookUp(name), addresses = all.filter(({family}) => family === all[0].family);
    const mayChoose = agent || !init.dispatcher || isStale;
    if (mayChoose && addresses.length > 1) return sendDirectly(url, init, addresses[round / 2 % addresses.length].address, agent);
    return isStale ? sendDirectly(url, init, undefined, agent) : sendByName();
  }
  const first = sendByName();
  if (agent || !/\/leases\/(renew|release)$/.test(url)) return first;
  const sendCopy = () => {
    init.onCopy?.();
    return sendDirectly(url, init);
  };
  const second = sleep(LOOKUP_MS, name, {signal: init.signal}).then(lookUp)
    .then(({isStale}) => (isStale ? sendCopy() : first)).then((response) => (response.ok ? response : first));
  return Promise.any([first, second]).catch(() => first);
}

/**
 * A framework may give `fetch` a cache, whose reply would renew nothing. Depending on the route, Next.js obeys "no-store",
 * ignores it or throws. So no two attempts have the same headers, and even rounds rely on that alone.
 * @type {(given: RequestInit["headers"], round: number) => {headers: Headers, cache?: "no-store"}}
 */
function uncached(given, round) {
  const headers = new Headers(given);
  headers.set("Content-Type", "application/json");
  headers.set("Accept-Encoding", "identity"); // Decompression would wait for libuv's thread pool.
  headers.set("Cache-Control", "no-cache, no-store");
  headers.set("Lockd-Attempt", randomUUID());
  return {headers, cache: round % 2 === 0 ? undefined : "no-store"};
}

/** @type {(content: string) => string} A node replies with JSON, and a proxy with anything. */
function messageIn(content) {
  try {
    return String(JSON.parse(content).message ?? content);
  } catch {
    return content.replace(/\s+/g, " ").trim();
  }
}

/** @type {(endpoint: string, error: any) => string} The message of a failed connect repeats the address. */
function describe(endpoint, error) {
  const {message, code} = error.cause ?? error, shown = withoutPassword(endpoint);
  return `${shown}: ${String(message || code || error.message).replace(` ${shown.split("/")[2]}`, "")}`;
}

/** @type {WeakSet<object>} the bodies that may have reached a node */
const sent = new WeakSet();

/**
 * Asks one node after another. A slow attempt stays open, because hanging up would withdraw a wait.
 * @type {(cluster: Cluster, path: string, body: any, limit: number, stop?: AbortSignal) => Promise<any>}
 */
export async function call(cluster, path, body, limit, stop) {
  const elapsed = stopwatch(), done = new AbortController(), open = new Set(), dialling = new Set(), foreign = new Set();
  const signal = AbortSignal.any([done.signal, stop ?? done.signal]);
  setMaxListeners(1000, signal); // Each recent attempt has a timer.
  const init = {...cluster.init, method: body ? "POST" : "GET"};
  const ref = !(/** @type {Extras} */ (init).isDirect); // Frequent retries in the background must not delay an exit.
  // During a failover, it may be too late to learn the addresses of the other nodes.
  for (const name of cluster.endpoints.map(nameIn)) {
    if (name && (hosts.get(name)?.age() ?? Infinity) > REFRESH_MS) lookUp(name);
  }
  const patience = body?.poll_ms ? 2 * body.poll_ms : Math.min(cluster.ttl_ms / 5, 0.4 * CONFIRM_MS);
  // Reads and renewals do not disturb each other. Any other attempt takes the session away from the previous one.
  const isRenewal = path === "leases/renew", mayOverlap = !body || isRenewal;
  const wait = (/** @type {Promise<unknown>} */ attempt, /** @type {number} */ ms) =>
    Promise.race([attempt, sleep(Math.max(0, Math.min(ms, limit - elapsed())), null, {signal, ref}).catch(() => {})]);
  let /** @type {{attempt: Promise<unknown>, age: () => number} | undefined} the last handshake */ reached;
  let /** @type {any} */ reply, lastError, problem = "", attempts = 0, unsent = 0, copies = 0;
  const onCopy = () => copies++;
  // Such a wait may have been queued behind a holder, who still works if an address only leads astray.
  const isPending = () => Boolean(body?.wait_ms) && (sent.has(body) || attempts > unsent);
  let slowness = 0; // how long a refused attempt has shown the way to a node to be, with a reserve
  for (let node = cluster.last ?? 0; !signal.aborted && elapsed() < limit; node++) {
    const number = ++attempts, age = stopwatch(); // A lease counts from the moment at which its request was sent.
    const endpoint = cluster.endpoints[node % cluster.endpoints.length], url = `${withoutPassword(endpoint)}/v1/${path}`;
    const own = new AbortController(); // In Node.js 18, `fetch` warns if a hundred requests have shared a signal.
    open.add(own);
    /** @type {OnDial} */
    const onDial = (socket) => mayOverlap && dialling.add(own) && socket.once("secureConnect", () => {
      dialling.delete(own);
      // After a silence, all dials would succeed together. Later ones continue, because their nodes may just be far away.
      if (!reached) for (const other of dialling) other.abort();
      reached = {attempt, age: stopwatch()};
    });
    const round = Math.ceil(number / cluster.endpoints.length);
    const request = {...init, ...uncached(init.headers, round), body: JSON.stringify(body), signal: own.signal, endpoint, onDial, onCopy};
    // The kernel or a proxy can deliver an acquire after the next attempt has been served, or the call has failed.
    const margin = Math.max(Math.min(Math.max(patience, ARRIVAL_MS), limit - elapsed()), slowness);
    if (path === "leases" && margin < Infinity) request.headers.set("Lockd-Not-After", `${Math.ceil(Date.now() + (cluster.skew_ms ?? 0) + margin)}`);
    const expected = body?.lease || path === "openapi.json" ? undefined : cluster.id;
    if (expected) request.headers.set("Lockd-Cluster", expected);
    const attempt = (cluster.send ?? send)(url, request, round).then(async (response) => {
      const {status, ok} = response, time = Number(response.headers?.get("Lockd-Time"));
      const id = response.headers?.get("Lockd-Cluster") || undefined;
      if (cluster.endpoints.length === 1) cluster.id ??= id;
      if (id === cluster.id) cluster.astray = undefined;
      if (id && expected && id !== expected) {
        unsent++;
        await follow(cluster, id, isPending());
      }
      // Another cluster knows nothing of the lease, so its reply counts only if it has replaced this one.
      if (body?.lease && id && cluster.id && id !== cluster.id && 2 * foreign.add(endpoint).size <= new Set(cluster.endpoints).size) {
        throw new Error("the node belongs to another cluster");
      }
      if (time) cluster.skew_ms = time - Date.now();
      if (status === 408) {
        const isFirst = !slowness;
        slowness = time ? 2 * Math.max(margin, age()) : Infinity;
        if (isFirst && time) return; // The clock is corrected, so the retry needs no pause, which fake timers would not end.
      }
      // A holder does not give up its lease because of the limits or the settings of one node or proxy.
      const isTemporary = status >= 500 || status === 408 || (body?.lease && [404, 421, 429].includes(status));
      if (isTemporary) throw new Error(messageIn(await response.text()) || `status ${status}`);
      const json = await response.json().catch((cause) => Promise.reject(new Error(`status ${status}: ${cause.message}`)));
      if (status === 202 && number < attempts) return; // A later attempt has taken over the wait.
      reply ??= {...json, ok, age, cluster: id};
      cluster.heard = age;
      cluster.last = node;
      cluster.problem = undefined;
      cluster.unanswered = 0;
      if (isRenewal) cluster.renewal_ms = age();
      done.abort();
    }).catch((error) => {
      if (own.signal.aborted) return;
      lastError = error;
      if (["ECONNREFUSED", "ENOTFOUND"].includes(error?.cause?.code ?? error?.code)) unsent++;
      if (!signal.aborted) cluster.problem = problem = describe(endpoint, error);
      return cluster.triesOnce ? done.abort() : sleep(100, undefined, {ref});
    }).finally(() => open.delete(own) && own.abort());
    if (mayOverlap) cluster.unanswered = (cluster.unanswered ?? 0) + 1;
    const usual = number === 1 ? 2 * Math.min(cluster.renewal_ms ?? 0, RETRY_MS) : elapsed() / 4;
    const overlap = mayOverlap ? Math.max(RETRY_MS, usual, Number(cluster.unanswered) * CONNECT_MS) : Infinity;
    await wait(attempt, cluster.triesOnce ? limit : Math.min(patience, overlap));
    // A node that has just completed a handshake is alive, and replies as soon as it has a leader.
    if (reached) await wait(reached.attempt, REACHED * patience - reached.age());
  }
  done.abort();
  for (const own of open) own.abort();
  if (body && attempts > unsent) sent.add(body);
  if (!reply) throw stop?.reason ?? outage(problem, lastError);
  if (!reply.ok) throw Object.assign(failure(reply.error, reply.message), {attempts: attempts + copies - unsent});
  return reply;
}

/** @type {(result: Promise<unknown>) => Promise<boolean>} */
const meetsOutage = (result) => result.then(() => false, (error) => error?.code === "unavailable");

/** @type {(cluster: Cluster, limit: number, stop?: AbortSignal) => Promise<boolean>} Sends a read that needs no leader. */
const isAnswered = async (cluster, limit, stop) => !await meetsOutage(call(cluster, "openapi.json", undefined, limit, stop));

/**
 * An acquire leaves a silent node only after seconds, so this first finds a live one with a read.
 * @type {(cluster: Cluster, limit: number, stop?: AbortSignal) => Promise<void>}
 */
async function findNode(cluster, limit, stop) {
  if (cluster.endpoints.length > 1) await isAnswered(cluster, limit, stop);
}

/**
 * Asks all endpoints at once. Returns the reply of each, or undefined if it is dead or slow.
 * @type {(cluster: Cluster) => Promise<({cluster?: string} | undefined)[]>}
 */
function probe(cluster) {
  const done = new AbortController(), elapsed = stopwatch(), limit = Math.min(cluster.timeout_ms ?? Infinity, cluster.ttl_ms, CONFIRM_MS) / 4;
  let /** @type {NodeJS.Timeout | undefined} */ timer;
  return cluster.probe ??= Promise.all(cluster.endpoints.map(async (endpoint) => {
    const reply = await call({...cluster, endpoints: [endpoint], triesOnce: true}, "openapi.json", undefined, limit, done.signal)
      .catch((error) => (error?.attempts ? {} : undefined));
    if (reply) timer ??= setTimeout(() => done.abort(), Math.max(PROBE_MS, elapsed()));
    return reply;
  })).finally(() => {
    clearTimeout(timer);
    cluster.probe = undefined;
  });
}

/**
 * Compares the cluster ids of the endpoints, and chooses a live one. `seen` is the id in another reply.
 * @type {(cluster: Cluster, cancel?: AbortSignal, seen?: string) => Promise<void>}
 */
export async function identify(cluster, cancel, seen) {
  if (cluster.endpoints.length === 1 || cluster.id || (cluster.last !== undefined && !seen)) return;
  cancel?.throwIfAborted();
  const asked = probe(cluster);
  if (cancel) await Promise.race([asked, sleep(CONFIRM_MS, null, {signal: AbortSignal.any([cancel]), ref: false}).catch(() => {})]);
  cancel?.throwIfAborted();
  const replies = await asked, [id, other] = new Set([seen, ...replies.map((reply) => reply?.cluster)].filter(Boolean));
  if (other) {
    const members = replies.flatMap((reply, node) => (reply?.cluster ? `${withoutPassword(cluster.endpoints[node])} is in cluster ${reply.cluster}` : []));
    throw failure("invalid", `the endpoints belong to several clusters, each of which would grant the same lock: ${members.join(", ")}; `
      + "give endpoints of one cluster only");
  }
  cluster.id ??= id;
  const first = replies.findIndex((reply) => reply && reply.cluster === id);
  if (first >= 0) cluster.last ??= first;
}

/**
 * Moves to the cluster `id` if it has replaced the known one. See "Which cluster" in docs/reference/protocol.md.
 * @type {(cluster: Cluster, id: string, isPending: boolean) => Promise<void>}
 */
async function follow(cluster, id, isPending) {
  const isOverdue = (cluster.astray ??= stopwatch())() > FOLLOW_MS;
  const mayMove = () => !cluster.holds && (isOverdue || !isPending) && cluster.id !== id;
  const ids = mayMove() ? (await probe(cluster)).flatMap((reply) => reply?.cluster ?? []) : [];
  if (!mayMove() || ids.some((each) => each !== id) || (!isOverdue && 2 * ids.length <= cluster.endpoints.length)) return;
  Object.assign(cluster, {id, astray: undefined}).onFollow?.(id);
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
function giveBack(cluster, request, {lease, previous}, use) {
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
async function undo(cluster, body, grant) {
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

/**
 * Awaits the result of guarded code. If that is an array, the promises in it are part of the work.
 * @type {<T>(result: T) => Promise<Awaited<T>>}
 */
export async function finish(result) {
  const value = await result, promises = /** @type {unknown[]} */ ([]);
  // This runs no code of a subclass. `filter` would call its constructor.
  if (Array.isArray(value)) Array.prototype.forEach.call(value, (each) => types.isPromise(each) && promises.push(each));
  if (promises.length > 0) await Promise.allSettled(promises).then(() => Promise.all(promises));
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
