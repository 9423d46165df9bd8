"""Tests of the client against real nodes."""
import json
import signal
import socket
import ssl
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import lockd
from lockd import lock_pb2 as pb
from lockd import tls_files
from lockd.addresses import Addresses
from lockd.core.operations import Outputs
from lockd.endpoints import Endpoint
from lockd.identity import find_identity
from lockd.network import Network
from nodes import TIMEOUT, Cluster, SecureCluster, eventually

TTL = 6.0


class ClusterTest(unittest.TestCase):
    def survives(self, harm: signal.Signals) -> None:
        """Checks that a holder and a waiter survive when their leader receives this signal."""
        cluster = Cluster(self, 3, "--segment-bytes=1MiB")
        leader = cluster.leader()
        nodes = cluster.endpoints[leader:] + cluster.endpoints[:leader]
        with (lockd.Client(nodes, ttl=TTL) as client, lockd.Client(nodes, ttl=TTL) as other,
              ThreadPoolExecutor() as threads):
            with client.lock("a", wait=TIMEOUT) as lock:
                later = threads.submit(other.lock, "a", wait=TIMEOUT)
                self.assertTrue(eventually(lambda: cluster.waiters("a") == 1))
                cluster.nodes[leader].send_signal(harm)
                harmed = time.monotonic()
                # Wait for a renewal that was sent after the signal.
                self.assertTrue(eventually(lambda: lock.remaining > TTL - (time.monotonic() - harmed) + 0.1))
                self.assertFalse(later.done())
            with later.result(TIMEOUT) as next_lock:
                self.assertGreater(next_lock.token, lock.token)

    def test_keeps_its_lock_when_the_leader_dies(self) -> None:
        self.survives(signal.SIGKILL)

    def test_keeps_its_lock_when_the_leader_is_stopped(self) -> None:
        self.survives(signal.SIGSTOP)

    def test_a_follower_relays_if_the_leader_is_unreachable(self) -> None:
        cluster = Cluster(self, 2, "--segment-bytes=1MiB", "--election-timeout-min=1s", "--election-timeout-max=2s")
        leader = cluster.leader()
        connect = Addresses.connect

        def connect_unless_leader(addresses: Addresses, timeout: float) -> socket.socket:
            if str(addresses._endpoint) == cluster.endpoints[leader]:
                raise ConnectionRefusedError
            return connect(addresses, timeout)

        self.enterContext(mock.patch.object(Addresses, "connect", connect_unless_leader))
        threads = self.enterContext(ThreadPoolExecutor())
        with lockd.Client(cluster.endpoints[1 - leader], ttl=TTL) as client:
            with self.assertRaises(lockd.LockLost), client.lock("a", wait=TIMEOUT) as lock:
                later = threads.submit(client.lock, "a")
                self.assertTrue(eventually(lambda: client.get("a").waiters))
                self.assertRaises(lockd.TimedOut, client.lock, "a", wait=0.01)
                self.assertRaises(lockd.Deadlock, client.lock, "a")
                cluster.ask("unlock", "a")
                self.assertTrue(lock.wait_until_lost(TIMEOUT))
            later.result(TIMEOUT).release()

    def test_locks_of_all_kinds(self) -> None:
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        with lockd.Client(cluster.endpoints) as client:
            with client.lock("a"), self.assertRaises(lockd.TimedOut):
                client.lock("a", wait=0)
            with client.lock("a", shared=True), client.lock("a", shared=True), self.assertRaises(lockd.TimedOut):
                client.lock("a", wait=0.01)
            with client.lock("b", permits=2, of=3), self.assertRaises(lockd.TimedOut):
                client.lock("b", wait=0, permits=2, of=3)
            with self.assertRaisesRegex(lockd.Refused, "permits"):
                client.lock("b", permits=4, of=3)
        self.assertEqual(json.loads(cluster.ask("sessions", "--json")), [])

    def test_a_learned_address_may_have_the_certificate_of_a_configured_host(self) -> None:
        cluster = SecureCluster(self, 1, "--segment-bytes=1MiB")
        host, port = cluster.endpoints[0].split(":")

        def connect(addresses: Addresses, timeout: float) -> socket.socket:
            if addresses._endpoint.host != "leader.test":
                raise ConnectionRefusedError
            return socket.create_connection((host, int(port)))

        self.enterContext(mock.patch.object(Addresses, "connect", connect))
        for endpoints, is_accepted in (("localhost", True), ("other.test", False), ("localhost,leader.test", False)):
            with lockd.Client(endpoints, tls=cluster.tls("shop"), timeout=TIMEOUT if is_accepted else 0.5) as client:
                pool = client._driver._machine.pool
                pool.probe.cluster_id = int(json.loads(cluster.ask("status", "--json"))[0]["cluster_id"])
                pool.book.set_members([pb.MemberRecord(client_address=b"leader.test")], 0)
                if is_accepted:
                    self.assertEqual(client.get("a").status, "free")
                else:
                    self.assertRaises(lockd.Unavailable, client.get, "a")

    def test_credential_files_that_hang_stop_no_renewal(self) -> None:
        cluster, is_hanging, is_done = SecureCluster(self, 3), threading.Event(), threading.Event()

        def read_files(*paths: Path) -> tuple[bytes, ...]:
            if lock:
                is_hanging.set()
                is_done.wait()
            return tls_files.read_files(*paths)

        lock = None
        self.enterContext(mock.patch("lockd.identity.read_files", read_files))
        self.enterContext(mock.patch("lockd.core.timers.CREDENTIALS_CHECK", 0))
        client = self.enterContext(lockd.Client(cluster.endpoints[cluster.leader()], tls=cluster.tls("shop"), ttl=3600))
        self.addCleanup(is_done.set)
        lock = client.lock("a")
        self.assertTrue(is_hanging.wait(TIMEOUT))
        self.assertTrue(eventually(lambda: sum(cluster.metric(node, "spare_connections") for node in range(3)) == 2))
        lock.release()

    def test_overlapping_dials_skip_no_host_name(self) -> None:
        learned = Endpoint("leader.test", 7420)
        machine = mock.Mock(outputs=Outputs())
        network = Network(machine, [Endpoint("localhost", 7420)], find_identity(ssl.create_default_context(), None))
        self.addCleanup(network.close)
        self.enterContext(mock.patch.object(Addresses, "connect", side_effect=ConnectionRefusedError))
        mismatch = ssl.SSLCertVerificationError()
        mismatch.verify_code, mismatch.verify_message = 62, "Hostname mismatch"
        for link_id in (1, 2):
            network._dial(link_id, learned, 0)
        for link_id in (1, 2):
            network._fail(link_id, mismatch, 0)
        network._dial(3, learned, 0)
        self.assertEqual(network._transports[3].host, "localhost")

    def test_speaks_tls(self) -> None:
        cluster = SecureCluster(self, 1, "--segment-bytes=1MiB")
        with lockd.Client(cluster.endpoints, tls=cluster.tls("billing-1")) as client:
            with client.lock("a", wait=TIMEOUT) as lock:
                self.assertTrue(lock.held)
        with lockd.Client(cluster.endpoints, tls=ssl.create_default_context(), timeout=1) as client:
            with self.assertRaisesRegex(lockd.Unavailable, f"{cluster.endpoints[0]}: .*certificate"):
                client.lock("a", wait=0)
        with self.assertRaisesRegex(ValueError, "needs TLS"):
            lockd.Client(cluster.endpoints, token_file="any")


unittest.main()
