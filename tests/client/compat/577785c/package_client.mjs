// A program written against the npm package of release 577785c.
//
//   node package_client.mjs URL   in a project that has installed lockd-client
import assert from "node:assert/strict";
import {once} from "node:events";
import {Client, detach} from "lockd-client";

const client = new Client({endpoints: [process.argv[2]], ttlMs: 60_000, timeoutMs: 30_000, owner: "shop", log() {}});

const token = await client.withLock("a", async (lock) => {
  assert(lock.held() && !lock.signal.aborted && lock.previous === "released" && BigInt(lock.fenceFloor) <= BigInt(lock.token));
  assert.deepEqual(await client.leader("a"), {owner: "shop", value: "here", token: lock.token});
  assert.equal(await client.tryLock("a"), null);
  await assert.rejects(client.lock("a"), {code: "deadlock"});
  await assert.rejects(client.lock("a", {waitMs: 10}), {code: "busy"});
  await assert.rejects(detach(() => client.lock("a", {signal: AbortSignal.timeout(100)})), {name: "TimeoutError"});
  return lock.token;
}, {waitMs: 30_000, value: "here", lockDelayMs: 1, onJeopardy() {}});
assert.match(token, /^\d+$/);

const several = await client.lock(["b", {name: "c", permits: 2, of: 3}], {mode: "shared"});
assert.equal(await client.tryLock("c", {permits: 2, of: 3}), null);
await several[Symbol.asyncDispose]();
assert(!several.held() && several.signal.aborted);

await client.withLock("delayed", () => {}, {atLeastMs: 600_000});
assert.equal(await client.tryLock("delayed"), null);
await assert.rejects(client.withLock("short", (lock) => once(lock.signal, "abort"), {maxHoldMs: 2000}), {code: "lost"});
await assert.rejects(client.lock(""), {code: "invalid"});

assert.equal(await client.elect("primary", (lock, stop) => lock.held() && !stop.aborted && "led", {value: "here"}), "led");

const keys = [], job = (lock, period) => keys.push(period), january = {period: "2030-01", keepMs: 3_600_000, waitMs: 30_000};
await assert.rejects(client.once("pay", () => { throw new RangeError(); }, january), RangeError);
assert.deepEqual([await client.once("pay", job, january), await client.once("pay", job, january)], [true, false]);
assert.equal(await client.tryLock("pay/done/2030-01"), null);
assert(await client.once("daily", job, {everyMs: 86_400_000}));
assert.match(keys.join(), /^2030-01,.*T00:00:00Z$/);
