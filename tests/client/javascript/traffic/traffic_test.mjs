// Compares the client's requests, headers, order and pauses with the files in recordings/. Each line starts with the
// time in milliseconds.
//
//   node traffic_test.mjs [LOCKD_MJS]      the default is the current file
//
// After an intended change, run it with LOCKD_REWRITE=1 and review the difference.
import assert from "node:assert/strict";
import {readFileSync, writeFileSync} from "node:fs";
import {syncBuiltinESMExports} from "node:module";
import {test} from "node:test";
import timers from "node:timers";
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

/**
 * Holds 1,000 locks whose renewals are due together, and returns the most that were in flight. Each needs a connection.
 * @type {(renewalMs: (now: number) => number) => Promise<number>}
 */
async function peakOfRenewals(renewalMs) {
  const counts = {running: 0, peak: 0};
  const recording = await play({
    nodes: "abc",
    script: ({path, now}) => path === "leases/renew" && {after: renewalMs(now)},
    settings: (recorder) => ({
      async send(/** @type {string} */ url, /** @type {RequestInit} */ init) {
        const isRenewal = Number(url.endsWith("/renew"));
        counts.running += isRenewal;
        counts.peak = Math.max(counts.peak, counts.running);
        return recorder.send(url, init).finally(() => (counts.running -= isRenewal));
      },
    }),
    program: (work) => Promise.all(Array.from({length: 1000}, (_, index) => work({name: `x/${index}`}, 12_000))),
  });
  assert.doesNotMatch(recording, /loses|throws/);
  assert.match(recording, /returns/);
  return counts.peak;
}

test("renewals that are due together share their connections", async () => {
  const peak = await peakOfRenewals(() => 5);
  assert(peak <= 128, `${peak} renewals were in flight`);
});

test("the renewals of a distant cluster get as many connections as they need", async () => {
  assert(await peakOfRenewals(() => 450) > 200);
});

test("renewals that wait for their turn survive a silence of 3 s", async () => {
  await peakOfRenewals((now) => (now < 5500 ? 3_600_000 : 5));
});

test("a hundred holds survive two silent nodes before a slow one", async () => {
  const recording = await play({
    nodes: "abc",
    script: ({node, now}) => now > 1000 && {after: node === "c" ? 300 : 3_600_000},
    program: (work) => Promise.all(Array.from({length: 100}, (_, index) => work({name: `x/${index}`}, 12_000))),
  });
  assert.doesNotMatch(recording, /loses|throws/);
});

test("a lease that ends while its renewal waits for its turn is lost on time", async () => {
  const recording = await play({
    nodes: "abc",
    script: ({path, body, now}) => {
      if (now > 1000) return path === "leases/renew" && {after: 3_600_000};
      return (body?.name === "short" || body?.lease === "S") && {after: 20, json: {lease: "S", token: "7", ttl_ms: 3000}};
    },
    program: (work) => Promise.allSettled([...Array.from({length: 200}, (_, index) => `x/${index}`), "short"]
      .map((name) => work({name}, 12_000))),
  });
  const firstLoss = Number(/(\d+) loses/.exec(recording)?.[1]);
  assert(firstLoss < 3000, `the first loss was reported after ${firstLoss} ms`);
});

test("a loss names the failure of the renewal, even if its timers are late", async () => {
  const recording = await play({
    nodes: "a",
    script: ({path}) => path === "leases/renew" && {after: 3_600_000},
    program: (work) => {
      Object.assign(timers, {setTimeout: (/** @type {() => void} */ run, /** @type {number} */ ms) => setTimeout(run, ms + 5)});
      syncBuiltinESMExports();
      return work({}, 12_000);
    },
  });
  assert.match(recording, /loses the lock: no lockd node replied/);
});
