"""Malformed, oversized and slow HTTP requests get a clear refusal, and do not hinder other callers."""
import contextlib
import json
import time
import unittest

from http_api import ApiTest, Cluster, SharedClusterTest
from nodes import TIMEOUT

BODY_MAX = 64 * 1024
POSTS = ("/v1/leases", "/v1/leases/renew", "/v1/leases/release")


class WebPages(SharedClusterTest):
    def test_a_post_needs_the_json_content_type(self):
        grant = self.leader.hold(name=self.name)
        bodies = ({"name": self.name + "2"}, {"lease": grant["lease"]}, {"lease": grant["lease"]})
        for kind in (None, "", "text/plain", "application/x-www-form-urlencoded", "multipart/form-data",
                     "text/plain; application/json", "application/json, text/plain", "application/jsonx"):
            for path, body in zip(POSTS, bodies):
                with self.subTest(kind=kind, path=path):
                    self.expect(self.follower.call("POST", path, body, {"Content-Type": kind}),
                                "415 unsupported_media_type", "application/json")
        self.assertEqual([lock["token"] for lock in self.leader.get(f"/v1/locks?prefix={self.name}").json], [grant["token"]])
        for kind in ("application/json; charset=utf-8", "Application/JSON"):
            self.expect(self.follower.call("POST", POSTS[1], bodies[1], {"Content-Type": kind}), "200")

    def test_no_other_origin_is_allowed(self):
        headers = {"Origin": "https://page.example", "Access-Control-Request-Method": "POST"}
        for method, path, outcome in (("OPTIONS", "/v1/leases", "405 method_not_allowed"), ("GET", "/v1/locks/a", "200")):
            response = self.follower.call(method, path, headers=headers)
            self.expect(response, outcome)
            self.assertNotIn("access-control", str(response.headers).lower())

    def test_a_foreign_host_name_is_refused(self):
        self.expect(self.follower.call("POST", "/v1/leases", {"name": self.name}, {"Host": "page.example"}), "421 wrong_host")
        self.assertEqual(self.leader.holders(self.name), [])


class Bodies(SharedClusterTest):
    def test_a_wrong_member_is_named(self):
        wrong = {
            "name": ["", "x" * 1025, "€" * 342, "a\\b", 7, None, ["a"]],
            "mode": ["", "EXCLUSIVE", "read", 1],
            "ttl_ms": [0, -1, 999, 3_600_001, 1000.5, "1000", True, 2**63, 2**64 + 1000, 1e30],
            "wait_ms": [-2, 10**12 + 1, "1s", 2**64 - 1],
            "lock_delay_ms": [-1, 3_600_001],
            "owner": ["x" * 257, 7], "value": ["x" * 4097, {}], "secret": ["x" * 257, 10**20],
            "of": [0, -1, 10**9 + 1], "permits": [1], "locks": [[{"name": "a"}]], "ttl": [1000],
        }
        for key, values in wrong.items():
            for value in values:
                with self.subTest(key=key, value=str(value)[:20]):
                    self.expect(self.follower.acquire(**{"name": self.name, key: value}), "400 invalid", key)
        self.assertEqual(self.leader.holders(self.name), [])

    def test_a_wrong_ttl_is_refused_with_the_range_of_the_cluster(self):
        for ttl_ms in (0, 999, "1s"):
            self.expect(self.follower.acquire(name=self.name, ttl_ms=ttl_ms), "400 invalid", "1000..3600000")

    def test_wrong_combinations_are_refused(self):
        one = {"name": self.name}
        for body in ({}, {"locks": []}, {"locks": [one, one]}, {"locks": [self.name]}, {"locks": [{}]}, {"locks": one},
                     {"locks": [one], "mode": "shared"}, {"locks": [one | {"ttl_ms": 1000}]},
                     one | {"permits": 3, "of": 2}, one | {"permits": 0, "of": 2}, one | {"mode": "shared", "of": 2},
                     one | {"mode": "permits"}, {"locks": [{"name": f"{self.name}{n}"} for n in range(129)]},
                     {"locks": [{"name": f"{n:01024}"} for n in range(33)]}):
            with self.subTest(str(body)[:80]):
                self.expect(self.follower.acquire(**body), "400 invalid")
        self.assertEqual(self.leader.get(f"/v1/locks?prefix={self.name}").json, [])

    def test_values_at_their_limits_are_accepted(self):
        self.follower.hold(name=self.name.ljust(1024), owner="x" * 256, value="x" * 4096, secret="x" * 256, ttl_ms=3_600_000,
                           wait_ms=10**12, permits=10**9, of=10**9)
        self.follower.hold(locks=[{"name": f"{self.name}{n}".ljust(256)} for n in range(128)], value="x" * 4096, ttl_ms=1000.0)
        self.expect(self.follower.get("/v1/locks/" + "%5Cxff" * 1024), "200")

    def test_malformed_json_is_refused(self):
        for body in (b"", b"{", b"[]", b"null", b'"a"', b'{"name":"a"}x', b'{"name":"a",}', b'{"name":"a","name":"b"}',
                     b'{"name":"\xff"}', b'{"name":"\\ud800"}', b'{"name":"a"}\0x', b'{"\xff":1}', b'{"ttl_ms":1e999}',
                     b"[" * BODY_MAX, b'{"locks":' * 7000, b'{"locks":[{"name":[["a"]]}]}'):
            for path in POSTS:
                with self.subTest(body=body[:30], path=path):
                    response = self.follower.call("POST", path, body)
                    self.expect(response, "400 invalid")
                    self.assertLess(len(response.text), 1000)

    def test_the_size_of_a_body_is_limited(self):
        body = json.dumps({"name": self.name}).encode()
        for size in (BODY_MAX + 1, 8 * BODY_MAX):
            self.expect(self.follower.call("POST", "/v1/leases", body.ljust(size)), "413 too_large")
        self.expect(self.follower.call("POST", "/v1/leases", body.ljust(BODY_MAX)), "201")
        # The node does not wait for a body that it will refuse.
        for expect in (None, "100-continue"):
            self.expect(self.follower.call("POST", "/v1/leases", b"", {"Content-Length": 10**10, "Expect": expect}), "413 too_large")
        chunks = (b"1000\r\n" + b" " * 0x1000 + b"\r\n") * 17
        self.expect(self.follower.call("POST", "/v1/leases", chunks, {"Content-Length": None, "Transfer-Encoding": "chunked"}),
                    "413 too_large")


class Framing(SharedClusterTest):
    def test_the_size_of_the_head_is_limited(self):
        self.expect(self.follower.get("/v1/locks/" + "a" * 17_000), "414 too_large")
        self.expect(self.follower.call("GET", "/v1/locks/a", headers={"X": "a" * 17_000}), "431 too_large")
        self.expect(self.follower.call("GET", "/v1/locks/a", headers={f"X{n}": "a" * 20 for n in range(1000)}), "431 too_large")

    def test_a_huge_trailer_is_refused(self):
        headers = {"Content-Length": None, "Transfer-Encoding": "chunked"}
        for trailer in (b"X: " + b"a" * 65_534, b"X" * 65_534 + b": a", b"X: " + b"a" * 100_000):
            response = self.follower.call("POST", "/v1/leases", b"2\r\n{}\r\n0\r\n%s\r\n\r\n" % trailer, headers)
            self.assertIn(response.outcome, ("413 too_large", "400 invalid"))  # It depends on the version of Boost.
        self.follower.hold(name=self.name)

    def test_malformed_requests_are_refused(self):
        for path in ("/v1/locks/%", "/v1/locks/%zz", "/v1/locks/" + "a" * 1025, "/v1/locks/", "/v1/locks?prefx=a",
                     "/v1/locks?cursor=x", "/v1/watch?name=a&prefix=b"):
            with self.subTest(path[:30]):
                self.expect(self.follower.get(path), "400 invalid")
        for headers in ({"Host": None}, {"Content-Length": "-1"}, {"Content-Length": "12, 13"}, {"Transfer-Encoding": "chunked"}):
            with self.subTest(headers):
                self.expect(self.follower.call("POST", "/v1/leases", {"name": self.name}, headers), "400 invalid")
        self.expect(self.follower.connect().send(b"not HTTP\r\n\r\n").response(), "400 invalid")
        self.assertEqual(self.leader.holders(self.name), [])

    def test_handles_and_secrets_are_not_accepted_in_a_url(self):
        grant = self.leader.hold(name=self.name)
        self.expect(self.follower.call("POST", f"/v1/leases/release?lease={grant['lease']}", {}), "400 invalid")
        self.expect(self.follower.call("POST", "/v1/leases?secret=" + "x" * 16, {"name": "a"}), "400 invalid")
        self.expect(self.leader.renew(grant), "200")

    def test_one_connection_serves_pipelined_requests_in_order(self):
        acquire = self.follower.encode("POST", "/v1/leases", {"name": self.name})
        requests = [acquire, acquire, self.follower.encode("POST", "/v1/leases", {}), self.follower.encode("GET", "/v1/locks/a")]
        connection = self.follower.connect().send(b"".join(requests))
        self.assertEqual([connection.response().outcome for _ in requests], ["201", "409 busy", "400 invalid", "200"])
        connection.send(self.follower.encode("GET", "/v1/locks/a", headers={"Connection": "close"}))
        self.expect(connection.response(), "200")
        self.assertTrue(connection.awaits_close())

    def test_http_1_0_is_served(self):
        connection = self.follower.connect().send(self.follower.encode("GET", "/v1/locks/a").replace(b"HTTP/1.1", b"HTTP/1.0"))
        self.expect(connection.response(), "200")
        self.assertTrue(connection.awaits_close())

    def test_a_pipelined_request_does_not_hide_a_hang_up(self):
        self.leader.hold(name=self.name)
        waiter = self.follower.queue_up(self.name, "waiter").send(self.follower.encode("GET", "/v1/locks/a"))
        self.assertTrue(waiter.is_silent(0.3))
        waiter.hang_up()
        self.expect_soon(lambda: self.leader.queue(self.name), [])

    def test_a_chunked_body_may_follow_100_continue(self):
        headers = {"Content-Length": None, "Transfer-Encoding": "chunked", "Expect": "100-continue"}
        connection = self.follower.start("POST", "/v1/leases", b"", headers)
        self.assertEqual(connection.response().status, 100)
        for byte in json.dumps({"name": self.name}).encode():
            connection.send(b"1\r\n%c\r\n" % byte)
        self.expect(connection.send(b"0\r\n\r\n").response(), "201")


class Connections(ApiTest):
    def test_slow_senders_are_cut_off_but_waiters_and_watches_are_not(self):
        caller = self.callers(Cluster(self, 3, "--api-request-timeout=2s"))[1]
        blocker = caller.hold(name="a")
        waiter, watch = caller.queue_up("a", "waiter"), caller.watch("name=a")
        request = caller.encode("POST", "/v1/leases", b'{"name":"b"}'.ljust(5000))
        silent = caller.connect()
        stalled = [caller.connect().send(request[:size]) for size in (1, 40, len(request) - 1) * 10]
        self.expect(caller.renew(blocker), "200")

        # A steady trickle does not extend the time limit.
        trickle = caller.connect()
        with contextlib.suppress(ConnectionError):
            for at in range(int(TIMEOUT / 0.02)):
                if not trickle.send(request[at:at + 1]).is_silent(0.02):
                    break
        self.assertFalse(trickle.is_silent())
        for connection in (trickle, *stalled):
            self.expect(connection.response(), "408 timeout")
            self.assertTrue(connection.awaits_close())
        self.assertTrue(silent.awaits_close())
        self.assertEqual(caller.holders("b"), [])
        caller.release(blocker)
        self.expect(waiter.response(), "201")
        self.assertEqual([event["event"] for event in watch.events(2)], ["released", "granted"])

    def test_relays_leave_room_for_renewals_and_for_other_clients(self):
        cluster = Cluster(self, 3, "--client-connections-max=20")  # 7 relays for each follower, 6 for new work
        leader, *followers = self.callers(cluster)
        grant = leader.hold(name="a")
        for follower in followers:
            for _ in range(12):  # Idle connections give up their relays.
                connection = follower.connect()
                read = follower.encode("GET", "/v1/locks/a")
                self.expect_soon(lambda: connection.send(read).response().status, 200)
        time.sleep(2)
        for follower in followers:
            waiters = [follower.start_wait(name="a") for _ in range(10)]
            self.expect_soon(lambda: sum(not waiter.is_silent() for waiter in waiters) >= 4, True)
            self.expect(next(waiter for waiter in waiters if not waiter.is_silent()).response(), "429 limit", "relays")
            self.expect_soon(lambda: follower.renew(grant).status, 200)
        cluster.ask("lock", "b", "--", "true")

    def test_a_limit_of_the_cluster_is_reported(self):
        cluster = Cluster(self, 3)
        follower = self.callers(cluster)[1]
        cluster.ask("settings", "set", "sessions_max=1", "session_ttl_ms_min=5000")
        self.expect(follower.acquire(name="a", ttl_ms=4000), "400 invalid", "5000")
        grant = follower.hold(name="a")
        self.expect(follower.acquire(name="b"), "429 limit", "sessions_max")
        self.expect(follower.release(grant), "200")


unittest.main()
