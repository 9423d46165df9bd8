// Repeats a request until a node replies.
import {randomUUID} from "node:crypto";
import {setMaxListeners} from "node:events";
import {setTimeout as sleep} from "node:timers/promises";
import {hosts, lookUp, nameIn} from "./addresses.mjs";
import {stopwatch} from "./clock.mjs";
import {failure, outage, withoutPassword} from "./errors.mjs";
import {follow} from "./identity.mjs";
import {send} from "./transport.mjs";

/** @import {Cluster, Extras, OnDial} from "./cluster.mjs" */

const REACHED = 0.6; // The part of an attempt's timeout that follows a handshake. The node may be cut off from the others.
export const CONFIRM_MS = 10_000; // how long a caller that vanishes during its wait can block the lock
const RETRY_MS = 500; // Behind a load balancer, several attempts in a row can reach one frozen node.
const CONNECT_MS = 100; // Each overlapping attempt opens a connection. A TLS handshake can take this long on a busy machine.
const REFRESH_MS = 30_000; // between the look-ups of a name that no attempt needs yet
const ARRIVAL_MS = 1000; // the least time that an acquire gets to reach a node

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
export const sent = new WeakSet();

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
export const meetsOutage = (result) => result.then(() => false, (error) => error?.code === "unavailable");

/** @type {(cluster: Cluster, limit: number, stop?: AbortSignal) => Promise<boolean>} Sends a read that needs no leader. */
export const isAnswered = async (cluster, limit, stop) => !await meetsOutage(call(cluster, "openapi.json", undefined, limit, stop));

/**
 * An acquire leaves a silent node only after seconds, so this first finds a live one with a read.
 * @type {(cluster: Cluster, limit: number, stop?: AbortSignal) => Promise<void>}
 */
export async function findNode(cluster, limit, stop) {
  if (cluster.endpoints.length > 1) await isAnswered(cluster, limit, stop);
}
