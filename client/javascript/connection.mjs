// Turns the options and the LOCKD_ variables into endpoints and credentials.
import {X509Certificate, createPrivateKey} from "node:crypto";
import {closeSync, openSync, readSync, statSync} from "node:fs";
import http from "node:http";
import https from "node:https";
import {resolve} from "node:path";
import {createSecureContext} from "node:tls";
import {getSystemErrorMap, isDeepStrictEqual} from "node:util";
import {failure, refusePasswords, send, stopwatch, withoutPassword} from "./core/index.mjs";
import {check} from "./request.mjs";

/** @import {Cluster} from "./core/cluster.mjs" */
/** @import {Attempt, Reply, Send} from "./core/transport.mjs" */
/** @import {ClientOptions} from "./types.js" */
/** @typedef {{contents: (Buffer | undefined)[], agent?: https.Agent, token?: string, refusals: Map<string, () => number>}} Version */

const FILE_BYTES_MAX = 1 << 20;
const RELOAD_MS = 1000;
const REFUSAL_MS = 10_000; // how long a node gets the previous credentials after it has refused the new ones
// A node or proxy must not be the first to close an idle connection. The number of connections has no limit, because
// each waiter needs one, and a renewal must not queue behind them. Locks that were acquired together are renewed together,
// so each round would need new handshakes if the agent kept only its usual 256.
const KEEP_ALIVE = {keepAlive: true, timeout: 5000, maxFreeSockets: Infinity};
const TRUST_FOR_SERVERS = Buffer.from("300c300a06082b06010505070301", "hex"); // what `openssl x509 -addtrust serverAuth` appends
const SERVER_USAGES = ["1.3.6.1.5.5.7.3.1", "2.5.29.37.0"]; // serverAuth and anyExtendedKeyUsage
// ASCII text in UTF-8, UTF-16LE or UTF-16BE. In any other file, dropping bytes could leave a different token.
const ASCII_TEXT = /^((\xef\xbb\xbf)?[\t-\r -~]*|(\xff\xfe)?([\t-\r -~]\0)*|(\xfe\xff)?(\0[\t-\r -~])*)$/;

// The clients without TLS settings share their connections, so a program can create one for each task.
const httpAgent = new http.Agent(KEEP_ALIVE);
const httpsAgent = new https.Agent(KEEP_ALIVE);

/** @type {(list: unknown) => string[]} */
const entries = (list) => String(list ?? "").split(",").map((entry) => entry.trim()).filter(Boolean);

/** @type {(given: string | readonly string[] | undefined) => string[]} */
export function parseEndpoints(given) {
  const urls = entries(given).map((url) => url.replace(/\/+$/, ""));
  const wrong = urls.length === 0 ? given ?? "" : urls.find((url) => !/^https?:\/\//.test(url) || !URL.canParse(url));
  refusePasswords(wrong === undefined ? urls.map(withoutPassword) : urls); // A comma may have split a password.
  check(wrong === undefined, `endpoints or LOCKD_ENDPOINTS must be URLs of the HTTP API, such as http://node1:7423, not "${wrong}"`);
  return urls;
}

/**
 * Fills in the variables. An address with the default client port stands for the usual API port of that host.
 * @type {(options: ClientOptions, log: (message: string) => void) => ClientOptions}
 */
function withVariables(options, log) {
  const variable = (/** @type {string} */ name) => process.env[`LOCKD_${name}`] || undefined;
  const all = {...options};
  if (!all.tls && !all.dispatcher) {
    all.caFile ??= variable("AUTHORITY");
    if (!all.certFile && !all.keyFile) [all.certFile, all.keyFile] = [variable("CERTIFICATE"), variable("KEY")];
  }
  if (!all.accessToken) all.tokenFile ??= variable("TOKEN_FILE");
  const scheme = all.caFile || all.certFile || all.tls || all.dispatcher || all.tokenFile || all.accessToken ? "https" : "http";
  const listed = entries(variable("ENDPOINTS"));
  const ports = listed.filter((entry) => /^[1-9]\d{0,4}$/.test(entry));
  for (const port of ports) log(`skipping the entry ${port} of LOCKD_ENDPOINTS, which is a port without a host`);
  all.endpoints = listed.filter((entry) => !ports.includes(entry))
    .map((entry) => entry.replace(/^([\w.-]+|\[.+\])(:7420)?$/, `${scheme}://$1:7423`));
  return all;
}

/** @type {(path: string) => Buffer} A pipe or a device has no size, and may never end. */
function readFile(path) {
  const file = openSync(path, "r");
  try {
    const buffer = Buffer.allocUnsafe(FILE_BYTES_MAX + 1);
    for (let size = 0, count; size < buffer.length; size += count) {
      count = readSync(file, buffer, size, buffer.length - size, null);
      if (count === 0) return Buffer.from(buffer.subarray(0, size));
    }
    throw new Error(`${path} is larger than 1 MiB, so it is no certificate, key or access token; check the path`);
  } finally {
    closeSync(file);
  }
}

/** @type {(bytes: Buffer) => string} */
function parseToken(bytes) {
  const text = bytes.toString("latin1");
  const token = text.replace(/[\0\xef\xbb\xbf\xfe\xff]/g, "").trim(); // Windows PowerShell writes UTF-16.
  check(ASCII_TEXT.test(text) && /^[\t -~]{16,256}$/.test(token), "an access token has 16 to 256 printable ASCII characters, saved as UTF-8 or UTF-16");
  return token;
}

/** @type {(option: string, path?: string) => void} If there is no such file, the value may be the secret itself. */
function checkSecretPath(option, path) {
  try {
    if (path) statSync(path);
  } catch (/** @type {any} */ {code, errno}) {
    const reason = `${code}: ${getSystemErrorMap().get(errno)?.[1] ?? "not a valid path"}`;
    throw failure("invalid", `cannot load ${option}, which must be a path: ${reason}`, failure(code, reason));
  }
}

/** @type {(der: Buffer) => boolean} */
function isForServers(der) {
  try {
    return new X509Certificate(der).keyUsage?.some((usage) => SERVER_USAGES.includes(usage)) ?? true;
  } catch {
    return false; // A damaged entry does not spoil those before it.
  }
}

/**
 * Marks CAs as trusted, so that an intermediate needs no root. Node.js 18 lacks `allowPartialTrustChain`.
 * The mark overrides the extended key usages of a CA, so one that is not valid for servers does not get it.
 * @type {(pem: string) => string}
 */
function trusted(pem) {
  return pem.replace(/-----BEGIN CERTIFICATE-----([^-]+)-----END CERTIFICATE-----/g, (entry, base64) => {
    const der = Buffer.from(base64, "base64");
    if (!isForServers(der)) return entry;
    const lines = Buffer.concat([der, TRUST_FOR_SERVERS]).toString("base64").replace(/.{1,64}/g, "$&\n");
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----`;
  });
}

/**
 * Node.js ignores an empty file or a key of the wrong type, and would then trust the system's CAs or connect anonymously.
 * @type {(ca?: string, cert?: string, key?: string) => void}
 */
function checkPem(ca, cert, key = "") {
  check([ca, cert].every((pem) => pem?.includes("CERTIFICATE-----") ?? true), "a file has no certificate in the PEM format");
  if (!cert) return;
  check(key.includes("PRIVATE KEY-----"), "there is no private key in the PEM format");
  check(!/BEGIN ENCRYPTED|4,ENCRYPTED/.test(key), "the key needs a passphrase; decrypt it with openssl pkey, or use the option tls");
  check(new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)),
    "there is a mismatch between the key and the certificate; the key's certificate must be the first in the file");
}

/** @type {(url: string, init: Attempt, round: number, credentials: {agent?: https.Agent, token?: string}) => Promise<Reply>} */
function sendAs(url, init, round, {agent = url.startsWith("https:") ? httpsAgent : httpAgent, token}) {
  const authorized = token ? {...init, headers: {authorization: `Bearer ${token}`, ...init.headers}} : init;
  return send(url, authorized, round, init.dispatcher || init.fetch ? undefined : agent);
}

/** The content of the files. A new version that loads may still be wrong, so the last one that has worked is kept. */
class Credentials {
  #paths;
  #tls;
  #accessToken;
  #log;
  #newest;
  #working;
  #age = stopwatch();
  #warning = "";

  /**
   * @param {ClientOptions} options
   * @param {(message: string) => void} log
   */
  constructor({caFile, certFile, keyFile, tokenFile, accessToken, tls}, log) {
    checkSecretPath(keyFile ? "keyFile or LOCKD_KEY" : "certFile or LOCKD_CERTIFICATE", keyFile || certFile);
    checkSecretPath("tokenFile or LOCKD_TOKEN_FILE", tokenFile);
    // The program may change its directory.
    this.#paths = [caFile, certFile, keyFile || certFile, tokenFile].map((path) => (path ? resolve(path) : undefined));
    this.#tls = tls ?? (caFile || certFile ? {} : undefined);
    this.#accessToken = accessToken;
    this.#log = log;
    this.#working = this.#load();
    this.#newest = this.#working;
  }

  /** @type {Send} */
  send = async (url, init, round) => {
    if (this.#age() > RELOAD_MS) this.#reload();
    const {origin} = new URL(url);
    const isRefused = (this.#newest.refusals.get(origin)?.() ?? Infinity) < REFUSAL_MS;
    const version = isRefused ? this.#working : this.#newest;
    try {
      const response = await sendAs(url, init, round, version);
      if (version !== this.#working && [401, 403].includes(response.status)) throw new Error(await response.text());
      if (response.ok && version === this.#newest) this.#working = version;
      return response;
    } catch (/** @type {any} */ error) {
      if (init.signal?.aborted || (error.cause ?? error).code === "ECONNREFUSED") throw error;
      if (version === this.#working) {
        this.#newest.refusals.delete(origin);
      } else {
        version.refusals.set(origin, stopwatch());
        this.#warn(`the new TLS files or access token failed at ${origin}: ${error.message.trim()}`);
      }
      throw error;
    }
  };

  #reload() {
    this.#age = stopwatch();
    try {
      // A pipe can be read only once.
      if (this.#paths.every((path) => !path || statSync(path).isFile())) this.#newest = this.#load([this.#working, this.#newest]);
    } catch (/** @type {any} */ error) {
      this.#warn(error.message);
    }
  }

  /** @type {(known?: Version[]) => Version} */
  #load(known = []) {
    try {
      const contents = this.#paths.map((path) => (path ? readFile(path) : undefined));
      const same = known.find((version) => isDeepStrictEqual(version.contents, contents));
      if (same) return same;
      const [ca, cert, key] = contents.map((bytes) => bytes && new TextDecoder().decode(bytes));
      const token = contents[3] ? parseToken(contents[3]) : this.#accessToken;
      checkPem(ca, cert, key);
      const secureContext = this.#tls && createSecureContext({ca: ca && trusted(ca), cert, key, ...this.#tls});
      const agent = this.#tls && new https.Agent({...KEEP_ALIVE, secureContext, ...this.#tls});
      return {contents, agent, token, refusals: new Map()};
    } catch (/** @type {any} */ error) {
      const names = [...new Set(this.#paths)].filter(Boolean).join(", ") || "the option tls";
      throw failure("invalid", `cannot load ${names}: ${error.message}`, error);
    }
  }

  /** @param {string} problem */
  #warn(problem) {
    if (problem !== this.#warning) this.#log(`lockd: using the previous credentials: ${problem}`);
    this.#warning = problem;
  }
}

/** @type {(given: ClientOptions, log: (message: string) => void) => Pick<Cluster, "endpoints" | "init" | "send">} */
export function connection(given, log) {
  // The variables describe one cluster, so its credentials must not go to other endpoints.
  const options = given.endpoints === undefined ? withVariables(given, log) : given;
  const endpoints = parseEndpoints(options.endpoints);
  const {caFile, certFile, keyFile, tls, tokenFile, accessToken, dispatcher, fetch} = options;
  for (const [name, path] of Object.entries({caFile, certFile, keyFile, tokenFile})) {
    check(typeof (path ?? "") === "string" && !path?.includes("-----BEGIN"), `${name} must be a path; pass contents in tls or accessToken`);
  }
  check([caFile || certFile, tls, dispatcher || fetch].filter(Boolean).length <= 1,
    "set only one of: the TLS files or their LOCKD_ variables, tls, a dispatcher or fetch");
  check(!fetch || typeof fetch === "function", "fetch must be a function, such as globalThis.fetch");
  check(typeof (tls ?? {}) === "object", "tls must be an object, such as {ca, cert, key}");
  check(!tokenFile || !accessToken, "set only one of: tokenFile, accessToken");
  check(certFile || !keyFile, "the key needs its certificate: set certFile or LOCKD_CERTIFICATE");
  const token = accessToken ? accessToken.trim() : "";
  // The error of `Headers` would quote the access token.
  check(/^[\t -~\x80-\xff]*$/.test(token), "accessToken must be one line of text; to read a file, use tokenFile");
  const init = /** @type {RequestInit} */ ({dispatcher, fetch});
  if (!caFile && !certFile && !tls && !dispatcher) refusePasswords(endpoints);
  const plain = endpoints.map(withoutPassword).find((url) => !url.startsWith("https:"));
  const hasFilesOrTls = caFile || certFile || tls || tokenFile;
  check(!plain || !(hasFilesOrTls || accessToken), `TLS settings and an access token need endpoints with https://, not ${plain}`);
  if (hasFilesOrTls) return {endpoints, init, send: new Credentials({...options, accessToken: token}, log).send};
  return {endpoints, init, send: (url, attempt, round) => sendAs(url, attempt, round, {token})};
}
