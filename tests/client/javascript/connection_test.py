"""The TLS options of the npm package, and the LOCKD_ variables. The conformance suite replaces the files of a holder."""
import os
import subprocess
import unittest
from pathlib import Path

from http_api import SecureCluster
from nodes import TIMEOUT

PROJECT = Path(__file__).resolve().parents[3] / "build/js/project"


class Connection(unittest.TestCase):
    cluster: SecureCluster

    @classmethod
    def setUpClass(cls) -> None:
        owner = unittest.TestCase()
        cls.addClassCleanup(owner.doCleanups)
        cls.cluster = SecureCluster(owner, 1)
        cls.cluster.set_policy()

    def run_program(self, program: str, **variables: str) -> None:
        """The policy lets billing-1 and billing-cron lock, but not shop or an anonymous caller."""
        head = f"""
            import assert from "node:assert/strict"; import fs from "node:fs"; import {{Client}} from "lockd-client";
            import {{once}} from "node:events"; import {{setTimeout as sleep}} from "node:timers/promises";
            process.chdir("{self.cluster.folder}");
            const endpoints = "https://{self.cluster.apis[0]}", caFile = "authority.crt", log = [];
            const billing = {{certFile: "billing-1.crt", keyFile: "billing-1.key"}}, denied = {{code: "denied"}};
            const create = (options) => new Client({{ttlMs: 60_000, timeoutMs: 30_000, log: (line) => log.push(line), ...options}});
            const use = (client) => client.withLock("billing/1", () => {{}}), lock = (options) => use(create(options));"""
        done = subprocess.run(["node", "--input-type=module", "-e", head + program], cwd=PROJECT, text=True, timeout=TIMEOUT,
                              capture_output=True, env=os.environ | variables)
        self.assertEqual((done.returncode, done.stderr), (0, ""), done.stderr)

    def variables(self, who: str) -> dict[str, str]:
        return self.cluster.identity(who) | {"LOCKD_ENDPOINTS": f"https://{self.cluster.apis[0]}"}

    def test_files_and_contents_identify_the_client(self) -> None:
        self.run_program("""
            const [ca, cert, key, accessToken] = [caFile, ...Object.values(billing), "billing-cron.token"]
              .map((file) => fs.readFileSync(file, "utf8"));
            fs.writeFileSync("both.pem", cert + key);
            fs.writeFileSync("one-line.crt", ca.replaceAll("\\n", " "));
            for (const options of [{caFile, ...billing}, {caFile, certFile: "both.pem"}, {caFile, tokenFile: "billing-cron.token"},
                                   {caFile, accessToken}, {caFile: "one-line.crt", accessToken}, {tls: {ca, cert, key}}]) {
              await lock({endpoints, ...options});
            }
            await assert.rejects(lock({endpoints, caFile}), {code: "unauthenticated"});""")

    def test_a_password_in_an_endpoint_reaches_a_proxy_and_no_message(self) -> None:
        self.run_program("""
            import https from "node:https"; import {inspect} from "node:util"; import {Agent} from "undici";
            const [ca, cert, key] = [caFile, "node.crt", "node.key"].map((file) => fs.readFileSync(file));
            const proxy = https.createServer({cert, key}, ({headers}, response) =>
              response.writeHead(400, {connection: "close"}).end(JSON.stringify({message: headers.authorization ?? "none"})));
            await once(proxy.listen(0, "127.0.0.1"), "listening");
            const url = `https://shop:sesame%2F@127.0.0.1:${proxy.address().port}`, dispatcher = new Agent({connect: {ca}});
            await assert.rejects(lock({endpoints: url, caFile}), {message: `Basic ${btoa("shop:sesame/")}`});
            await assert.rejects(lock({endpoints: url, caFile, accessToken: "x"}), {message: "Bearer x"});
            await assert.rejects(lock({endpoints: url, dispatcher}), {message: "none"});
            proxy.close();
            const wrong = [["https", "http"], ["https://", ""], ["%2F", "/"], ["%2F", ",x"], ["%2F", "%"], ["127", "["]];
            for (const endpoints of [url, ...wrong.map((change) => url.replace(...change))]) {
              for (const options of [{}, {caFile}, {dispatcher, accessToken: "x"}]) {
                await assert.rejects(async () => create({endpoints, timeoutMs: 100, ...options}).leader("a"),
                  (error) => !inspect([error, log], {depth: null}).includes("sesame"));
              }
            }""")

    def test_the_variables_identify_the_client(self) -> None:
        for who in ("billing-1", "billing-cron"):
            self.run_program("await use(new Client());", **self.variables(who))

    def test_options_take_precedence(self) -> None:
        self.run_program("""
            await assert.rejects(lock({}), denied);
            await lock(billing);
            Object.assign(process.env, {LOCKD_AUTHORITY: "missing", LOCKD_TOKEN_FILE: "missing"});
            await lock({caFile, tokenFile: "billing-cron.token"});
            await lock({tls: {ca: fs.readFileSync(caFile)}, accessToken: fs.readFileSync("billing-cron.token", "utf8")});""",
                         **self.variables("shop"))

    def test_a_client_with_endpoints_ignores_the_variables(self) -> None:
        self.run_program("await assert.rejects(lock({endpoints}), {code: 'unauthenticated'});", **self.variables("billing-1"),
                         NODE_EXTRA_CA_CERTS=str(self.cluster.folder / "authority.crt"))

    def test_an_address_with_the_default_port_stands_for_the_usual_api_port(self) -> None:
        self.run_program("""
            const urls = new Set();
            (await import("node:dns")).default.lookup = () => {};
            const fetch = async (url) => urls.add(new URL(url).origin) && new Response("{}", {status: 400});
            process.env.LOCKD_ENDPOINTS = "a.test, b.test:7420,, [::1], https://c.test:7420/";
            await assert.rejects(create({accessToken: "x", fetch}).leader("a"));
            await assert.rejects(create({fetch}).leader("a"));
            assert.deepEqual([...urls], ["https://a.test:7423", "https://b.test:7423", "https://[::1]:7423", "https://c.test:7420",
                                         "http://a.test:7423", "http://b.test:7423", "http://[::1]:7423"]);
            for (const text of ["", " , ", "a.test:7430"]) {
              process.env.LOCKD_ENDPOINTS = text;
              assert.throws(() => new Client(), {code: "invalid", message: /LOCKD_ENDPOINTS must be URLs/});
            }""")

    def test_wrong_settings_are_refused_at_once(self) -> None:
        self.run_program("""
            fs.writeFileSync("empty", "");
            for (const [options, message] of [
              [{caFile: "missing"}, /missing/], [{caFile: "empty"}, /PEM/], [{certFile: "empty"}, /PEM/],
              [{tokenFile: "empty"}, /16 to 256/], [{...billing, keyFile: "shop.key"}, /mismatch/],
              [{keyFile: "shop.key"}, /certFile/], [{caFile, tls: {}}, /only one/], [{caFile, dispatcher: {}}, /only one/],
              [{caFile, fetch}, /only one/], [{fetch: true}, /function/], [{accessToken: "\\u20ac"}, /one line/],
              [{tokenFile: "a", accessToken: "b"}, /only one/], [{tls: true}, /object/], [{tls: {cert: "x"}}, /option tls/],
              [{...billing, keyFile: fs.readFileSync("shop.key", "utf8")}, /^keyFile must be a path[^-]*$/],
              [{caFile, endpoints: [endpoints, "http://a.test"]}, /https/], [{tokenFile: "a", endpoints: "http://a.test"}, /https/],
            ]) assert.throws(() => create({endpoints, ...options}), {code: "invalid", message});""")

    def test_an_access_token_is_not_quoted_and_not_sent_unencrypted(self) -> None:
        self.run_program("""
            assert.throws(() => create({endpoints, accessToken: "secret\\nsecret"}), ({stack}) => !stack.includes("secret"));
            create({endpoints, accessToken: "secret"});
            assert.throws(() => create({endpoints: [endpoints, "http://a.test"], accessToken: "secret"}),
              {code: "invalid", message: /https.*not http:..a.test$/});""")

    def test_the_message_of_an_outage_names_a_tls_error(self) -> None:
        self.run_program("""
            for (const options of [{}, billing]) {
              await assert.rejects(create({endpoints, ...options, timeoutMs: 3000}).leader("a"), {message: /certificate/});
            }""")

    def test_a_new_file_is_used_unless_it_is_broken_or_refused(self) -> None:
        self.run_program("""
            const copy = (who) => fs.readFileSync(`${who}.crt`, "utf8") + fs.readFileSync(`${who}.key`, "utf8");
            const replace = (text) => (fs.writeFileSync("own.pem", text), sleep(1100));
            await replace(copy("shop"));
            const client = create({endpoints, caFile, certFile: "own.pem"});
            await assert.rejects(use(client), denied);
            for (const text of [copy("billing-1"), "", copy("shop")]) {
              await replace(text);
              await use(client);
            }
            assert.match(log.join("|"), /^[^|]*cannot load[^|]*own.pem[^|]*\\|[^|]*denied[^|]*$/);""")

    def test_requests_share_a_connection(self) -> None:
        self.run_program("""
            const sockets = new Set(), client = create({endpoints, caFile, ...billing});
            (await import("node:diagnostics_channel")).subscribe("http.client.response.finish", ({request}) => sockets.add(request.socket));
            for (let round = 0; round < 5; round++) await use(client);
            assert(sockets.size > 0 && sockets.size < 5, `${sockets.size} connections`);""")

    def test_a_name_whose_first_address_is_frozen_still_leads_to_a_node(self) -> None:
        self.run_program("""
            import dns from "node:dns"; import net from "node:net";
            const {port} = new URL(endpoints), addresses = ["127.0.0.2", "127.0.0.1"].map((address) => ({address, family: 4}));
            await once(net.createServer((socket) => socket.unref()).listen(port, "127.0.0.2").unref(), "listening");
            dns.lookup = (host, options, done) => setImmediate(done, null, addresses);
            await create({endpoints: `https://localhost:${port}`, caFile, ...billing}).leader("billing/1");""")


unittest.main()
