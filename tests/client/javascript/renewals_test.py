"""What the renewals of the npm package need, and what they cost."""
import os
import subprocess
import unittest
from pathlib import Path

from http_api import Cluster, SecureCluster
from forwarder import Forwarder
from nodes import TIMEOUT

PROJECT = Path(__file__).resolve().parents[3] / "build/js/project"
HEAD = """
    import assert from "node:assert/strict"; import dns from "node:dns"; import {once} from "node:events"; import fs from "node:fs";
    import {setTimeout as sleep} from "node:timers/promises"; import {Client} from "lockd-client"; import {Agent} from "undici";
    const {LOCKD_AUTHORITY: caFile, LOCKD_CERTIFICATE: certFile, LOCKD_KEY: keyFile} = process.env, {lookup} = dns;
    const [ca, cert, key] = [caFile, certFile, keyFile].map((file) => fs.readFileSync(file));
    const log = (line) => assert.match(line, /still waiting/); // A busy machine can delay the first reply.
    const awaitTest = () => (console.log("held"), once(process.stdin.resume(), "end"));
    dns.lookup = (name, ...words) => lookup("localhost", {...words.at(-2), family: 4}, words.at(-1));"""


class Renewals(unittest.TestCase):
    def start(self, cluster: SecureCluster, program: str) -> "subprocess.Popen[str]":
        """Runs a program until it calls `awaitTest`. Every name stands for this host."""
        files = cluster.identity("shop")
        process = self.enterContext(subprocess.Popen(
            ["node", "--input-type=module", "-e", HEAD + program], cwd=PROJECT, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env=os.environ | files | {"NODE_EXTRA_CA_CERTS": files["LOCKD_AUTHORITY"], "UV_USE_IO_URING": "0"}))
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout and process.stdout.readline(), "held\n")
        return process

    def finish(self, process: "subprocess.Popen[str]") -> None:
        process.communicate(timeout=TIMEOUT)
        self.assertEqual(process.returncode, 0)

    def fail_over(self, fault: str) -> None:
        """After `fault`, a client of each kind must move to a name that it has never dialled."""
        plain, secure = Cluster(self, 1), SecureCluster(self, 1)
        links = [Forwarder(cluster.apis) for cluster in (plain, secure)]
        http, https = ([f"{scheme}://{link.address}", f"{scheme}://{cluster.apis[0].replace('127.0.0.1', 'localhost')}"]
                       for scheme, link, cluster in zip(("http", "https"), links, (plain, secure), strict=True))
        os.mkfifo(secure.folder / "pipe")
        with links[0], links[1]:
            process = self.start(secure, f"""
                const kinds = {{http: {{endpoints: {http}}}, https: {{}}, files: {{caFile, certFile, keyFile}},
                               dispatcher: {{dispatcher: new Agent({{connect: {{ca, cert, key}}}})}}}};
                const locks = await Promise.all(Object.entries(kinds).map(([name, options]) =>
                  new Client({{endpoints: {https}, log, ...options}}).lock(name)));
                const pipe = "{secure.folder}/pipe";
                process.on("exit", () => fs.openSync(pipe, "r+"));
                {fault}
                await awaitTest();
                await sleep(10_000);
                await Promise.all(locks.map((lock) => lock.release()));
                process.exit();""")
        self.finish(process)

    def test_a_failover_needs_none_of_the_threads_of_libuv(self) -> None:
        self.fail_over('for (let thread = 0; thread < 4; thread++) fs.open(pipe, "r", assert.fail);')

    def test_a_failover_needs_no_successful_look_up(self) -> None:
        self.fail_over('dns.lookup = (name, options, done) => setImmediate(done, Object.assign(new Error(), {code: "ENOTFOUND"}));')

    def test_a_holder_leaves_a_frozen_address_of_its_https_name(self) -> None:
        cluster = SecureCluster(self, 1)
        frozen = self.enterContext(Forwarder(cluster.apis))
        self.enterContext(Forwarder(cluster.apis, address=frozen.address.replace("127.0.0.1", "127.0.0.2")))
        process = self.start(cluster, f"""
            const all = ["127.0.0.1", "127.0.0.2"].map((address) => ({{address, family: 4}}));
            dns.lookup = (name, options, done) => setImmediate(done, null, options.all ? all : all[0].address, 4);
            await new Client({{endpoints: "https://{frozen.address.replace('127.0.0.1', 'localhost')}", log}})
              .withLock("a", () => awaitTest().then(() => sleep(11_000)));
            process.exit();""")
        frozen.cut()
        self.finish(process)

    def test_the_fetch_of_the_program_is_still_used_while_look_ups_fail(self) -> None:
        """Only that `fetch` knows the way to the node. The known address leads to another server."""
        cluster = SecureCluster(self, 1)
        self.finish(self.start(cluster, f"""
            const wrong = (await import("node:http")).createServer((request, response) => response.writeHead(404).end());
            await once(wrong.listen(0, "127.0.0.1").unref(), "listening");
            const endpoints = `http://lockd.test:${{wrong.address().port}}`;
            const fetch = (url, init) => sleep(300).then(() => globalThis.fetch(url.replace(endpoints, "https://{cluster.apis[0]}"), init));
            await new Client({{endpoints, log, fetch}}).withLock("a", () => {{
              dns.lookup = (name, options, done) => setImmediate(done, new Error());
              return Promise.all([awaitTest(), sleep(10_000)]);
            }});"""))

    def test_a_release_does_not_wait_for_the_resolver(self) -> None:
        """With so many endpoints, a release ends before its second round. The proxy makes each request need a new connection."""
        plain = Cluster(self, 1)
        self.finish(self.start(SecureCluster(self, 1), f"""
            import http from "node:http";
            const proxy = http.createServer((request, response) => request.pipe(
              http.request(`http://{plain.apis[0]}${{request.url}}`, {{method: request.method, headers: request.headers}}, (reply) =>
                reply.pipe(response.writeHead(reply.statusCode, {{...reply.headers, connection: "close"}})))));
            await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
            const endpoints = Array(3).fill(`http://localhost:${{proxy.address().port}}`);
            await new Client({{endpoints, ttlMs: 60_000, log}}).withLock("a", async () => {{
              await awaitTest();
              dns.lookup = () => {{}};
            }});
            assert.deepEqual((await (await fetch("http://{plain.apis[0]}/v1/locks/a")).json()).holders, []);"""))

    def test_a_fetch_that_waits_for_the_resolver_is_bypassed_in_the_second_attempt(self) -> None:
        plain = Cluster(self, 1)
        self.finish(self.start(SecureCluster(self, 1), f"""
            let stalled;
            const endpoints = Array(5).fill("http://{plain.apis[0].replace('127.0.0.1', 'localhost')}");
            const own = (url, init) => (stalled ? new Promise((resolve) => stalled.push(resolve)) : fetch(url, init));
            await new Client({{endpoints, fetch: own, log}}).withLock("a", async () => {{
              await awaitTest();
              dns.lookup = () => {{}};
              stalled = [];
            }});
            assert(stalled.length >= 1 && stalled.length < endpoints.length, `${{stalled.length}} attempts have stalled`);"""))

    def test_a_name_that_moves_is_followed(self) -> None:
        cluster = SecureCluster(self, 1)
        self.finish(self.start(cluster, f"""
            const client = new Client({{endpoints: "https://{cluster.apis[0].replace('127.0.0.1', 'localhost')}", caFile}});
            let count = 0;
            dns.lookup = (name, options, done) => lookup(++count < 3 ? "127.0.0.2" : "127.0.0.1", options, done);
            await client.withLock("a", awaitTest, {{waitMs: 30_000}});"""))

    def test_the_first_handshake_after_a_silence_ends_the_other_dials(self) -> None:
        """The server ignores two dials, and replies on later connections when the client has closed those."""
        cluster = SecureCluster(self, 1)
        self.finish(self.start(cluster, f"""
            import https from "node:https"; import net from "node:net";
            const closes = [], read = (kind) => fs.readFileSync(`{cluster.folder}/node.${{kind}}`);
            const node = https.createServer({{cert: read("crt"), key: read("key")}}, (request, response) =>
              Promise.all(closes).then(() => response.end('{{"holders": []}}')));
            const port = net.createServer((socket) =>
              closes.length < 2 ? closes.push(once(socket.resume(), "close")) : node.emit("connection", socket));
            await once(port.listen(0, "127.0.0.1"), "listening");
            await new Client({{endpoints: `https://127.0.0.1:${{port.address().port}}`, caFile, timeoutMs: 20_000}}).leader("a");
            await awaitTest();
            process.exit();"""))

    def test_a_quick_reply_leaves_the_connection_open(self) -> None:
        """The reply overtakes the callback of the request's last write."""
        cluster = SecureCluster(self, 1)
        link = self.enterContext(Forwarder(cluster.apis))
        self.finish(self.start(cluster, f"""
            import tls from "node:tls";
            for (const name of ["_write", "_writev"]) {{
              const write = tls.TLSSocket.prototype[name];
              tls.TLSSocket.prototype[name] = function (...words) {{
                const done = words.pop();
                write.call(this, ...words, (error) => setTimeout(done, 50, error));
              }};
            }}
            const client = new Client({{endpoints: "https://{link.address}", caFile, certFile, keyFile}});
            for (let call = 0; call < 10; call++) await client.leader("a").then(() => sleep(150));
            await awaitTest();"""))
        self.assertLess(link.accepted, 5)

    def test_a_follower_keeps_its_relay_between_renewals(self) -> None:
        cluster = SecureCluster(self, 3)
        follower = cluster.roles()[-1]
        process = self.start(cluster, f"""
            const client = new Client({{endpoints: "https://{cluster.apis[follower]}", caFile, certFile, keyFile}});
            await client.withLock("a", () => Promise.all([awaitTest(), sleep(11_000)]));""")
        before = cluster.metric(follower, "tls_handshakes_total")
        self.assertGreater(before, 0)
        self.finish(process)
        self.assertLess(cluster.metric(follower, "tls_handshakes_total") - before, 4)

    def test_ten_seconds_without_a_leader_cost_few_handshakes(self) -> None:
        cluster = SecureCluster(self, 3)
        *others, survivor = cluster.roles()
        link = self.enterContext(Forwarder([cluster.apis[survivor]]))
        process = self.start(cluster, f"""
            import timers from "node:timers"; import tls from "node:tls";
            // A pause ends only after the handshake, so that a slow machine does not look like a silent node.
            const {{connect}} = tls;
            let handshake;
            tls.connect = (...words) => {{
              const socket = connect(...words);
              handshake = once(socket, "secureConnect").catch(() => {{}});
              return socket;
            }};
            timers.setTimeout = (run, ms) => setTimeout(() => Promise.resolve(handshake).then(run), ms);
            await new Client({{endpoints: "https://{link.address}", caFile, certFile, keyFile, log() {{}}}}).lock("a");
            await awaitTest();
            await sleep(10_000);
            process.exit();""")
        for node in others:
            cluster.kill(node)
        before = link.accepted
        self.finish(process)
        self.assertIn(link.accepted - before, range(1, 7))


unittest.main()
