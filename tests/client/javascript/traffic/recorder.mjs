// Plays scripted nodes in virtual time, and records what the client sends to them.
import {EventEmitter} from "node:events";
import {EPOCH_MS, VirtualTime} from "./virtual_time.mjs";

/**
 * What a node does with a request. By default, it belongs to the cluster "A", and grants everything after 10 ms.
 * @typedef {object} Behaviour
 * @property {number} [after] the time until the reply
 * @property {number} [handshake] the time of a TLS handshake before that
 * @property {string} [error] the code of a failed connection
 * @property {number} [status]
 * @property {object} [json]
 * @property {string} [cluster]
 * @property {number | null} [skew] how far the node's clock is ahead, or null if the reply has no time
 */
/** @typedef {{node: string, path: string, body: any, now: number}} Request */
/** @typedef {(request: Request) => Behaviour | undefined | false} Script */

/** @type {Record<string, string>} */
const USUAL_HEADERS = {"accept-encoding": "identity", "cache-control": "no-cache, no-store", "content-type": "application/json"};

/** @type {(request: Request, headers: Headers, behaviour: Behaviour) => [number, object]} */
function usualReply({path, body, now}, headers, {cluster = "A", skew}) {
  if ((headers.get("Lockd-Cluster") ?? cluster) !== cluster) return [503, {message: "another cluster"}];
  if (Number(headers.get("Lockd-Not-After") ?? Infinity) < EPOCH_MS + now + (skew ?? 0)) return [408, {message: "too late"}];
  if (path === "leases") return [201, {lease: "L", token: "7", previous: "released", ttl_ms: body.confirm_within_ms ?? body.ttl_ms}];
  return [200, path === "leases/renew" ? {ttl_ms: 10_000} : {}];
}

export class Recorder {
  time = new VirtualTime();
  /** @type {string[]} */
  #lines = [];
  /** @type {string[]} */
  #secrets = [];
  #attemptIds = new Set();
  #script;

  /** @param {Script} script */
  constructor(script) {
    this.#script = script;
  }

  /** @param {string} text */
  note(text) {
    this.#lines.push(`${String(this.time.now).padStart(6)} ${text}\n`);
  }

  /** @type {(program: () => Promise<unknown>) => Promise<string>} Runs a program and all that it leaves behind. */
  async record(program) {
    this.time.install();
    globalThis.fetch = this.send;
    program().then(() => this.note("returns"), (error) => this.note(`throws ${error.code}: ${error.message}`));
    let mayExit = false;
    await this.time.run(() => {
      if (!mayExit) this.note("may exit");
      mayExit = true;
    });
    return this.#lines.join("");
  }

  /** @type {(url: any, init: any) => Promise<Response>} Serves as `fetch`, and as the `send` of a cluster. */
  send = async (url, init) => {
    const [, node, path] = /** @type {string[]} */ (/(\w+)\/v1\/(.*)/.exec(url));
    const request = {node, path, body: JSON.parse(init.body ?? "null"), now: this.time.now};
    const behaviour = this.#script(request) || {};
    this.note(`${node} <- ${init.method} ${path} ${this.#describe(init)}`.trim());
    const noteHangUp = () => this.note(`${node} is hung up on`);
    init.signal.addEventListener("abort", noteHangUp);
    await this.#delay(init, behaviour);
    init.signal.removeEventListener("abort", noteHangUp);
    if (behaviour.error) {
      this.note(`${node} -> ${behaviour.error}`);
      throw new TypeError("fetch failed", {cause: {code: behaviour.error}});
    }
    return this.#reply({...request, now: this.time.now}, new Headers(init.headers), behaviour);
  };

  /** @type {(init: any, behaviour: Behaviour) => Promise<void>} */
  async #delay({signal, onDial, isDirect}, {after = 10, handshake}) {
    if (handshake) {
      const socket = new EventEmitter();
      onDial(socket);
      await this.time.sleep(handshake, null, {signal, ref: !isDirect});
      socket.emit("secureConnect");
    }
    await this.time.sleep(after, null, {signal, ref: !isDirect});
  }

  /** @type {(request: Request, requestHeaders: Headers, behaviour: Behaviour) => Response} */
  #reply(request, requestHeaders, behaviour) {
    const [usualStatus, usualJson] = usualReply(request, requestHeaders, behaviour);
    const {status = usualStatus, json = usualJson, cluster = "A", skew = 0} = behaviour;
    const headers = new Headers({"Lockd-Cluster": cluster});
    if (skew !== null) headers.set("Lockd-Time", String(Date.now() + skew));
    this.note(`${request.node} -> ${status}${cluster === "A" ? "" : ` from the cluster "${cluster}"`}`);
    return new Response(JSON.stringify(json), {status, headers});
  }

  /** @type {(init: any) => string} Shows the body, and whatever is not the same in every request. */
  #describe({headers, body = "", cache, isDirect}) {
    const {"lockd-attempt": attemptId, "lockd-not-after": notAfter, ...others} = Object.fromEntries(new Headers(headers));
    const parts = [body.replace(/(?<="secret":")[^"]+/, (/** @type {string} */ secret) => this.#alias(secret)).replaceAll('"', "")];
    for (const name of new Set([...Object.keys(USUAL_HEADERS), ...Object.keys(others)])) {
      if (others[name] !== USUAL_HEADERS[name]) parts.push(`${name}=${others[name]}`);
    }
    if (!attemptId || this.#attemptIds.has(attemptId)) parts.push("without a new lockd-attempt");
    this.#attemptIds.add(attemptId);
    if (notAfter) parts.push(`lockd-not-after=${Number(notAfter) - EPOCH_MS}`);
    if (cache !== "no-store") parts.push(`cache=${cache ?? "default"}`);
    if (isDirect) parts.push("direct");
    return parts.filter(Boolean).join(" ");
  }

  /** @param {string} secret */
  #alias(secret) {
    if (!this.#secrets.includes(secret)) this.#secrets.push(secret);
    return `S${this.#secrets.indexOf(secret) + 1}`;
  }
}
