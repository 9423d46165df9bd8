// The adapter for the JavaScript example, and through it for the HTTP API. tools/dev/npm_install provides undici.
import {readFileSync} from "node:fs";
import {createRequire} from "node:module";
import {createInterface} from "node:readline";
import {withLock} from "../../../client/examples/javascript/lockd.mjs";

/** @typedef {import("../../../client/examples/javascript/lockd.mjs").Cluster} Cluster */
/** @typedef {{cancel: () => void, check?: () => void, release?: (value?: unknown) => void}} Request */

const {Agent} = createRequire(new URL("../../../build/js/", import.meta.url))("undici");

/** @type {Record<string, string>} */
const REASONS = {
  busy: "timeout", denied: "denied", unauthenticated: "denied", unavailable: "unavailable", invalid: "invalid",
};
/** @type {Map<string, Cluster>} */
const clients = new Map();
/** @type {Map<string, Request>} */
const requests = new Map();

/** @param {...string} fields */
function emit(...fields) {
  console.log(fields.join(" ").replace(/\s+/g, " "));
}

/** @param {string[]} fields */
function open([id, endpoints, ttl, , ...files]) {
  const [ca, cert, key, token] = files.map((file) => (file === "-" ? undefined : readFileSync(file, "utf8")));
  const init = {
    dispatcher: ca && new Agent({connect: {ca, cert, key}}),
    headers: new Headers(token ? {Authorization: `Bearer ${token.trim()}`} : {}),
  };
  const urls = endpoints.split(",").map((endpoint) => `${ca ? "https" : "http"}://${endpoint}`);
  clients.set(id, {endpoints: urls, ttl_ms: Number(ttl), init});
}

/** @param {string[]} fields */
async function acquire([id, owner, names, kind, wait, , ...rest]) {
  const options = Object.fromEntries(rest.map((field) => field.split("="))
    .map(([key, time]) => [`${key.replace("-", "_")}_ms`, Number(time)]));
  const [mode, permits, of] = kind.split(":");
  const locks = names.split(",").map((name) => (of ? {name, permits: Number(permits), of: Number(of)} : {name, mode}));
  const cancel = new AbortController();
  /** @type {Request} */
  const request = {cancel: () => cancel.abort()};
  requests.set(id, request);
  try {
    const cluster = /** @type {Cluster} */ (clients.get(owner));
    await withLock(cluster, {...options, locks, owner, wait_ms: wait === "-" ? -1 : Number(wait)}, async (lock) => {
      request.check = () => emit("checked", id, lock.held() ? "held" : "lost");
      lock.signal.onabort = () => emit("lost", id);
      emit("granted", id, lock.token);
      await new Promise((resolve) => (request.release = resolve));
      lock.signal.onabort = null;
    }, cancel.signal);
    emit("released", id, "ok");
  } catch (/** @type {any} */ error) {
    if (request.release && error.code === "lost") emit("released", id, "lost");
    else emit("failed", id, error.name === "AbortError" ? "cancelled" : REASONS[error.code] ?? "error", error.message);
  }
}

// An HTTP request names no cluster, and the example leaves TLS files and access tokens to its caller.
// It has no warnings and no election helper, and a lease has no owning task and only the option lock-delay.
emit("ready-http", "cluster-id", "reload", "jeopardy", "recovery", "log", "election", "exit", "ownership", "grace",
  "max-hold", "at-least");
for await (const line of createInterface({input: process.stdin})) {
  const [verb, ...fields] = line.split(" ");
  if (verb === "open") open(fields);
  else if (verb === "acquire") acquire(fields);
  else if (verb === "close") emit("closed", fields[0]);
  else requests.get(fields[0])?.[/** @type {keyof Request} */ (verb)]?.();
}
process.exit();
