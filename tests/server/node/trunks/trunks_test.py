"""Followers relay all their clients over one standing connection to the leader."""
import contextlib
import itertools
import json
import os
import socket
import unittest
from pathlib import Path

import http_api
import lockd
from forwarder import Forwarder, frames
from lockd import lock_pb2 as pb
from lockd.core import wire
from nodes import TIMEOUT, Cluster, eventually, free_address
from raw_connection import RawConnection

SMALL = "--segment-bytes=1MiB"
STEADY = "--election-timeout-min=800ms", "--election-timeout-max=1100ms"  # A busy machine must not break links.
TRANSFER, TRUNK_HELLO = 64, 142
OPCODE_OFFSET, FLAGS_OFFSET = 8, 9  # in a frame


class Client(RawConnection):
    """A simple client, which stays at its node."""

    def __init__(self, test, endpoint, tls=None):
        host, port = endpoint.split(":")
        self.socket = socket.create_connection((host, int(port)), TIMEOUT)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        test.enterContext(self.socket)
        super().__init__(self.socket)

    def hold(self, name):
        nonce = os.urandom(16)
        reply = self.call(wire.OPEN, pb.OpenSessionRequest(nonce=nonce, ttl_ms=600_000, owner_id=name,
                                                           acquire=pb.AcquireRequest(name=name, mode=pb.LOCK_MODE_EXCLUSIVE)))
        assert not isinstance(reply, pb.Error), reply
        self.attach = pb.AttachSessionRequest(session_id=reply.session_id, nonce=nonce)
        return self

    def attaches(self):
        return not isinstance(self.call(wire.ATTACH, self.attach), pb.Error)

    def renew(self):
        """Returns the error code, or 0. A session is attached to its channel, so this fails on a new one."""
        reply = self.call(wire.KEEP_ALIVE, pb.KeepAliveRequest(session_id=self.attach.session_id))
        return reply.code if isinstance(reply, pb.Error) else 0

    def send(self, opcode, request, times=1):
        """Does not wait for the replies."""
        self.socket.sendall(b"".join(wire.frame(opcode, number, request.SerializeToString()) for number in range(1, times + 1)))


class TrunkFilter(Forwarder):
    """Stands before a peer port without TLS. Its `hide` cuts only the trunks."""

    def is_from_node(self, first_data, port):
        return first_data[OPCODE_OFFSET] != TRUNK_HELLO


class FilteredCluster(Cluster):
    def prepare(self):
        self.inner = [free_address(self._test) for _ in self.peers]
        self.filters = [self._test.enterContext(TrunkFilter([inner], address=peer)) for inner, peer in zip(self.inner, self.peers)]

    def start(self, node):
        super().start(node, f"--peer-listen={self.inner[node]}", f"--peer-advertise={self.peers[node]}")


class TrunksTest(http_api.ApiTest):
    def start(self, kind, *flags):
        """Returns the leader and the followers, once each node has a trunk to the two others."""
        self.cluster = kind(self, 3, SMALL, *STEADY, *flags)
        for node in range(3):
            self.expect_metric(node, "trunks", 2)
        leader = self.cluster.leader()
        return leader, (leader + 1) % 3, (leader + 2) % 3

    def expect_metric(self, node, name, value):
        self.expect_soon(lambda: (name, self.cluster.metric(node, name)), (name, value))

    def handshakes(self, node):
        """A node samples this counter from time to time, together with its CPU time, so this waits for the next sample."""
        before = self.cluster.metric(node, "process_cpu_seconds_total")
        self.assertTrue(eventually(lambda: self.cluster.metric(node, "process_cpu_seconds_total") > before))
        return self.cluster.metric(node, "tls_handshakes_total")

    def connect(self, node, who=None):
        return Client(self, self.cluster.endpoints[node], who and self.cluster.tls(who))

    def sockets(self, node):
        count = 0
        for descriptor in Path(f"/proc/{self.cluster.nodes[node].pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                count += os.readlink(descriptor).startswith("socket:")
        return count

    def test_relayed_clients_cost_the_leader_no_socket_and_a_failover_no_handshake(self):
        each = 10  # binary clients at a node, and as many HTTP callers
        first, second, third = self.start(http_api.SecureCluster)
        cluster = self.cluster
        cluster.set_policy()
        operator = self.connect(first, "admin")
        read = self.caller(cluster, first, "billing-2").encode("GET", "/v1/locks/billing/a")
        clients = {node: [self.connect(node, "billing-1") for _ in range(each)] for node in (second, third)}
        callers = {node: [self.caller(cluster, node, "billing-2").connect() for _ in range(each)] for node in (second, third)}
        self.expect_metric(first, "client_connections", 1)  # lockctl has left.
        handshakes = {first: self.handshakes(first)}
        sockets = [self.sockets(node) for node in range(3)]

        def expect_service(leader):
            for client in itertools.chain(*clients.values()):
                self.assertTrue(eventually(client.attaches))
            for caller in itertools.chain(*callers.values()):
                self.expect_soon(lambda: caller.send(read).response().status, 200)
            self.expect_metric(leader, "trunk_channels_in", 2 * each * len(clients.keys() - {leader}))
            self.assertEqual(self.handshakes(leader), handshakes[leader])
            self.assertTrue(eventually(lambda: self.sockets(leader) <= sockets[leader]))

        for number, client in enumerate(itertools.chain(*clients.values())):
            client.hold(b"billing/%d" % number)
        expect_service(first)
        for node in clients:
            self.expect_metric(node, "trunk_channels_out", 2 * each)
            handshakes[node] = self.handshakes(node)
        for leader in second, first:
            operator.send(TRANSFER, pb.TransferLeadershipRequest(to_node_id=leader + 1))
            self.expect_metric(leader, "is_leader", 1)
            expect_service(leader)
            operator.socket.recv(4096)
        cluster.kill(first)
        self.assertTrue(eventually(lambda: cluster.metric(second, "is_leader") + cluster.metric(third, "is_leader") == 1))
        expect_service(second if cluster.metric(second, "is_leader") else third)
        self.assertEqual([self.handshakes(node) for node in clients], [handshakes[node] for node in clients])

    def test_each_channel_has_the_address_and_principal_of_its_client(self):
        leader, follower, _ = self.start(http_api.SecureCluster)
        self.cluster.set_policy()
        clients = {who: self.connect(follower, who).hold(f"billing/{who}".encode()) for who in ("admin", "billing-1", "billing-2")}
        self.expect_metric(leader, "trunk_channels_in", 3)
        self.assertEqual({session["principal"]: session["address"] for session in self.cluster.sessions()},
                         {
who: "%s:%d" % client.socket.getsockname() for who, client in clients.items()})
        secret = wire.GET, pb.GetLockRequest(name=b"secret")
        self.assertIsInstance(clients["admin"].call(*secret), pb.GetLockReply)
        self.assertEqual(clients["billing-1"].call(*secret).code, pb.ERROR_CODE_PERMISSION_DENIED)
        clients["admin"].close()
        self.expect_metric(leader, "trunk_channels_in", 2)

    def test_channels_fill_the_leaders_limit_but_leave_room_for_a_holder(self):
        def opens(client):
            return isinstance(client.call(wire.OPEN, pb.OpenSessionRequest(nonce=os.urandom(16), ttl_ms=600_000)), pb.OpenSessionReply)

        limit = 12
        leader, *followers = self.start(Cluster, f"--client-connections-max={limit}")
        holder = self.connect(leader).hold(b"a")
        holder.close()
        self.expect_metric(leader, "client_connections", 0)
        clients = [self.connect(followers[number % 2]) for number in range(limit + 4)]  # Neither follower is full.
        self.assertEqual([opens(client) for client in clients], [True] * limit + [False] * 4)
        self.expect_metric(leader, "trunk_channels_in", limit)
        with self.assertRaisesRegex(ConnectionError, f"at most {limit} client connections"):
            opens(self.connect(leader))
        for node in followers[0], leader:
            self.assertIsInstance(self.connect(node).call(wire.ATTACH, holder.attach), pb.AttachSessionReply)
        for client in clients[:4]:
            client.close()
        self.assertTrue(eventually(lambda: opens(clients[-1])))

    def test_trunks_follow_the_members(self):
        leader, removed, other = self.start(Cluster)
        cluster = self.cluster
        self.connect(removed).hold(b"a")
        self.expect_metric(leader, "trunk_channels_in", 1)
        cluster.ask("member", "remove", str(removed + 1))
        self.expect_metric(leader, "trunk_channels_in", 0)
        for node in leader, other:
            self.expect_metric(node, "trunks", 1)

        for addresses in (cluster.endpoints, cluster.peers, cluster.sites):
            addresses.append(free_address(self))
        cluster.ask("member", "add", cluster.peers[3])
        cluster.start(3, f"--join={cluster.peers[leader]}")
        self.assertTrue(eventually(lambda: cluster.lockctl("health", f"--endpoint={cluster.endpoints[3]}").returncode == 0))
        for node in leader, other, 3:
            self.expect_metric(node, "trunks", 2)
        self.connect(3).hold(b"b")
        self.expect_metric(3, "trunk_channels_out", 1)

    def test_a_stalled_trunk_is_replaced_and_a_missing_one_is_reported(self):
        leader, follower, _ = self.start(FilteredCluster)
        cluster = self.cluster
        client, term = self.connect(follower).hold(b"a"), cluster.metric(leader, "term")

        def health():
            status, body = cluster.get(follower, "/health")
            return status, "cannot_forward" in [problem["code"] for problem in json.loads(body)["problems"]]

        def stall():
            cluster.filters[leader].hide(drops=True)
            self.assertEqual(client.renew(), pb.ERROR_CODE_NOT_LEADER)

        def recover():
            cluster.filters[leader].restore()  # Connections that have lost data stay silent.
            self.assertTrue(eventually(client.attaches))
            self.expect_soon(health, (200, False))
            self.expect_metric(leader, "trunk_channels_in", 1)

        stall()
        recover()
        self.assertEqual(cluster.metric(follower, "trunk_breaks_total"), 1)
        stall()
        self.expect_soon(health, (503, True))
        self.assertFalse(client.attaches())
        self.assertIn(cluster.peers[leader], cluster.get(follower, "/health")[1])
        self.assertEqual(cluster.get(leader, "/health")[0], 200)
        recover()
        self.assertEqual([cluster.metric(node, "term") for node in range(3)], [term] * 3)

    def test_a_client_that_floods_or_stops_reading_does_not_end_its_neighbours_channel(self):
        leader, follower, _ = self.start(Cluster)
        cluster, page = self.cluster, (wire.LIST, pb.ListLocksRequest(count_max=1000))
        owner = self.enterContext(lockd.Client([cluster.endpoints[leader]], ttl=TIMEOUT))
        for number in range(64):  # They fill a page.
            self.enterContext(owner.lock(f"{number:01000}"))
        neighbour, reader = self.connect(follower).hold(b"a"), self.connect(follower)

        reader.send(*page, times=40)  # The replies exceed both windows, but not --output-bytes-max.
        for reply in itertools.islice(frames(iter(lambda: reader.socket.recv(65536), b"")), 40):
            self.assertEqual((reply[FLAGS_OFFSET], len(reply) > 30_000), (wire.FLAG_REPLY, True))
            self.assertEqual(neighbour.renew(), 0)
        self.expect_metric(follower, "trunk_channels_out", 2)

        def is_dropped():
            with contextlib.suppress(ConnectionError):
                reader.send(*page, times=1000)
            self.assertEqual(neighbour.renew(), 0)
            return cluster.metric(leader, "trunk_channels_in") == 1

        self.assertTrue(eventually(is_dropped))
        self.assertEqual(neighbour.renew(), 0)
        self.assertEqual(cluster.metric(follower, "trunk_breaks_total"), 0)
        self.expect_metric(leader, "trunk_waiting_bytes", 0)


if __name__ == "__main__":
    unittest.main()
