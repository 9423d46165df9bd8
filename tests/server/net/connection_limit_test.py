"""Holders and operators get into nodes whose --client-connections-max is reached."""
import contextlib
import os
import socket
import time
import unittest
from typing import Any

import lockd
from forwarder import Forwarder
from lockd import lock_pb2 as pb
from lockd.core import wire
from nodes import TIMEOUT, SecureCluster, eventually
from raw_connection import RawConnection

LIMIT = 12
UNLOCK = 71
VERBS = ["lock", "watch", "read", "unlock", "members", "snapshot", "policy"]
WATCH = wire.WATCH, pb.WatchRequest(name=b"idle")


class PlainCluster(SecureCluster):
    has_tls = False


class WithTls(unittest.TestCase):
    CLUSTER = SecureCluster

    def start(self, size: int) -> None:
        self.cluster = self.CLUSTER(self, size, "--segment-bytes=1MiB", f"--client-connections-max={LIMIT}", "--hello-timeout=10m")
        self.tls = self.cluster.tls("admin") if self.cluster.has_tls else None

    def dial(self, node: int) -> socket.socket:
        host, port = self.cluster.endpoints[node].split(":")
        return self.enterContext(socket.create_connection((host, int(port)), TIMEOUT))

    def call(self, node: int, opcode: int, request: Any) -> Any:
        """Returns the reply on a new connection, which stays open, or None if the request fails."""
        with contextlib.suppress(OSError), contextlib.ExitStack() as scope:
            connection = scope.enter_context(contextlib.closing(RawConnection(scope.enter_context(self.dial(node)), self.tls)))
            if not isinstance(reply := connection.call(opcode, request), pb.Error):
                self.enterContext(scope.pop_all())
                return reply
        return None

    def fill(self, node: int, opcode: int, request: Any) -> int:
        """Repeats the request until it fails, and returns how many connections that has added."""
        return next(count for count in range(3 * LIMIT) if self.call(node, opcode, request) is None)

    def attach_request(self, node: int, lock: bytes = b"") -> Any:
        """Opens a session, which holds `lock` if that is given."""
        request = pb.OpenSessionRequest(nonce=os.urandom(16), ttl_ms=600_000, owner_id=b"raw")
        if lock:
            request.acquire.CopyFrom(pb.AcquireRequest(name=lock, mode=pb.LOCK_MODE_EXCLUSIVE))
        reply = self.call(node, wire.OPEN, request)
        return pb.AttachSessionRequest(session_id=reply.session_id, nonce=request.nonce)

    def test_holders_return_after_a_failover(self) -> None:
        self.start(3)
        cluster, leader = self.cluster, self.cluster.leader()
        client = self.enterContext(lockd.Client([cluster.endpoints[leader], *cluster.endpoints], ttl=TIMEOUT, timeout=TIMEOUT / 2,
                                                tls=self.tls))
        lock = client.lock("library")
        self.enterContext(client.watch("library"))  # It shares the connection.
        cluster.ask("acquire", "lease", "--ttl=10m", "--lease-file=lease")
        holder, other = self.attach_request(leader, b"raw"), self.attach_request(leader)
        survivors = [node for node in range(3) if node != leader]
        for node in survivors:
            self.fill(node, *WATCH)
        cluster.kill(leader)
        lock.set_value(b"back")
        for node in survivors:
            self.fill(node, wire.ATTACH, other)
        for node in survivors:  # One of them relays.
            self.assertTrue(eventually(lambda: self.call(node, wire.ATTACH, holder)))
        cluster.ask("renew", "--lease-file=lease")
        cluster.ask("release", "--lease-file=lease")
        lock.release()

    def test_neither_other_sessions_nor_idle_connections_use_up_the_reserve(self) -> None:
        self.start(1)
        holder, other = self.attach_request(0, b"raw"), self.attach_request(0)
        self.assertLessEqual(self.fill(0, *WATCH), LIMIT - 2)
        self.assertIn(self.fill(0, wire.ATTACH, other), range(1, LIMIT))
        self.assertIsNone(self.call(0, wire.OPEN, pb.OpenSessionRequest(nonce=os.urandom(16), ttl_ms=10_000, owner_id=b"new")))
        self.assertTrue(eventually(lambda: f"at most {LIMIT} client connections" in
                                   self.cluster.lockctl("lock", "new", "--try", "--timeout=500ms", "--", "true").stderr))
        for _ in range(100):
            self.dial(0)
        self.assertIsNotNone(self.call(0, wire.ATTACH, holder))

    def test_idle_connections_do_not_displace_a_holder_between_its_hello_and_its_attach(self) -> None:
        def attaches() -> bool:
            with contextlib.suppress(OSError), contextlib.closing(RawConnection(self.dial(0), self.tls, features=features)) as link:
                for _ in range(3):
                    self.dial(0)
                time.sleep(0.2)  # a round trip
                return not isinstance(link.call(wire.ATTACH, holder), pb.Error)
            return False

        self.start(1)
        holder, features = self.attach_request(0, b"raw"), wire.FEATURE_POLL | wire.FEATURE_SPARE
        for _ in range(100):
            self.dial(0)
        self.assertTrue(any(attaches() for _ in range(5)))  # A loaded machine can delay the attach by seconds.

    def test_an_operator_is_served_by_full_nodes(self) -> None:
        self.start(3)
        cluster, leader = self.cluster, self.cluster.leader()
        holders = [self.attach_request(leader, name) for name in (b"a", b"b", b"c")]
        (cluster.folder / "policy.toml").write_text(f'[[rule]]\nwho = ["*"]\nmay = {VERBS}\nnames = [""]\n')
        for node in range(3):
            self.fill(node, *WATCH)
        for command in ("health", "status", "sessions", "list", "explain a", "unlock a", "unlock b --now", "whoami",
                        f"session end {holders[2].session_id}", "settings set locks_max=99", "member list", "snapshot save backup",
                        *["policy set policy.toml", "policy get"] * cluster.has_tls):
            cluster.ask(*command.split())
        relayed = self.enterContext(contextlib.closing(RawConnection(self.dial((leader + 1) % 3), self.tls)))
        self.assertEqual(relayed.call(UNLOCK, pb.UnlockRequest()).code, pb.ERROR_CODE_INVALID_ARGUMENT)
        with Forwarder(cluster.endpoints) as balancer:
            for _ in cluster.endpoints:
                cluster.ask("explain", "a", "--endpoints", balancer.address)
        cluster.ask("transfer-leadership")

    def test_readers_do_not_use_up_the_reserve_of_a_follower(self) -> None:
        self.start(3)
        leader = self.cluster.leader()
        other, follower = self.attach_request(leader), (leader + 1) % 3
        for _ in range(2 * LIMIT):
            self.call(follower, wire.GET, pb.GetLockRequest(name=b"a"))
        self.assertTrue(eventually(lambda: self.call(follower, wire.ATTACH, other)))

    def test_an_operators_request_earns_no_place(self) -> None:
        self.start(1)
        holder = self.attach_request(0, b"raw")
        self.fill(0, *WATCH)
        connection = self.enterContext(contextlib.closing(RawConnection(self.dial(0), self.tls)))
        self.assertEqual(connection.call(UNLOCK, pb.UnlockRequest()).code, pb.ERROR_CODE_INVALID_ARGUMENT)
        self.assertRaisesRegex(OSError, f"at most {LIMIT} client", connection.call, wire.OPEN,
                               pb.OpenSessionRequest(nonce=os.urandom(16), ttl_ms=10_000, owner_id=b"new"))
        for _ in range(100):
            self.assertIsNotNone(self.call(0, wire.STATUS, pb.StatusRequest()))
        self.assertIsNotNone(self.call(0, wire.ATTACH, holder))


class WithoutTls(WithTls):
    CLUSTER = PlainCluster


unittest.main()
