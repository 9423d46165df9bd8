"""Both HTTP ports behave as RFC 9110 and RFC 9112 lead clients and proxies to expect."""
import gzip
import json
import unittest

from http_api import ApiTest, Caller, Cluster, SecureCluster


class Standards(ApiTest):
    def setUp(self):
        self.cluster = Cluster(self, 1)
        self.node, self.site = self.caller(self.cluster, 0), Caller(self, self.cluster.sites[0])

    def test_null_means_absent(self):
        claim = dict.fromkeys(["mode", "permits", "of"])
        nulls = claim | dict.fromkeys(["name", "locks", "ttl_ms", "wait_ms", "lock_delay_ms", "owner", "value", "secret"])
        for body in ({"name": "a"}, {"locks": [claim | {"name": "b"}]}):
            self.assertEqual(self.node.hold(**nulls | body)["ttl_ms"], 10_000)
        self.expect(self.node.acquire(**nulls), "400 invalid", "name is missing")
        self.expect(self.node.acquire(name="c", typo=None), "400 invalid", "typo")

    def test_head_is_get_without_the_body(self):
        connection = self.node.connect()
        for path in ("/v1/locks", "/v1/locks/a", "/v1/openapi.json", "/health", "/nothing", "/v1/watch"):
            head, get = connection.send(self.node.encode("HEAD", path)).response(has_body=False), self.node.get(path)
            self.assertEqual((head.status, head.headers.keys()), (get.status, get.headers.keys()), path)
        self.assertTrue(connection.awaits_close())

    def test_codings_are_refused_by_name(self):
        response = self.node.call("POST", "/v1/leases", gzip.compress(b'{"name":"a"}'), {"Content-Encoding": "GZip"})
        self.expect(response, "415 unsupported_media_type", "Content-Encoding")
        self.assertEqual(response.headers["Accept-Encoding"], "identity")
        for harmless in ("identity", "utf-8"):
            self.expect(self.node.call("POST", "/v1/leases", {"name": harmless}, {"Content-Encoding": harmless}), "201")
        for port in (self.node, self.site):
            for coding, status in (("gzip", 400), ("gzip, chunked", 501)):
                self.assertEqual(port.call("GET", "/health", headers={"Transfer-Encoding": coding}).status, status)

    def test_http_1_0_has_no_chunks(self):
        for port in (self.node, self.site):
            connection = port.connect()
            connection.send(b"GET /health HTTP/1.0\r\nConnection: keep-alive\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n")
            self.assertEqual(connection.response().headers["Connection"], "close")
            self.assertTrue(connection.awaits_close())
        with self.node.connect().send(b"GET /v1/watch HTTP/1.0\r\n\r\n").socket.makefile("rb") as stream:
            self.assertNotIn(b"chunked", b"".join(iter(stream.readline, b"\r\n")))
            self.assertRegex(stream.readline(), b"^id: ")

    def test_targets_may_contain_what_curl_sends_unencoded(self):
        for name in ('a"<>[]{}|^`#', "Å€", "a:b@c;d,e=f", "/a//../b", "\\x00"):
            token = self.node.hold(name=name)["token"]
            for port, path in ((self.node, "/v1/locks/"), (self.site, "/explain/")):
                for target in (path + name, f"{path}?&name={name}&", f"HTTP://[::1]:80{path}{name}",
                               f"http://{port.address}{path}{name}"):
                    self.assertEqual(port.get(target).json["token"], token, target)
        for target, status in (("/health?%", 200), ("/explain/a?%", 200), ("http://localhost", 200), ("http:///health", 200),
                               ("//localhost/health", 404), ("/%68ealth", 404), ("http://127.0.0.1.example/", 421), ("*", 404)):
            self.assertEqual(self.site.get(target).status, status, target)

    def test_json_is_ascii(self):
        self.node.hold(name="Å\u2028😀")
        for response in (self.node.get("/v1/locks"), self.node.get("/v1/locks/Å\u2028😀"), self.site.get("/locks")):
            self.assertIn(json.dumps("Å\u2028😀"), response.text)

    def test_the_next_page_is_found_below_a_path_prefix(self):
        for group in range(9):
            self.node.hold(locks=[{"name": f"{group}/{number}"} for number in range(128)])
        for port, path in ((self.node, "/v1/locks"), (self.site, "/locks")):
            for sent, prefix in ((None, ""), ("/", ""), ("/a/b%20c/", "/a/b%20c"), ("//a>", "/a%3E")):
                first = port.call("GET", path, headers={"X-Forwarded-Prefix": sent})
                link = first.headers["Link"][1:].partition(">")[0]
                self.assertTrue(link.startswith(f"{prefix}{path}?"), link)
                self.assertEqual(len(first.json + port.get(link.removeprefix(prefix)).json), 9 * 128, link)

    def test_a_position_is_an_event_only_on_request(self):
        for query, event in (("", None), ("positions=false", None), ("positions=true&name=a", "position"),
                             ("prefix=a&positions=true", "position")):
            watch = self.node.start("GET", f"/v1/watch?{query}", headers={"Accept": "text/event-stream"})
            self.assertEqual(watch.response().status, 200, query)
            block = watch.block()
            self.assertEqual((block.get("event"), "data" in block), (event, event is not None), query)
        self.expect(self.node.get("/v1/watch?positions=yes"), "400 invalid", "positions")


class Health(ApiTest):
    def test_a_probe_needs_no_credentials_and_gains_none(self):
        cluster = SecureCluster(self, 3)
        cluster.set_policy("")
        probe = self.caller(cluster, 0)
        connection = probe.start("GET", "/health", headers={"Host": "balancer.example"})
        self.assertIs(connection.response().json["serving"], True)
        self.expect(connection.send(probe.encode("GET", "/v1/locks")).response(), "400 tls_required")
        cluster.kill(1)
        cluster.kill(2)
        self.expect_soon(lambda: probe.get("/health").status, 503)
        self.assertEqual(probe.get("/health/live").status, 200)


unittest.main()
