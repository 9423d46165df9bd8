"""Bad input with TLS and a policy in the way. Whatever comes, a good client keeps its lock, and the next is served."""
import contextlib
import select
import socket
import ssl
import subprocess
import time
import unittest
from typing import Any

from lockd import lock_pb2 as pb
from lockd.connection import OPEN, Connection
from lockd.identity import Identity
from nodes import BIN, PATIENCE, SecureCluster, eventually

SET_POLICY = 74


def dial(address: str) -> socket.socket:
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), PATIENCE)


class StrangersTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = SecureCluster(self, 1)
        self.cluster.set_policy()
        self.held = self.cluster.client("billing-1").lock("billing/kept", wait=PATIENCE)

    def tearDown(self) -> None:
        self.cluster.ask("lock", "billing/next", "--", "true", who="billing-2")
        self.held.release()
        self.assertLess(len(self.cluster.log(0).splitlines()), 30)
        self.cluster.stop(0)

    def greet(self, tls: ssl.SSLContext, token: bytes = b"", address: str = "") -> Connection:
        return Connection(dial(address or self.cluster.endpoints[0]), "127.0.0.1", PATIENCE, Identity(tls, token), 0)

    def call(self, tls: ssl.SSLContext, token: bytes, opcode: int, request: Any) -> Any:
        connection = self.greet(tls, token)
        try:
            connection.send(opcode, request)
            while not (answers := list(connection.receive())):
                self.assertTrue(select.select([connection], [], [], PATIENCE)[0])
            return answers[0].message
        finally:
            connection.close()

    def openssl(self, words: str) -> None:
        subprocess.run(["openssl", *words.split()], cwd=self.cluster.folder, check=True, capture_output=True)

    def test_half_finished_handshakes_are_ended(self) -> None:
        strangers = [self.enterContext(dial(self.cluster.endpoints[0])) for _ in range(200)]
        for stranger in strangers:
            stranger.sendall(b"\x16\x03\x01\x02\x00\x01")
        self.cluster.ask("health")
        self.assertEqual({stranger.recv(1) for stranger in strangers}, {b""})
        self.assertTrue(eventually(lambda: self.cluster.metric(0, "tls_failures_total") >= 200))

    def test_old_expired_foreign_and_misplaced_ones_are_refused(self) -> None:
        old = self.cluster.tls("admin")
        old.minimum_version = old.maximum_version = ssl.TLSVersion.TLSv1_2
        self.openssl("req -new -key admin.key -subj /CN=admin -out request")
        self.openssl("x509 -req -in request -CA authority.crt -CAkey authority.key -days -1 -out expired.crt")
        expired = self.cluster.tls("anonymous")
        expired.load_cert_chain(self.cluster.folder / "expired.crt", self.cluster.folder / "admin.key")
        other = self.cluster.folder / "other"
        subprocess.run([BIN / "lockd", "certificates", other, "--clients=admin"], check=True, capture_output=True)
        foreign = self.cluster.tls("anonymous")
        foreign.load_cert_chain(other / "admin.crt", other / "admin.key")
        for tls, address in ((expired, ""), (old, ""), (foreign, ""), (self.cluster.tls("admin"), self.cluster.peers[0])):
            self.assertRaises(OSError, self.greet, tls, address=address)
        self.assertTrue(eventually(lambda: self.cluster.metric(0, "tls_failures_total") >= 4))
        self.assertTrue(eventually(lambda: "expired" in self.cluster.log(0)))

    def test_endless_key_updates_end_the_connection(self) -> None:
        client = self.enterContext(subprocess.Popen(
            ["openssl", "s_client", "-connect", self.cluster.endpoints[0], "-CAfile", "authority.crt"], bufsize=0,
            cwd=self.cluster.folder, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE))
        self.addCleanup(client.kill)
        assert client.stdin and client.stderr
        updates = 0
        with contextlib.suppress(BrokenPipeError):
            while client.stdin.write(b"K\n") and b"KEYUPDATE\n" in client.stderr:
                updates += 1
                self.cluster.get(0, "/health")  # a turn of the node
                self.assertLess(updates, 200)
        self.assertGreater(updates, 0)

    def test_an_oversized_policy_is_refused_by_the_node(self) -> None:
        request = pb.SetPolicyRequest()
        request.policy.rules.add(who=[b"admin"], may=[b"policy"], names=[b"x" * 1000] * 60)
        self.assertIn(b"allowed: 32768", self.call(self.cluster.tls("admin"), b"", SET_POLICY, request).message)

    def test_a_thousand_failed_logins_cost_the_replicated_log_nothing(self) -> None:
        tls = self.cluster.tls("anonymous")
        request = pb.OpenSessionRequest(nonce=b"n" * 16, ttl_ms=10_000)
        entries, began = self.cluster.metric(0, "last_index"), time.monotonic()
        for attempt in range(1000):
            self.assertEqual(self.call(tls, b"guessed-secret-%d" % attempt, OPEN, request).code, pb.ERROR_CODE_PERMISSION_DENIED)
        seconds = time.monotonic() - began
        print(f"[ measured ] {1000 / seconds:.0f} failed logins a second")
        self.assertLess(self.cluster.metric(0, "last_index") - entries, 20 + 4 * seconds)  # time goes on by entries
        self.assertEqual(self.cluster.metric(0, "requests_denied_total"), 1000)
        self.assertTrue(eventually(lambda: len(self.cluster.audit("denied")) == 1000))
        self.assertNotIn("guessed-secret", str(self.cluster.audit("denied")) + self.cluster.log(0))


unittest.main()
