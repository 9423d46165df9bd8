// A replica in JavaScript. replicas.py describes its input and output.
import {createInterface} from "node:readline";
import {Client} from "../../client/javascript/index.mjs";

/** @type {Record<string, string>} */
const WORDS = {lost: "unmarked", invalid: "refused"};
const client = new Client({endpoints: String(process.env.API_URLS), ttlMs: Number(process.argv[2])});
const lines = createInterface({input: process.stdin})[Symbol.asyncIterator]();

for await (const line of lines) {
  const [period, ...times] = line.split(" "), [everyMs, keep, waitMs] = times.map(Number);
  const result = client.once("job", async (lock, key) => {
    console.log("start", key, lock.token);
    if ((await lines.next()).value !== "ok") throw Object.assign(new Error(), {code: "failed"});
  }, {...(everyMs ? {everyMs} : {period}), keepMs: keep || undefined, waitMs});
  console.log(await result.then((ran) => (ran ? "ran" : "done"),
    ({code, message}) => (code === "too_late" ? `late ${message}` : WORDS[code] ?? code)));
}
