// A program that uses what release 62db2b3 added to the npm package. The LOCKD_ variables name a node with TLS.
const assert = require("node:assert/strict");
const {readFileSync} = require("node:fs");
const {Client} = require("lockd-client");

async function main() {
  assert.equal(require("lockd-client/package.json").name, "lockd-client");
  assert.equal((await import("lockd-client")).Client, Client);
  const {LOCKD_ENDPOINTS: endpoints, LOCKD_AUTHORITY: caFile, LOCKD_CERTIFICATE: certFile, LOCKD_KEY: keyFile} = process.env;
  const tls = {ca: readFileSync(caFile), cert: readFileSync(certFile), key: readFileSync(keyFile)};
  for (const options of [{}, {endpoints, caFile, certFile, keyFile}, {endpoints, tls}, {endpoints, caFile, tokenFile: "token"}]) {
    assert(await new Client({...options, ttlMs: 60_000, timeoutMs: 30_000}).withLock("a", (lock) => lock.held()));
  }
}

main();
