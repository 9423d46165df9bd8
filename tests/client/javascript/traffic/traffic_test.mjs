// Compares the client's requests, headers, order and pauses with the files in recordings/. Each line starts with the
// time in milliseconds.
//
//   node traffic_test.mjs [LOCKD_MJS]      the default is the current file
//
// After an intended change, run it with LOCKD_REWRITE=1 and review the difference.
import assert from "node:assert/strict";
import {readFileSync, writeFileSync} from "node:fs";
import {test} from "node:test";
import {pathToFileURL} from "node:url";
import {Recorder} from "./recorder.mjs";
import {SITUATIONS} from "./situations.mjs";

/** @import {Situation, Work} from "./situations.mjs" */

const file = process.argv[2] ? pathToFileURL(process.argv[2]).href : "../../../../client/javascript/lockd.mjs";
const {withLock} = await import(file);

/** @type {(situation: Situation) => Promise<string>} */
function play({nodes, script, settings, program}) {
  const recorder = new Recorder(script);
  const cluster = {
    endpoints: [...nodes].map((node) => `http://127.0.0.1/${node}`),
    ttl_ms: 10_000,
    onFollow: (/** @type {string} */ id) => recorder.note(`follows the cluster "${id}"`),
    ...settings?.(recorder),
  };
  /** @type {Work} */
  const work = (request, workMs = 0) => withLock(cluster, {name: "x", ...request}, async (/** @type {any} */ {signal}) => {
    recorder.note("works");
    await recorder.time.sleep(workMs, null, {signal}).catch(({cause}) => recorder.note(`loses the lock: ${cause.message ?? cause}`));
  });
  return recorder.record(() => program(work, recorder));
}

for (const [name, situation] of Object.entries(SITUATIONS)) {
  test(name, async () => {
    const path = new URL(`recordings/${name}.txt`, import.meta.url);
    const recording = await play(situation);
    if (process.env.LOCKD_REWRITE) writeFileSync(path, recording);
    assert.equal(recording, readFileSync(path, "utf8"));
  });
}
