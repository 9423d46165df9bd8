// A program that uses what release 4c4222b added to the npm package.
//
//   node package_client.mjs URL
import assert from "node:assert/strict";
import {Client} from "lockd-client";

const client = new Client({endpoints: process.argv[2], owner: "shop", ttlMs: 60_000, timeoutMs: 30_000});

await client.withLock("a", async (lock) => {
  const {name, status, waiters, holders: [{owner, value, token, mode, permits, of, since}]} = await client.get("a");
  assert.deepEqual([name, status, waiters], ["a", "held", 0]);
  assert.deepEqual([owner, value, token, mode, permits, of], ["shop", "", lock.token, "exclusive", 0, 0]);
  assert(since instanceof Date);
});
const {status, holders, previous} = await client.get("a");
assert.deepEqual([status, holders, previous], ["free", [], "released"]);

// The lock is kept until the promises of a returned array have settled.
const [read] = await client.withLock("b", () => [client.get("b").then(() => client.get("b"))]);
assert.equal((await read).status, "held");
await assert.rejects(client.withLock("b", () => [Promise.reject(new RangeError())]), RangeError);
