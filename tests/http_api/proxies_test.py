"""The shipped configurations of nginx and HAProxy, in what the conformance scenarios do not cover."""
import ssl
import unittest

from api import ApiTest, Caller, SecureCluster
from http_proxies import HttpProxy
from nodes import eventually


class Nginx(ApiTest):
    kind = "nginx"

    def start(self, size=1, **more):
        self.cluster = SecureCluster(self, size)
        self.cluster.set_policy()
        proxy = HttpProxy(self, self.kind, self.cluster.apis, self.cluster.identity("anonymous"), **more)
        self.direct = self.caller(self.cluster, 0, "admin")
        self.proxied = Caller(self, proxy.address, ssl.create_default_context(cafile=proxy.authority), self.cluster.token())
        self.expect_soon(lambda: self.proxied.get("/health").status, 200)

    def test_a_hang_up_withdraws_the_wait(self):
        self.start()
        self.direct.hold(name="billing/1")
        self.proxied.queue_up("billing/1", "waiter").hang_up()
        self.expect_soon(lambda: self.direct.queue("billing/1"), [])

    def test_events_are_not_buffered(self):
        self.start()
        watch = self.proxied.watch("prefix=billing/")
        self.direct.hold(name="billing/1")
        self.assertEqual(watch.events(1)[0]["lock_id"], "billing/1")

    def test_holders_pass_when_waiters_fill_the_proxy(self):
        self.start(requests_max=3)
        grant = self.proxied.hold(name="billing/1")
        for _ in range(3):
            self.proxied.start_wait(name="billing/1")
        self.expect_soon(lambda: len(self.direct.queue("billing/1")), 3)
        self.expect(self.proxied.acquire(name="billing/2"), "429 limit", "proxy")
        self.expect(self.proxied.renew(grant), "200")
        self.expect(self.proxied.release(grant), "200")

    def test_renewals_avoid_a_dead_node(self):
        self.start(3)
        grant = self.proxied.hold(name="billing/1")
        self.cluster.kill(self.cluster.leader())
        self.assertTrue(eventually(lambda: all(self.proxied.renew(grant).status == 200 for _ in range(6))))


class HAProxy(Nginx):
    kind = "haproxy"


if __name__ == "__main__":
    unittest.main()
