// Carries one HTTP request: through an agent of `node:http`, through the program's dispatcher, or through `fetch`.
import http from "node:http";
import https from "node:https";
import {urlToHttpOptions} from "node:url";
import {knownAddresses, lookUp, lookUpForSocket, nameIn} from "./addresses.mjs";

/** @typedef {(socket: import("node:net").Socket) => unknown} OnDial */
/**
 * @typedef {object} Extras
 * @property {any} [dispatcher] an Agent of undici
 * @property {typeof fetch} [fetch] the program's own `fetch`, which a request bypasses only if a look-up fails
 * @property {string} [endpoint] the endpoint with its password, which the URL lacks
 * @property {boolean} [isDirect] if set, the request bypasses the global `fetch` and does not keep the process alive
 * @property {boolean} [isRetry] whether its call has made an attempt before
 * @property {OnDial} [onDial] called when the agent opens a TLS connection
 */
/** @typedef {Omit<RequestInit, "headers"> & Extras & {headers: Record<string, string>, signal: AbortSignal}} Attempt the options of one request */
/** @typedef {Pick<Response, "status" | "ok" | "text"> & {headers: Pick<Headers, "get">}} Reply a `Response`, or a cheaper stand-in */
/** @typedef {(url: string, init: Attempt, round: number, agent?: http.Agent) => Promise<Reply>} Send */

/** @type {(status: number, headers: Record<string, any>, content: string) => Reply} */
function toReply(status, headers, content) {
  return {status, ok: status < 300, headers: {get: (name) => headers[name.toLowerCase()] ?? null}, text: async () => content};
}

/** @type {(url: string, init: Attempt) => Promise<Reply>} */
async function sendWithFetch(url, {fetch = globalThis.fetch, ...init}) {
  return fetch(url, {...init, headers: new Headers(init.headers)});
}

/**
 * Avoids `fetch`, which rejects the `dispatcher` of another version of undici. Only `fetch` follows redirects.
 * @type {(url: string, init: Attempt, address?: string) => Promise<Reply>}
 */
async function dispatch(url, init, address) {
  const {dispatcher, method, body, signal} = init;
  if (!dispatcher.request) return sendWithFetch(url, init);
  const target = new URL(url);
  const headers = address ? {...init.headers, host: target.host} : init.headers;
  if (address) target.hostname = address.includes(":") ? `[${address}]` : address;
  const response = await dispatcher.request({origin: target.origin, path: target.pathname + target.search, method, headers, body, signal});
  const status = response.statusCode;
  const content = await response.body.text();
  return status >= 300 && status < 400 ? sendWithFetch(url, init) : toReply(status, response.headers, content);
}

/** @type {(url: string, init: Attempt, agent: http.Agent | false, address?: string) => Promise<Reply>} */
function sendWithHttp(url, {method, headers, body, signal, endpoint, isDirect, onDial}, agent, address) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const {protocol, host, hostname, port, pathname, search} = new URL(url);
    const request = (protocol === "https:" ? https : http).request({
      hostname: address ?? hostname.replace(/^\[|\]$/g, ""), port, path: pathname + search, method, agent,
      headers: {"user-agent": "node", ...headers, host}, // Some firewalls refuse a request without a user agent.
      auth: endpoint?.includes("@") ? urlToHttpOptions(new URL(endpoint)).auth : undefined,
      lookup: lookUpForSocket,
    });
    const abort = () => request.destroy();
    signal.addEventListener("abort", abort);
    request.on("socket", (socket) => {
      if (agent && protocol === "https:" && !request.reusedSocket) onDial?.(socket);
      if (isDirect) socket.unref();
    });
    request.on("response", (response) => {
      let content = "";
      response.setEncoding("utf8").on("error", reject).on("data", (chunk) => {
        content += chunk;
      }).on("end", () => {
        signal.removeEventListener("abort", abort); // The next request needs the connection.
        resolve(toReply(Number(response.statusCode), response.headers, content));
      });
    });
    request.on("error", reject).end(body);
  });
}

/** @type {(url: string, init: Attempt, address?: string) => Promise<Reply>} A `fetch` cannot be given an address. */
async function bypassFetch(url, init, address) {
  const reply = await sendWithHttp(url, init, false, address);
  // That `fetch` may add credentials, so only its own refusal is final.
  if ([401, 403].includes(reply.status)) throw new Error(`status ${reply.status} from ${address ?? new URL(url).hostname}`);
  return reply;
}

/**
 * Returns an address of the URL's host name, if the name has several or its look-up fails. A connection by name always
 * takes the first address that accepts it, even a frozen one. A dispatcher or `fetch` may route by name, so only a failure overrides it.
 * @type {(url: string, init: Attempt, round: number) => Promise<string | undefined>}
 */
async function chooseAddress(url, {dispatcher, fetch}, round) {
  const name = nameIn(url);
  if (!name || knownAddresses(name).length === 0) return undefined;
  const {addresses: all, isStale} = await lookUp(name);
  const addresses = all.filter(({family}) => family === all[0].family);
  const takesTurns = addresses.length > 1 && round > 1 && !dispatcher && !fetch;
  return isStale || takesTurns ? addresses[Math.floor(round / 2) % addresses.length].address : undefined;
}

/**
 * Sends one attempt. Without an `agent`, a dispatcher or the program's `fetch`, it uses the global `fetch`, as lockd.mjs does.
 * Odd rounds connect by name, and even rounds take the addresses of that name in turn. Only an agent knows the last addresses
 * itself. Without one, a stalled look-up would cost a timeout for each endpoint, so the first round checks for that too.
 * @type {Send}
 */
export async function send(url, init, round, agent) {
  const mayChoose = round % 2 === 0 || (round === 1 && init.isRetry && !agent);
  const address = mayChoose ? await chooseAddress(url, init, round) : undefined;
  if (agent) return sendWithHttp(url, init, agent, address);
  if (init.dispatcher && !init.fetch) return dispatch(url, init, address);
  return address || (init.isDirect && !init.fetch) ? bypassFetch(url, init, address) : sendWithFetch(url, init);
}
