"""The shipped configurations of nginx and HAProxy, in what the conformance scenarios do not cover."""
import http.server
import os
import signal
import socket
import ssl
import threading
import unittest
from pathlib import Path

from forwarder import Forwarder
from http_api import ApiTest, Caller, SecureCluster
from http_proxies import HttpProxy, TcpBalancer
from nodes import eventually, free_address


LOCAL, REMOTE = 1, 2  # columns of /proc/net/tcp


def probes_within(seconds: float, column: int, address: str) -> bool:
    """Returns whether there are connections with this address, and each sends a TCP keep-alive probe within that time."""
    port = f":{int(address.split(':')[1]):04X}"
    rows = map(str.split, Path("/proc/net/tcp").read_text().splitlines())
    timers = [row[5].split(":") for row in rows if row[column].endswith(port) and row[3] == "01"]  # established
    return bool(timers) and all(kind == "02" and int(ticks, 16) <= seconds * os.sysconf("SC_CLK_TCK") for kind, ticks in timers)


class ProxyTest(ApiTest):
    kind = "nginx"
    node_probe_s = float("inf")  # nginx leaves this time to the system

    def start(self, size=1, **more):
        self.cluster = SecureCluster(self, size)
        self.cluster.set_policy()
        self.direct = self.caller(self.cluster, 0, "admin")
        self.proxied = self.start_proxy(self.cluster.apis, **more)
        self.expect_soon(lambda: self.proxied.get("/health").status, 200)

    def start_proxy(self, apis, **more):
        self.proxy = proxy = HttpProxy(self, self.kind, apis, self.cluster.identity("anonymous"), **more)
        return Caller(self, proxy.address, ssl.create_default_context(cafile=proxy.authority), self.cluster.token())

    def start_node(self, handler):
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.cluster.folder / "node.crt", self.cluster.folder / "node.key")
        node = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        node.socket, node.bodies = tls.wrap_socket(node.socket, server_side=True), []
        threading.Thread(target=node.serve_forever, daemon=True).start()
        self.addCleanup(node.shutdown)
        return node


class Nginx(ProxyTest):
    def test_a_hang_up_withdraws_the_wait(self):
        self.start()
        self.direct.hold(name="billing/1")
        self.proxied.queue_up("billing/1", "waiter").hang_up()
        self.expect_soon(lambda: self.direct.queue("billing/1"), [])

    def test_both_connections_of_a_wait_are_probed(self) -> None:
        self.start()
        self.direct.hold(name="billing/1")
        route = self.enterContext(Forwarder(self.cluster.apis)).address
        self.start_proxy([route]).start_wait(name="billing/1")
        self.expect_soon(lambda: len(self.direct.queue("billing/1")), 1)
        self.expect_soon(lambda: (probes_within(15, LOCAL, self.proxy.address), probes_within(self.node_probe_s, REMOTE, route)),
                         (True, True))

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

    def test_renewals_succeed_if_every_handshake_takes_over_a_second(self):
        self.start()
        grant = self.proxied.hold(name="billing/1", ttl_ms=600_000)
        slow = self.start_proxy([self.enterContext(Forwarder(self.cluster.apis, round_trip=0.55)).address for _ in range(3)])
        self.expect_soon(lambda: slow.renew(grant).status, 200)

    def test_acquires_and_releases_succeed_if_every_handshake_takes_over_a_second(self):
        self.start()
        routes = [self.enterContext(Forwarder(self.cluster.apis, round_trip=0.55)).address for _ in range(2)]
        # A second proxy has no open connection to reuse.
        grant = self.start_proxy(routes).hold(name="billing/1", ttl_ms=600_000)
        self.expect(self.start_proxy(routes).release(grant), "200")

    def test_renewals_avoid_a_dead_node(self):
        self.start(3)
        grant = self.proxied.hold(name="billing/1")
        self.cluster.kill(self.cluster.leader())
        self.assertTrue(eventually(lambda: all(self.proxied.renew(grant).status == 200 for _ in range(6))))


class UnavailableNode(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_error(503)


class CrashingNode(UnavailableNode):
    def send_error(self, *_):
        pass


class NginxSecondRound(ProxyTest):
    def test_an_acquire_or_release_that_has_reached_a_node_is_not_repeated(self):
        self.start()
        grant = self.proxied.hold(name="billing/1")
        node = self.start_node(CrashingNode)
        crashing = self.start_proxy([f"127.0.0.1:{node.server_port}"] * 2)
        self.assertEqual((crashing.acquire(name="billing/2").status, len(node.bodies)), (502, 1))
        self.assertEqual((crashing.release(grant).status, len(node.bodies)), (502, 2))

    def test_a_wait_still_counts_towards_the_limit_and_ends_with_its_caller(self):
        self.start()
        self.direct.hold(name="billing/1")
        slow = self.start_proxy([self.enterContext(Forwarder(self.cluster.apis, round_trip=0.55)).address], requests_max=1)
        wait = slow.start_wait(name="billing/1")
        self.expect_soon(lambda: len(self.direct.queue("billing/1")), 1)
        self.expect(slow.acquire(name="billing/2"), "429 limit", "proxy")
        wait.hang_up()
        self.expect_soon(lambda: self.direct.queue("billing/1"), [])

    def test_a_renewal_moves_on_from_a_slow_node_that_is_unavailable(self):
        self.start()
        grant = self.proxied.hold(name="billing/1", ttl_ms=600_000)
        node = self.start_node(UnavailableNode)
        # nginx begins the second round with the last node.
        routes = self.cluster.apis, self.cluster.apis, [f"127.0.0.1:{node.server_port}"]
        slow = self.start_proxy([self.enterContext(Forwarder(route, round_trip=0.55)).address for route in routes])
        self.assertEqual((slow.renew(grant).status, len(node.bodies)), (200, 1))


class HAProxy(Nginx):
    kind = "haproxy"
    node_probe_s = 15

    def test_the_name_that_is_verified_does_not_come_from_the_caller(self) -> None:
        """Without a name in its configuration, HAProxy 3.3 sends the caller's Host to the node, and verifies that."""
        self.start()
        node, names = self.start_node(UnavailableNode), []
        node.socket.context.sni_callback = lambda _socket, name, _context: names.append(name)
        self.start_proxy([f"127.0.0.1:{node.server_port}"]).acquire(name="billing/1")
        self.assertEqual((set(names), len(node.bodies)), ({"localhost"}, 1))


class HAProxyInTcpMode(ApiTest):
    """tests/conformance/random_faults.py tests this configuration under faults."""

    def start(self, has_sites):
        self.cluster = cluster = SecureCluster(self, 3)
        self.address, api = free_address(self), free_address(self)
        sites = cluster.sites if has_sites else [free_address(self) for _ in range(3)]
        self.balancer = TcpBalancer(self, self.address, api, cluster.endpoints, cluster.apis, sites)
        self.proxied = Caller(self, api, cluster.tls("admin"))

    def await_log(self, text):
        self.assertTrue(eventually(lambda: text in self.balancer.log()), self.balancer.log())

    def expect_service(self):
        for number in range(3):
            self.cluster.ask("lock", "job", f"--endpoints={self.address}", "--", "true")
            self.proxied.hold(name=f"lease{number}")

    def test_it_avoids_a_frozen_node(self):
        self.start(has_sites=True)
        follower = (self.cluster.leader() + 1) % 3
        self.cluster.nodes[follower].send_signal(signal.SIGSTOP)
        self.await_log(f"api/node{follower + 1} is DOWN")
        self.expect_service()

    def test_both_sides_of_an_idle_connection_are_probed(self) -> None:
        node = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        target, addresses = "%s:%d" % node.getsockname(), (free_address(self), free_address(self))
        TcpBalancer(self, *addresses, [target], [target], [free_address(self)])
        for address in addresses:
            host, port = address.split(":")
            self.enterContext(socket.create_connection((host, int(port))))
            self.expect_soon(lambda: (probes_within(15, LOCAL, address), probes_within(15, REMOTE, target)), (True, True))

    def test_it_forwards_connections_while_all_checks_fail(self):
        self.start(has_sites=False)
        self.await_log("'api' has no server available")
        self.expect_service()


if __name__ == "__main__":
    unittest.main()
