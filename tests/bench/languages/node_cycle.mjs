// Compares the CPU time of a lock cycle in the npm package with that of the same two requests in plain `node:http`.
//
//   node tests/bench/languages/node_cycle.mjs URL [PACKAGE...]
//
// URL is the API of a running node, such as http://127.0.0.1:7423. Each PACKAGE is the folder of a version of the package;
// the default is this checkout's. Each contender has a process of its own, because the package's AsyncLocalStorage slows
// all code in its process. The contenders take turns, and the results are medians over the rounds.
import {fork} from "node:child_process";
import {randomUUID} from "node:crypto";
import {once} from "node:events";
import http from "node:http";
import {createRequire} from "node:module";
import {resolve} from "node:path";
import {fileURLToPath} from "node:url";

/** @typedef {() => Promise<unknown>} Cycle */

const PLAIN = "node:http";
const WARM_UP_ROUNDS = 25; // The compiler needs about 10,000 cycles.
const ROUNDS = 15;
const CYCLES = 400;

/** @type {(url: string, name: string) => Cycle} */
function plainCycle(url, name) {
  const {hostname, port} = new URL(url);
  const options = {hostname, port, agent: new http.Agent({keepAlive: true}), method: "POST", headers: {"Content-Type": "application/json"}};
  /** @type {(path: string, body: object) => Promise<any>} */
  const post = (path, body) => new Promise((done, fail) => {
    http.request({...options, path}, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk) => (text += chunk));
      response.on("end", () => (Number(response.statusCode) < 300 ? done(JSON.parse(text)) : fail(new Error(text))));
    }).on("error", fail).end(JSON.stringify(body));
  });
  return async () => {
    const {lease} = await post("/v1/leases", {name, ttl_ms: 10_000, secret: randomUUID()});
    await post("/v1/leases/release", {lease});
  };
}

/** @type {(url: string, name: string, folder: string) => Cycle} */
function packageCycle(url, name, folder) {
  const {Client} = createRequire(`${resolve(folder)}/`)("lockd-client");
  const client = new Client({endpoints: url});
  return () => client.withLock(name, () => {});
}

/** @type {(url: string, contender: string) => void} Replies to each message with the microseconds of CPU time for one cycle. */
function runContender(url, contender) {
  const name = `bench/${randomUUID()}`;
  const cycle = contender === PLAIN ? plainCycle(url, name) : packageCycle(url, name, contender);
  process.on("message", async () => {
    const before = process.cpuUsage();
    for (let count = 0; count < CYCLES; count++) await cycle();
    const {user, system} = process.cpuUsage(before);
    process.send?.((user + system) / CYCLES);
  });
}

/** @type {(values: number[]) => number} */
const median = (values) => values.sort((a, b) => a - b)[Math.floor(values.length / 2)];

/** @type {(url: string, contenders: string[]) => Promise<void>} */
async function compare(url, contenders) {
  const children = contenders.map((contender) => fork(fileURLToPath(import.meta.url), [url, contender])
    .on("exit", (status) => status && process.exit(status)));
  /** @type {number[][]} */
  const rounds = [];
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
    const times = [];
    for (const child of children) {
      child.send("run");
      times.push((await once(child, "message"))[0]);
    }
    if (round >= 0) rounds.push(times);
  }
  for (const child of children) child.kill();
  console.log("CPU us  ratio");
  contenders.forEach((contender, index) => {
    const time = median(rounds.map((times) => times[index]));
    const ratio = median(rounds.map((times) => times[index] / times[0]));
    console.log(`${time.toFixed(0).padStart(6)}  ${ratio.toFixed(2).padStart(5)}  ${contender}`);
  });
}

const [url, ...folders] = process.argv.slice(2);
if (folders.length === 0) folders.push(fileURLToPath(new URL("../../../client/javascript", import.meta.url)));
if (process.send) runContender(url, folders[0]);
else await compare(url, [PLAIN, ...folders]);
