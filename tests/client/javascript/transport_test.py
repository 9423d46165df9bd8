"""The connections of the npm package, and budgets for what a lock costs in it."""
import socket
import subprocess
import unittest
from pathlib import Path

from http_api import Cluster, SecureCluster
from nodes import TIMEOUT

PROJECT = Path(__file__).resolve().parents[3] / "build/js/project"
HEAD = """
    import assert from "node:assert/strict"; import {subscribe} from "node:diagnostics_channel"; import {once} from "node:events";
    import http from "node:http"; import {setImmediate} from "node:timers/promises"; import {Client} from "lockd-client";
    const sockets = [], statuses = [];
    subscribe("net.client.socket", ({socket}) => sockets.push(socket));
    subscribe("http.client.response.finish", ({response}) => statuses.push(response.statusCode));
    async function serve(handle) {
      const server = http.createServer({keepAliveTimeout: 0}, handle).on("connection", (socket) => socket.unref());
      await once(server.listen(0, "127.0.0.1").unref(), "listening");
      return `http://127.0.0.1:${server.address().port}`;
    }"""


class Transport(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        owner = unittest.TestCase()
        cls.addClassCleanup(owner.doCleanups)
        cls.plain, cls.secure = Cluster(owner, 1), SecureCluster(owner, 1)

    def run_program(self, program: str) -> None:
        head = f"""{HEAD}
            const url = "http://{self.plain.apis[0]}", secureUrl = "https://{self.secure.apis[0]}", name = "{self.id()}";
            const create = (options) => new Client({{endpoints: url, timeoutMs: 60_000, ...options}});"""
        done = subprocess.run(["env", f"NODE_EXTRA_CA_CERTS={self.secure.folder}/authority.crt", "node", "--input-type=module", "-e",
                               head + program], cwd=PROJECT, text=True, timeout=TIMEOUT, capture_output=True)
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stderr)

    def silent_address(self, drops_connects: bool) -> str:
        """The kernel completes the connects to a listener until its backlog is full, and then ignores them."""
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0 if drops_connects else 16))
        if drops_connects:
            self.enterContext(socket.create_connection(listener.getsockname()))
        return "%s:%d" % listener.getsockname()

    def test_a_dead_endpoint_does_not_keep_a_script_alive(self) -> None:
        for drops_connects in (True, False):
            for scheme, live in (("http", "url"), ("https", "secureUrl")):
                with self.subTest(drops_connects=drops_connects, scheme=scheme):
                    self.run_program(f"""
                        await create({{endpoints: ["{scheme}://{self.silent_address(drops_connects)}", {live}]}}).withLock(name, () => {{}});
                        for (let cycle = 0; cycle < 3; cycle++) await setImmediate();
                        assert.deepEqual(process.getActiveResourcesInfo().filter((kind) => /TCP|Connect|Timeout/.test(kind)), []);""")

    def test_the_package_does_not_touch_fetch_or_its_classes(self) -> None:
        self.run_program("""
            for (const key of ["fetch", "Headers", "Response"]) Object.defineProperty(globalThis, key, {get: () => assert.fail(key)});
            for (const endpoints of [url, secureUrl]) await create({endpoints}).withLock(name, () => {});""")

    def test_a_fetch_gets_all_requests_with_the_access_token(self) -> None:
        self.run_program("""
            const seen = [];
            const fetch = async (url, {headers}) => (seen.push(headers.get("Authorization")), new Response('{"holders": []}'));
            await create({endpoints: secureUrl, accessToken: "x", fetch}).leader(name);
            assert.deepEqual([seen, sockets], [["Bearer x"], []]);""")

    def test_a_cycle_stays_within_its_budgets(self) -> None:
        """The clocks almost stand still, so that the counts do not depend on the speed of the machine."""
        self.run_program("""
            import os from "node:os";
            const endpoints = Array(3).fill(url.replace("127.0.0.1", "localhost")), client = create({endpoints}), now = Date.now() + 60_000;
            await client.withLock(name, () => {});
            const counts = {uptimes: 0, controllers: 0};
            Date.now = () => now;
            let steady = 1e6;
            Object.defineProperty(performance, "now", {value: () => (steady += 1e-6)});
            await client.withLock(name, () => {});
            const {uptime} = os;
            os.uptime = () => (counts.uptimes++, uptime());
            globalThis.AbortController = class extends AbortController {
              constructor() { super(); counts.controllers++; }
            };
            sockets.length = statuses.length = 0;
            await client.withLock(name, () => {});
            assert.deepEqual([statuses, sockets], [[201, 200], []]);
            assert(counts.uptimes <= 3 && counts.controllers <= 3, JSON.stringify(counts));""")

    def test_frozen_clocks_do_not_start_a_lease_in_the_past(self) -> None:
        self.run_program("""
            import os from "node:os";
            const now = Date.now() + 60_000, {uptime} = os, client = create({});
            Date.now = () => now;
            Object.defineProperty(performance, "now", {value: () => 1e6});
            await client.withLock(name, () => {});
            os.uptime = () => uptime() + 3600;
            statuses.length = 0;
            await client.withLock(name, (lock) => assert(lock.held()));
            assert.deepEqual(statuses, [201, 200]);""")

    def test_clients_without_tls_settings_share_a_connection(self) -> None:
        self.run_program("""
            for (let count = 0; count < 10; count++) await create().withLock(name, () => {});
            assert(sockets.length < 5, `${sockets.length} connections`); // A pause of the machine can add one.""")

    def test_a_second_burst_of_requests_needs_no_new_connections(self) -> None:
        self.run_program("""
            const count = 300, replies = [];
            const client = create({endpoints: await serve((request, response) => {
              if (replies.push(response) === count) for (const each of replies.splice(0)) each.end('{"holders": []}');
            })});
            const timer = setTimeout; // Without timeouts, a slow machine causes no further attempts.
            (await import("node:timers")).default.setTimeout = (callback) => timer(callback, 60_000);
            for (let burst = 0; burst < 2; burst++) {
              await Promise.all(Array.from({length: count}, () => client.leader(name)));
              await setImmediate();
            }
            assert.equal(sockets.length, count);""")

    def test_an_idle_holder_wakes_only_to_renew(self) -> None:
        self.run_program("""
            import {createHook} from "node:async_hooks";
            const lock = await create({ttlMs: 8000}).lock(name), timers = new Set();
            let wakeUps = 0;
            createHook({init: (id, type) => type === "Timeout" && timers.add(id), before: (id) => (wakeUps += timers.has(id))}).enable();
            statuses.length = 0;
            await new Promise((resolve) => subscribe("http.client.response.finish", () => statuses.length === 3 && resolve()));
            assert(wakeUps <= 10, `${wakeUps} timers have fired during three renewals`);
            await lock.release();""")

    def test_the_signal_of_a_lock_is_aborted_even_if_it_is_first_read_after_the_end(self) -> None:
        self.run_program("""
            const lock = await create().withLock(name, (lock) => lock), {signal} = {...lock};
            assert.deepEqual([signal.aborted, signal.reason.code, signal.reason.cause], [true, "lost", "it was released"]);
            assert.equal(lock.signal, signal);""")

    def test_a_request_is_repeated_if_its_connection_breaks(self) -> None:
        """The server closes a reused connection without a reply, as if its idle timeout had just passed, and then cuts a reply short."""
        self.run_program("""
            const whole = (response) => response.end('{"holders": [], "status": "\u00e9"}');
            const script = [whole, ({socket}) => socket.destroy(), (response) => response.write("{", () => response.destroy()), whole];
            const client = create({endpoints: await serve((request, response) => script.shift()(response))});
            for (const _ of [1, 2]) assert.equal((await client.get(name)).status, "\u00e9");
            assert.deepEqual(script, []);""")

    def test_the_client_closes_an_idle_connection_first(self) -> None:
        self.run_program("""
            await create({endpoints: await serve((request, response) => response.end('{"holders": []}'))}).get(name);
            await setImmediate();
            await once(sockets[0].ref(), "close");""")

    def test_a_request_asks_for_no_compression_and_a_redirect_is_reported(self) -> None:
        self.run_program("""
            const seen = new Set(), endpoints = await serve(({headers}, response) => {
              seen.add(`${headers["accept-encoding"]} ${headers["user-agent"]}`);
              response.writeHead(308, {Location: url}).end();
            });
            await assert.rejects(create({endpoints, timeoutMs: 3000}).get(name), {code: "unavailable", message: /status 308/});
            assert.deepEqual([...seen], ["identity node"]);""")

    def test_an_unlimited_wait_at_a_silent_endpoint_closes_its_old_connections(self) -> None:
        """Each pause is short, but moves the uptime by a minute."""
        self.run_program(f"""
            import os from "node:os"; import timers from "node:timers";
            let minutes = 0;
            os.uptime = () => 60 * minutes;
            timers.setTimeout = (run) => setTimeout(() => run(minutes++), 5);
            create({{endpoints: "http://{self.silent_address(False)}", log() {{}}}}).lock(name);
            while (sockets.length < 15) await setImmediate();
            assert(sockets.filter((socket) => !socket.destroyed).length < 10);
            process.exit();""")


unittest.main()
