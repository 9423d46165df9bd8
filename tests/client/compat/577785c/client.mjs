// A program that uses what release 577785c added to the single file lockd.mjs.
//
//   node client.mjs LOCKD_MJS URL
import assert from "node:assert/strict";
import {pathToFileURL} from "node:url";

const {withLock} = await import(pathToFileURL(process.argv[2]));
const cluster = {endpoints: [process.argv[3]], ttl_ms: 60_000, timeout_ms: 30_000, init: {headers: {"X-Caller": "shop"}}};
const name = `lock of ${process.pid}`;

assert(await withLock(cluster, {name, wait_ms: -1, max_hold_ms: 600_000, at_least_ms: 600_000}, async (lock) => {
  await assert.rejects(withLock(cluster, {name, wait_ms: -1}, assert.fail, AbortSignal.timeout(100)), {name: "TimeoutError"});
  return lock.held();
}));
await assert.rejects(withLock(cluster, {name}, assert.fail), {code: "busy"});
