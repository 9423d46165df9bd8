"""The HTTP API with Python's requests, npm's eventsource, and a client generated from the OpenAPI document."""
import json
import subprocess
import tempfile
import unittest
from pathlib import Path

import requests
from http_api import LONG_MS, ApiTest, Cluster
from nodes import TIMEOUT

MODULES = Path(__file__).resolve().parents[3] / "build/js/node_modules"

# Prints a line after each change, and reconnects only when the test sends a line.
WATCHER = """
import {on} from "node:events";
import {EventSource} from "eventsource";
const lines = on(process.stdin, "data");
const source = new EventSource(process.argv[1], {fetch: async (...request) => {
  await lines.next();
  return fetch(...request);
}});
source.onopen = () => console.log("open");
source.onmessage = ({data}) => console.log(JSON.parse(data).token);
setTimeout(() => process.exit(1), 60_000);
"""

GENERATED_CALLER = """
import createClient from "openapi-fetch";
import type {paths} from "./api.js";
export async function run(baseUrl: string) {
  const client = createClient<paths>({baseUrl});
  const name = "jobs/Å 1";
  await client.POST("/v1/leases", {body: {name: "only a name"}});
  // @ts-expect-error
  const wrong = await client.POST("/v1/leases", {body: {name, ttl_ms: "1s"}});
  const {data: grant} = await client.POST("/v1/leases", {body: {locks: [{name}], ttl_ms: 120_000}});
  if (!grant) throw new Error("not granted");
  const renewed = await client.POST("/v1/leases/renew", {body: grant});
  const lock = await client.GET("/v1/locks/{name}", {params: {path: {name}}});
  const released = await client.POST("/v1/leases/release", {body: grant});
  return [wrong.error?.error, renewed.data?.ttl_ms, lock.data?.token === grant.token, released.response.status];
}
"""


class Libraries(ApiTest):
    def start(self, size):
        self.cluster = Cluster(self, size)
        self.node = self.cluster.roles()[-1]
        self.url = f"http://{self.cluster.apis[self.node]}"

    def test_requests_gets_each_event_at_once_and_whole(self):
        self.start(1)
        session = self.enterContext(requests.Session())
        session.trust_env = False
        watch = self.enterContext(session.get(f"{self.url}/v1/watch", stream=True, timeout=TIMEOUT))
        self.assertEqual(watch.headers.get("Transfer-Encoding"), "chunked")
        events = (json.loads(line[5:]) for line in watch.iter_lines(decode_unicode=True) if line.startswith("data:"))
        grant = session.post(f"{self.url}/v1/leases", json={"name": "Å\u2028", "value": None, "ttl_ms": LONG_MS}).json()
        self.assertEqual(next(events)["lock_id_text"], "Å\u2028")
        session.post(f"{self.url}/v1/leases/release", json={"lease": grant["lease"]}).raise_for_status()
        self.assertEqual(next(events)["event"], "released")
        self.cluster.stop(0)
        self.assertEqual([event["error"] for event in events], ["unavailable"])

    def test_eventsource_loses_no_event_across_a_restart(self):
        self.start(3)
        watcher = self.enterContext(subprocess.Popen(
            ["node", "--input-type=module", "--eval", WATCHER, f"{self.url}/v1/watch?positions=true"], cwd=MODULES.parent,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(watcher.kill)

        def connect():
            print(file=watcher.stdin, flush=True)
            self.assertEqual(watcher.stdout.readline(), "open\n")

        connect()
        self.cluster.kill(self.node)
        leader = self.callers(self.cluster)[0]
        missed = leader.hold(name="missed")
        self.cluster.start(self.node)
        self.cluster.leader()
        connect()
        leader.hold(name="later")
        self.assertEqual(watcher.stdout.readline().strip(), missed["token"])

    def test_a_generated_client_compiles_and_works(self):
        self.start(1)
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=MODULES.parent)))
        (folder / "api.json").write_text(self.caller(self.cluster, 0).get("/v1/openapi.json").text)
        (folder / "caller.ts").write_text(GENERATED_CALLER)
        for command in ([MODULES / ".bin/openapi-typescript", "api.json", "--output", "api.d.ts"],
                        [MODULES / ".bin/tsc", "--strict", "--skipLibCheck", "--module", "nodenext", "caller.ts"],
                        ["node", "--eval", f"import('./caller.js').then(m => m.run('{self.url}')).then(r => console.log('%j', r))"]):
            done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(json.loads(done.stdout), ["invalid", 120_000, True, 200])


unittest.main()
