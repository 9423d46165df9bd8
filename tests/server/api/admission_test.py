"""Waits, lists, idle connections and unfinished requests leave room for renewals, releases and health checks."""
import re
import resource
import time
import unittest

from http_api import ApiTest, Caller, Cluster

MIB = 1 << 20
BUDGET = 64 * MIB
# The nodes inherit this limit. It gives them about 120 spare connections.
resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))


class Admission(ApiTest):
    def start(self, *flags):
        self.cluster = Cluster(self, 1, "--api-request-timeout=10m", "--client-connections-max=50", *flags)
        self.node = self.caller(self.cluster, 0)
        self.grant = self.node.hold(name="a")

    def metric(self, name):
        found = re.search(rf"^lockd_api_{re.escape(name)} (\d+)$", self.cluster.get(0, "/metrics")[1], re.M)
        return int(found[1]) if found else 0

    def responses(self, route, status):
        return self.metric(f'requests_total{{route="{route}",status="{status}"}}')

    def expect_holders_pass(self):
        self.expect(self.node.renew(self.grant), "200")
        self.expect(self.node.get("/health"), "200")
        self.expect(self.node.release(self.grant), "200")

    def expect_evictions(self):
        self.expect_soon(lambda: self.metric("evictions_total") > 0, True)
        self.assertLessEqual(self.metric("buffer_bytes"), BUDGET)

    def hold_long_names(self):
        for first in range(0, 480, 32):
            self.node.hold(locks=[{"name": f"{number:01024}"} for number in range(first, first + 32)])

    def test_waits_and_watches_are_limited_but_never_evicted_for_a_connection(self):
        self.start("--api-connections-max=4")
        waiters = [self.node.start_wait(name="a", mode="shared") for _ in range(3)]
        self.expect_soon(lambda: self.cluster.waiters("a"), 3)
        watch = self.node.watch("name=a")
        for response in (self.node.acquire(name="b"), self.node.get("/v1/locks"), self.node.get("/v1/watch")):
            self.expect(response, "503 unavailable", "connections")
        request = self.node.encode("POST", "/v1/leases/renew", {"lease": "x"})
        stalled = [self.node.connect().send(request[:size]) for size in (0, 20, -1) * 100]
        self.assertTrue(stalled[0].awaits_close())
        self.expect_holders_pass()
        for waiter in waiters:
            self.expect(waiter.response(), "201")
        self.assertEqual(watch.events(1)[0]["event"], "released")
        self.node.hold(name="b")

    def test_unfinished_bodies_stay_within_the_budget(self):
        self.start()
        request = self.node.encode("POST", "/v1/leases", b'{"name":"b"}'.ljust(65536))
        stalled = [self.node.connect().send(request[:1000]) for _ in range(1200)]
        self.expect_evictions()
        self.expect(stalled[0].response(), "429 limit", "buffers")
        self.expect_holders_pass()
        self.expect(stalled[-1].send(request[1000:]).response(), "201")
        for connection in stalled:
            connection.hang_up()
        self.expect_soon(lambda: (self.metric("buffer_bytes"), self.metric("connections")), (0, 0))

    def test_many_short_headers_count_with_their_overhead(self):
        self.start()
        for _ in range(200):
            self.node.connect().send(b"GET /v1/locks HTTP/1.1\r\n" + b"a:\r\n" * 3900 + b"Content-Length: 1\r\n\r\n")
        self.expect_evictions()
        self.expect_holders_pass()

    def test_large_waits_leave_buffers_for_large_renewals(self):
        self.start()
        for _ in range(420):
            self.node.start("POST", "/v1/leases", b'{"name":"a","wait_ms":-1,"ttl_ms":120000}'.ljust(65536))
        self.expect_soon(lambda: self.responses("acquire", 429) + self.cluster.waiters("a"), 420)
        self.assertIn(self.cluster.waiters("a"), range(350, 400))
        self.expect(self.node.call("POST", "/v1/leases/renew", {"lease": self.grant["lease"]}, {"X": "x" * 15_000}), "200")
        self.node.hold(name="small")

    def test_lists_queue_and_unread_ones_stay_within_the_budget(self):
        self.start()
        for connection in [self.node.start("GET", "/v1/locks") for _ in range(100)]:
            self.expect(connection.response(), "200")
        self.hold_long_names()
        for _ in range(80):
            self.node.start("GET", "/v1/locks")
        self.expect_holders_pass()
        for pages in (16, 32):  # With a sanitizer, writing all pages can take longer than one wait.
            self.expect_soon(lambda: self.responses("list", 200) >= 100 + pages, True)
        self.expect_evictions()

    def test_a_page_is_limited_in_bytes_on_both_ports(self):
        self.start()
        self.hold_long_names()
        self.node.hold(locks=[{"name": f"{number:x>1024}"} for number in range(32)])
        for page in (self.node.get("/v1/locks"), Caller(self, self.cluster.sites[0]).get("/locks")):
            self.assertIn("Link", page.headers)
            self.assertLess(len(page.text), 1.2 * MIB)

    def test_idle_connections_do_not_block_probes_of_the_monitoring_port(self):
        self.start()
        site = Caller(self, self.cluster.sites[0])
        for _ in range(200):
            site.connect()
        self.assertEqual([site.get(path).status for path in ("/health", "/metrics")], [200, 200])

    def test_all_refusals_are_counted_and_few_are_logged(self):
        self.start()
        started = time.monotonic()
        for number in range(50):
            self.node.get(f"/unknown/{number}")
        self.node.acquire(name="a")
        self.node.acquire()
        self.assertEqual([self.responses("acquire", status) for status in (201, 409, 400)], [1, 1, 1])
        self.assertEqual(self.responses("other", 404), 50)
        self.expect_soon(lambda: "(route acquire) with status 400" in self.cluster.log(0), True)
        self.assertIn(self.cluster.log(0).count("status 404"), range(1, 2 + int(time.monotonic() - started) // 10))
        self.assertNotIn("status 409", self.cluster.log(0))


unittest.main()
