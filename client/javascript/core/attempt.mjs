// One attempt of a call: its request to one endpoint, and the meaning of the response.
import {randomUUID} from "node:crypto";
import {notAfter} from "./arrival.mjs";
import {stopwatch} from "./clock.mjs";
import {withoutPassword} from "./errors.mjs";
import {expectedCluster} from "./identity.mjs";
import {chooseEndpoint} from "./schedule.mjs";

/** @import {Cluster} from "./cluster.mjs" */
/** @import {Reply} from "./transport.mjs" */

export class CallAttempt {
  age = stopwatch(); // A lease counts from the moment at which its request was sent.
  controller = new AbortController(); // In Node.js 18, `fetch` warns if a hundred requests have shared a signal.
  /** Resolves when the response has been handled, or the pause after a failure is over. */
  ended = Promise.resolve();

  /**
   * @param {Cluster} cluster
   * @param {{path: string, body: any, init?: RequestInit, first: number, number: number, margin: number}} plan see `chooseEndpoint` and `ArrivalMargin`
   */
  constructor(cluster, {path, body, init, first, number, margin}) {
    const {index, round} = chooseEndpoint(cluster.endpoints.length, first, number);
    this.number = number;
    this.margin = margin;
    this.index = index;
    this.round = round;
    this.endpoint = cluster.endpoints[index];
    this.url = `${withoutPassword(this.endpoint)}/v1/${path}`;
    this.expectedId = expectedCluster(cluster, path, body);
    const deadline = path === "leases" ? notAfter(Date.now(), margin, cluster.skew_ms) : undefined;
    this.init = Object.assign({}, init, {
      method: body ? "POST" : "GET",
      headers: requestHeaders(init?.headers, deadline, this.expectedId),
      // A framework may give `fetch` a cache, whose reply would renew nothing. Depending on the route, Next.js obeys
      // "no-store", ignores it or throws. So even rounds rely on the unique header Lockd-Attempt alone.
      cache: round % 2 === 0 ? undefined : /** @type {const} */ ("no-store"),
      body: JSON.stringify(body),
      signal: this.controller.signal,
      endpoint: this.endpoint,
      isRetry: number > 1,
    });
  }
}

/** @type {(given: RequestInit["headers"], deadline?: string, clusterId?: string) => Record<string, string>} */
function requestHeaders(given, deadline, clusterId) {
  const headers = given ? Object.fromEntries(new Headers(given)) : {};
  headers["content-type"] = "application/json";
  headers["accept-encoding"] = "identity"; // Only `fetch` decompresses, and it would wait for libuv's thread pool.
  headers["cache-control"] = "no-cache, no-store";
  headers["lockd-attempt"] = randomUUID();
  if (deadline) headers["lockd-not-after"] = deadline;
  if (clusterId) headers["lockd-cluster"] = clusterId;
  return headers;
}

/** @type {(status: number, hasLease: boolean) => boolean} Returns whether a response calls for another attempt. */
export function isTemporary(status, hasLease) {
  if (status >= 500 || status === 408) return true; // Before that, `ArrivalMargin` adapts the deadline to a 408.
  // A holder does not give up its lease because of the limits or the settings of one node or proxy.
  return hasLease && [404, 421, 429].includes(status);
}

/** @type {(error: any) => boolean} Returns whether an error proves that the request has reached no node. */
export const isUnsent = (error) => ["ECONNREFUSED", "ENOTFOUND"].includes(error?.cause?.code ?? error?.code);

/** @type {(content: string) => string} A node replies with JSON, and a proxy with anything. */
function messageIn(content) {
  try {
    return String(JSON.parse(content).message ?? content);
  } catch {
    return content.replace(/\s+/g, " ").trim();
  }
}

/** @type {(response: Reply, hasLease: boolean) => Promise<any>} Returns the JSON of a final response, and throws for any other. */
export async function readReply(response, hasLease) {
  const {status} = response;
  if (isTemporary(status, hasLease)) throw new Error(messageIn(await response.text()) || `status ${status}`);
  try {
    return JSON.parse(await response.text());
  } catch (/** @type {any} */ cause) {
    throw new Error(`status ${status}: ${cause.message}`);
  }
}
