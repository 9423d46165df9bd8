// Sends one attempt.
import http from "node:http";
import https from "node:https";
import {text} from "node:stream/consumers";
import {setTimeout as sleep} from "node:timers/promises";
import {urlToHttpOptions} from "node:url";
import {LOOKUP_MS, hosts, lookUp, lookup, nameIn} from "./addresses.mjs";

/** @import {Attempt, Send} from "./cluster.mjs" */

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
