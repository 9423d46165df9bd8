// A program written against lockd.mjs of release 60d6f0d.
//
//   node client.mjs PATH_OF_LOCKD_MJS URL
import assert from "node:assert/strict";
import {execFileSync} from "node:child_process";
import process from "node:process";
import {setTimeout as sleep} from "node:timers/promises";
import {pathToFileURL} from "node:url";

const [file, url] = process.argv.slice(2);
const {withLock} = await import(pathToFileURL(file).href);
const cluster = {endpoints: [url], ttl_ms: 60_000, init: {headers: {"User-Agent": "shop"}}};
const read = async (name) => (await fetch(`${url}/v1/locks/${name}`)).json();
const never = () => assert.fail("the work ran without its lock");

async function awaitWaiters(name, count) {
  while ((await read(name)).waiters !== count) await sleep(10);
}

let next;
const first = await withLock(cluster, {name: "a", owner: "shop", value: "here"}, async (lock) => {
  const [holder] = (await read("a")).holders;
  assert.deepEqual([holder.token, holder.owner_id, holder.value], [lock.token, "shop", "here"]);
  await assert.rejects(withLock(cluster, {name: "a"}, never), {code: "busy"});

  const cancel = new AbortController();
  const cancelled = withLock(cluster, {name: "a", wait_ms: 30_000}, never, cancel.signal);
  await awaitWaiters("a", 1);
  cancel.abort();
  await assert.rejects(cancelled, {name: "AbortError"});
  await awaitWaiters("a", 0);

  next = withLock(cluster, {name: "a", wait_ms: -1}, ({token}) => token);
  await awaitWaiters("a", 1);
  assert(lock.held() && !lock.signal.aborted);
  return lock;
});
assert(!first.held() && first.signal.aborted);
assert(BigInt(await next) > BigInt(first.token));

// Names are sent as they are, so the node decodes the escape.
await withLock(cluster, {locks: [{name: "\\x62", mode: "shared"}, {name: "pool", of: 3}]}, async () => {
  assert.deepEqual([(await read("b")).mode, (await read("pool")).mode], ["shared", "permits"]);
});
assert.equal((await read("b")).status, "free");

const revoke = () => execFileSync("lockctl", ["unlock", "lost", "--now", "--timeout", "30s"]);
await assert.rejects(withLock(cluster, {name: "lost"}, revoke), {code: "lost"});
await assert.rejects(withLock(cluster, {name: ""}, never), {code: "invalid"});
