// Carries one HTTP request: through `fetch`, through the user's dispatcher, or over a connection of our own.
import http from "node:http";
import https from "node:https";
import {text} from "node:stream/consumers";
import {setTimeout as sleep} from "node:timers/promises";
import {urlToHttpOptions} from "node:url";
import {LOOKUP_MS, knownAddresses, lookUp, lookUpForSocket, nameIn} from "./addresses.mjs";

/** @typedef {(socket: import("node:net").Socket) => unknown} OnDial */
/**
 * @typedef {object} Extras
 * @property {any} [dispatcher] an Agent of undici
 * @property {string} [endpoint] the endpoint with its password, which the URL lacks
 * @property {boolean} [isDirect] if set, the request bypasses `fetch` and does not keep the process alive
 * @property {OnDial} [onDial] called when the TLS agent opens a connection
 * @property {() => unknown} [onCopy] called when the request is sent a second time
 */
/** @typedef {RequestInit & Extras & {headers: Headers, signal: AbortSignal}} Attempt the options of one request */
/** @typedef {(url: string, init: Attempt, round: number, agent?: https.Agent) => Promise<Response>} Send */

/** @type {(status: number, content: string, headers?: Record<string, string>) => Response} */
function toResponse(status, content, {"lockd-time": time = "", "lockd-cluster": id = ""} = {}) {
  return new Response(content || null, {status, headers: {"Lockd-Time": time, "Lockd-Cluster": id}});
}

/**
 * Like `fetch`, which rejects the `dispatcher` of another version of undici. Only `fetch` follows redirects.
 * @type {(url: string, init: Attempt, address?: string) => Promise<Response>}
 */
async function dispatch(url, init, address) {
  const {dispatcher, method, body, signal} = init;
  if (!dispatcher?.request) return fetch(url, init);
  const target = new URL(url);
  const headers = Object.fromEntries(init.headers);
  if (address) {
    headers.host = target.host;
    target.hostname = address.includes(":") ? `[${address}]` : address;
  }
  const response = await dispatcher.request({origin: target.origin, path: target.pathname + target.search, method, headers, body, signal});
  const status = response.statusCode;
  const content = await response.body.text();
  return status >= 300 && status < 400 ? fetch(url, init) : toResponse(status, content, response.headers);
}

/**
 * Sends a request without `fetch`, which can neither be given an address nor report a handshake.
 * @type {(url: string, init: Attempt, agent?: https.Agent, address?: string) => Promise<Response>}
 */
async function sendDirectly(url, init, agent, address) {
  const {protocol, host, hostname} = new URL(url);
  if (init.dispatcher) return dispatch(url, init, address ?? knownAddresses(hostname)[0]?.address);
  const {auth} = urlToHttpOptions(new URL(init.endpoint ?? url));
  // An abort just after the reply would still close the connection, which the next request needs.
  const untilReply = new AbortController();
  const abort = () => untilReply.abort();
  init.signal.throwIfAborted();
  init.signal.addEventListener("abort", abort);
  const headers = {...Object.fromEntries(init.headers), host};
  /** @type {https.RequestOptions} */
  const options = {method: init.method, headers, auth, lookup: lookUpForSocket, signal: untilReply.signal, agent: agent ?? false};
  if (address) options.hostname = address;
  const response = await new Promise((resolve, reject) => {
    const request = (protocol === "https:" ? https : http).request(url, options, resolve);
    request.on("socket", (socket) => {
      if (agent && !request.reusedSocket) init.onDial?.(socket);
      if (!agent && init.isDirect) socket.unref();
    });
    request.on("error", reject);
    request.end(init.body);
  });
  const status = response.statusCode;
  const content = await text(response);
  init.signal.removeEventListener("abort", abort);
  // The program's `fetch` may add credentials, so only its refusal is final.
  if (!agent && (status === 401 || status === 403)) throw new Error(`status ${status} from ${address ?? hostname}`);
  return toResponse(status, content, response.headers);
}

/**
 * Sends a request by name, and also to a known address if the look-up stalls. Only a success of the copy counts.
 * @type {(url: string, init: Attempt, name: string) => Promise<Response>}
 */
function sendWithCopy(url, init, name) {
  const first = dispatch(url, init);
  const sendCopy = async () => {
    await sleep(LOOKUP_MS, null, {signal: init.signal});
    const {isStale} = await lookUp(name);
    if (!isStale) return first;
    init.onCopy?.();
    const response = await sendDirectly(url, init);
    return response.ok ? response : first;
  };
  return Promise.any([first, sendCopy()]).catch(() => first);
}

/**
 * Sends one attempt. Without an `agent`, it prefers `fetch` or the dispatcher, which know the program's CAs and proxies.
 * But they need a look-up, and always take the first address that accepts a connection, even a frozen one. So even rounds
 * take the addresses in turn, and a renewal or release that waits for a look-up is also sent to a known address.
 * @type {Send}
 */
export async function send(url, init, round, agent) {
  if (init.isDirect && !agent) return sendDirectly(url, init);
  const name = nameIn(url);
  const sendByName = () => (agent ? sendDirectly(url, init, agent) : dispatch(url, init));
  if (!name || knownAddresses(name).length === 0) return sendByName();
  if (round % 2 !== 0) {
    const needsCopy = !agent && /\/leases\/(renew|release)$/.test(url);
    return needsCopy ? sendWithCopy(url, init, name) : sendByName();
  }
  const {addresses: all, isStale} = await lookUp(name);
  const addresses = all.filter(({family}) => family === all[0].family);
  const mayChoose = agent || !init.dispatcher || isStale;
  if (mayChoose && addresses.length > 1) return sendDirectly(url, init, agent, addresses[round / 2 % addresses.length].address);
  return isStale ? sendDirectly(url, init, agent) : sendByName();
}
