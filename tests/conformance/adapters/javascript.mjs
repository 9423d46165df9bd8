// The adapter for the npm package, and through it for the HTTP API.
// Its argument is a project that has installed the package. Without one, it uses the sources.
import {createRequire} from "node:module";
import {resolve} from "node:path";
import {createInterface} from "node:readline";

/** @import * as lockd from "../../../client/javascript/types.js" */
/** @typedef {{cancel: () => void, check?: () => void, release?: (value?: unknown) => void}} Request */

const project = process.argv[2] ? `${resolve(process.argv[2])}/` : new URL("../../../client/javascript/", import.meta.url);
/** @type {typeof lockd} */
const {Client, detach} = createRequire(project)("lockd-client");

/** @type {Record<string, string>} */
const REASONS = {
  busy: "timeout", denied: "denied", unauthenticated: "denied", unavailable: "unavailable", invalid: "invalid",
  deadlock: "deadlock",
};
/** @type {Map<string, lockd.Client>} */
const clients = new Map();
/** @type {Map<string, Request>} */
const requests = new Map();
/** @type {Map<string, (operations: number) => void>} */
const pausedLoads = new Map();
/** @type {lockd.Lock[]} */
const holds = [];
const HOLDS_IN_FLIGHT = 16;
const WORK_FAILED = new Error("the work has failed");

/** @param {...string} fields */
function emit(...fields) {
  console.log(fields.join(" ").replace(/\s+/g, " "));
}

/** @param {string[]} fields */
function open([id, endpoints, ttl, , ...files]) {
  const [caFile, certFile, keyFile, tokenFile] = files.map((file) => (file === "-" ? undefined : file));
  const urls = endpoints.split(",").map((endpoint) => `${caFile ? "https" : "http"}://${endpoint}`);
  clients.set(id, new Client({endpoints: urls, ttlMs: Number(ttl) || undefined, owner: id, caFile, certFile, keyFile, tokenFile}));
}

/** @type {(id: string, lock: lockd.Lock) => Promise<void>} */
async function holdUntilRelease(id, lock) {
  lock.signal.onabort = () => emit("lost", id);
  emit("granted", id, lock.token);
  await new Promise((release) => {
    requests.set(id, {cancel() {}, check: () => emit("checked", id, lock.held() ? "held" : "lost"), release});
  });
  lock.signal.onabort = null;
}

/** @param {string} id a request that has ended. Its lock is dropped, so that the adapter's memory shows only leaks of the client. */
function forget(id) {
  requests.set(id, {cancel() {}, check: () => emit("checked", id, "lost")});
}

/** @type {(client: lockd.Client, name: string, ids: string[]) => Promise<void>} */
async function campaign(client, name, ids) {
  await client.elect(name, async (lock) => {
    await holdUntilRelease(ids[0], lock);
    if (lock.held()) return;
    emit("released", String(ids.shift()), "lost");
    throw new Error("the task fails after a lost term");
  });
  emit("released", ids[0], "ok");
}

/** @type {(fields: string[]) => Promise<void>} */
async function acquire([id, owner, names, kind, wait, , ...rest]) {
  const more = Object.fromEntries(rest.map((field) => field.split("=")));
  const [mode, permits, of] = kind.split(":"), cancel = new AbortController();
  const [maxHoldMs, atLeastMs, lockDelayMs] = ["max-hold", "at-least", "lock-delay"].map((key) => more[key] && Number(more[key]));
  const options = /** @type {lockd.LockOptions} */ ({
    ...(of ? {permits: Number(permits), of: Number(of)} : {mode}), maxHoldMs, atLeastMs, lockDelayMs,
    waitMs: wait === "-" ? Infinity : Number(wait), signal: cancel.signal, onJeopardy: () => emit("jeopardy", id),
  });
  requests.set(id, {cancel: () => cancel.abort()});
  try {
    const client = /** @type {lockd.Client} */ (clients.get(owner));
    if (more["next-term"]) return await campaign(client, names, [id, more["next-term"]]);
    const work = async (/** @type {lockd.Lock} */ lock) => {
      const released = holdUntilRelease(id, lock);
      if (more.nested) await acquire([more.nested, owner, names, kind, wait]);
      if (more["hand-on"]) detach(() => acquire([more["hand-on"], owner, names, kind, wait]));
      await released;
      if (more.end) throw WORK_FAILED;
      if (more.form === "election") cancel.abort(lock.signal.reason);
    };
    const common = {maxHoldMs, lockDelayMs, signal: cancel.signal};
    if (more.form === "once") await client.once(names, work, {...common, period: "1", keepMs: 3_600_000, waitMs: options.waitMs});
    else if (more.form === "election") await client.elect(names, work, common);
    else if (more.form === "future") await client.withLock(names, (lock) => [work(lock)], options);
    else if (more.form === "handed-on") await client.lock(names, options).then((lock) => detach(() => work(lock).finally(lock.release)));
    else await client.withLock(names.split(","), work, options);
    emit("released", id, "ok");
  } catch (/** @type {any} */ error) {
    if (error === WORK_FAILED) emit("released", id, "ok");
    else if (requests.get(id)?.release && error.code === "lost") emit("released", id, "lost");
    else emit("failed", id, error.name === "AbortError" ? "cancelled" : REASONS[error.code] ?? "error", error.message);
  }
  if (more.exit) process.exit();
  forget(id);
}

/** @type {(fields: string[]) => Promise<void>} */
async function load([id, owner, operation, size, names, kind, maxHold]) {
  const client = /** @type {lockd.Client} */ (clients.get(owner)), [mode, permits, of] = kind.split(":");
  const options = /** @type {lockd.LockOptions} */ ({
    ...(of ? {permits: Number(permits), of: Number(of)} : {mode}), maxHoldMs: Number(maxHold) || undefined, waitMs: Infinity,
  });
  let passesLeft = 0, started = 0;
  const pass = async () => {
    if (passesLeft === 0) {
      emit("reached", id, "1");
      passesLeft = await new Promise((resume) => pausedLoads.set(id, resume));
    }
    passesLeft--;
  };
  const gather = async () => {
    while (started < Number(size)) holds.push(await client.lock(names.replaceAll("#", String(started++)).split(","), options));
  };
  const repeat = async () => {
    for (let round = 0, list = names.split(","); ; round++) {
      if (operation === "election") await client.elect(names, pass);
      else if (operation === "once") await client.once(names, pass, {period: String(round), keepMs: 3_600_000});
      else await client.withLock(list, pass, options);
    }
  };
  try {
    await Promise.all(operation === "hold" ? Array.from({length: HOLDS_IN_FLIGHT}, gather) : Array.from({length: Number(size)}, repeat));
    emit("reached", id, size);
  } catch (/** @type {any} */ error) {
    emit("failed", id, "error", error.message);
  }
}

// An HTTP request names no cluster, and a lease has no connection for a grace period.
emit("ready-http", "early-close", "grace", "mutex", "patience");
for await (const line of createInterface({input: process.stdin})) {
  const [verb, ...fields] = line.split(" ");
  if (verb === "exit") break;
  if (verb === "open") open(fields);
  else if (verb === "acquire") acquire(fields);
  else if (verb === "load") load(fields);
  else if (verb === "resume") pausedLoads.get(fields[0])?.(Number(fields[1]));
  else if (verb === "close") emit("closed", fields[0]);
  else requests.get(fields[0])?.[/** @type {keyof Request} */ (verb)]?.();
}
process.exit();
