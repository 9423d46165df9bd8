"""The option `dispatcher` of the npm package, with an Agent of undici.

    dispatcher_test.py PROJECT UNDICI...      a project that has installed the package, and names of undici packages
"""
import os
import subprocess
import sys
import unittest

from http_api import SecureCluster
from nodes import TIMEOUT, free_address

PROJECT, *UNDICIS = sys.argv[1:]


class Dispatcher(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        owner = unittest.TestCase()
        cls.addClassCleanup(owner.doCleanups)
        cls.cluster = SecureCluster(owner, 1, "--client-certificates=required")

    def run_program(self, program, undicis=UNDICIS):
        for undici in undicis:
            head = f"""
                import assert from "node:assert/strict"; import {{once}} from "node:events"; import {{readFileSync}} from "node:fs";
                import {{createServer}} from "node:http";
                import {{Client}} from "lockd-client"; import {{withLock}} from "./node_modules/lockd-client/lockd.mjs";
                import {{Agent}} from "{undici}";
                const [ca, cert, key] = ["AUTHORITY", "CERTIFICATE", "KEY"].map((file) => readFileSync(process.env["LOCKD_" + file]));
                const dispatcher = new Agent({{connect: {{ca, cert, key}}}}), url = "https://{self.cluster.apis[0]}";
                const name = "{undici}/{self.id()}", options = {{endpoints: url, dispatcher, ttlMs: 30_000, timeoutMs: 10_000}};
                const client = new Client(options);"""
            with self.subTest(undici):
                done = subprocess.run(["node", "--input-type=module", "-e", head + program], cwd=PROJECT, text=True, timeout=TIMEOUT,
                                      capture_output=True, env=os.environ | self.cluster.identity("shop"))
                self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_the_package_locks_reads_and_cancels(self):
        self.run_program("""
            await client.withLock(name, async () => {
              assert.equal((await client.leader(name)).value, "Å");
              assert.equal(await client.tryLock(name), null);
              await assert.rejects(client.lock(name, {waitMs: 60_000, signal: AbortSignal.timeout(200)}), {name: "TimeoutError"});
            }, {value: "Å"});
            await client.withLock(name, () => {});""")

    def test_the_fetch_of_the_same_undici_gets_it(self) -> None:
        for undici in UNDICIS:
            self.run_program(f"""await new Client({{...options, fetch: (await import("{undici}")).fetch}}).withLock(name, () => {{}});""", [undici])

    def test_the_single_file_locks(self):
        self.run_program("assert(await withLock({endpoints: [url], ttl_ms: 30_000, init: {dispatcher}}, {name}, (lock) => lock.held()));")

    def test_the_access_token_is_sent(self):
        self.run_program("""
            const echo = createServer(({headers}, response) =>
              response.writeHead(403, {Connection: "close"}).end(JSON.stringify({message: headers.authorization})));
            await once(echo.listen(0, "127.0.0.1").unref(), "listening");
            const origin = `http://127.0.0.1:${echo.address().port}`;
            const toEcho = {dispatch: assert.fail, request: (request) => dispatcher.request({...request, origin})};
            const other = new Client({...options, dispatcher: toEcho, accessToken: "x", log() {}});
            await assert.rejects(other.leader(name), {message: "Bearer x"});""")

    def test_the_variables_do_not_replace_it(self) -> None:
        self.run_program("""
            Object.assign(process.env, {LOCKD_ENDPOINTS: url, LOCKD_AUTHORITY: "missing", LOCKD_CERTIFICATE: "missing"});
            await new Client({dispatcher}).withLock(name, () => {});""")

    def test_a_refused_connection_does_not_count_as_an_attempt(self):
        self.run_program(f"""
            const lock = await client.lock(name), other = new Client({{...options, endpoints: ["https://{free_address(self)}", url]}});
            await assert.rejects(other.lock(name, {{waitMs: 0}}), {{code: "busy", attempts: 1}});
            await lock.release();""")

    def test_what_needs_fetch_works_with_an_undici_that_fetch_accepts(self):
        accepted = subprocess.check_output(["node", "-p", 'parseInt(process.versions.undici) >= 8 ? "undici8" : "undici"'], text=True).strip()
        self.run_program("""
            const proxy = createServer((request, response) => response.writeHead(308, {Location: url + request.url}).end());
            await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
            await new Client({...options, endpoints: `http://127.0.0.1:${proxy.address().port}`}).withLock(name, () => {});
            await new Client({...options, dispatcher: {dispatch: dispatcher.dispatch.bind(dispatcher)}}).withLock(name, () => {});
            proxy.closeAllConnections();""", [accepted])


unittest.main(argv=sys.argv[:1])
