"""Sends bad input to nodes with TLS and a policy. A valid client must keep its lock, and new clients must be served."""
import contextlib
import json
import socket
import ssl
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import lockd
from lockd import lock_pb2 as pb
from lockd.core.wire import HELLO, OPEN, frame
from nodes import BIN, TIMEOUT, SecureCluster, eventually
from raw_connection import RawConnection

SET_POLICY = 74


def dial(address: str) -> socket.socket:
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), TIMEOUT)


def openssl(cluster: SecureCluster, words: str) -> None:
    subprocess.run(["openssl", *words.split()], cwd=cluster.folder, check=True, capture_output=True)


def certify_node(cluster: SecureCluster, file: str, names: str) -> tuple[str, str]:
    """Creates a key and a certificate signed by the cluster's CA. Returns the flags for a node that uses them."""
    openssl(cluster, f"req -x509 -CA authority.crt -CAkey authority.key -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "
                     f"-subj /CN={file} -keyout {file}.key -out {file}.crt -addext basicConstraints=CA:FALSE "
                     f"-addext extendedKeyUsage=serverAuth,clientAuth -addext subjectAltName=IP:127.0.0.1,{names}")
    return f"--certificate={file}.crt", f"--key={file}.key"


class WithGoodClient(unittest.TestCase):
    FLAGS: tuple[str, ...] = ()

    def setUp(self) -> None:
        self.cluster = SecureCluster(self, 1, *self.FLAGS)
        self.cluster.set_policy()
        self.held = self.cluster.client("billing-1").lock("billing/kept", wait=TIMEOUT)

    def tearDown(self) -> None:
        self.cluster.ask("lock", "billing/next", "--", "true", who="billing-2")
        self.held.release()
        self.assertLess(len(self.cluster.log(0).splitlines()), 30)
        self.cluster.stop(0)

    def greet(self, tls: ssl.SSLContext, address: str = "") -> RawConnection:
        return RawConnection(dial(address or self.cluster.endpoints[0]), tls)


class UnauthenticatedPeersTest(WithGoodClient):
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
        openssl(self.cluster, "req -new -key admin.key -subj /CN=admin -out request")
        openssl(self.cluster, "x509 -req -in request -CA authority.crt -CAkey authority.key -days -1 -out expired.crt")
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

    def test_the_certificate_of_a_node_counts_only_in_its_cluster(self) -> None:
        def greet_as_node_of(name: str) -> None:
            certify_node(self.cluster, name, f"URI:lockd:node,URI:lockd:cluster:{name}")
            self.greet(self.cluster.tls(name), address=self.cluster.peers[0])

        # This peer completes the handshake, but sends a client's hello.
        self.assertRaisesRegex(ConnectionError, "this is lockd's peer port", greet_as_node_of, "lockd")
        self.assertRaises(OSError, greet_as_node_of, "other")
        self.assertTrue(eventually(lambda: "for nodes of cluster other, but this cluster is lockd" in self.cluster.log(0)))

    def test_only_a_node_can_open_a_relay_to_the_peer_port(self) -> None:
        def open_relay(who: str) -> None:
            with dial(self.cluster.peers[0]) as plain:
                plain.sendall(b"LOCKDRL1")
                RawConnection(plain, self.cluster.tls(who)).close()

        open_relay("node")
        for who in ("admin", "anonymous"):
            self.assertRaises(OSError, open_relay, who)

    def test_an_oversized_policy_is_refused_by_the_node(self) -> None:
        request = pb.SetPolicyRequest()
        request.policy.rules.add(who=[b"admin"], may=[b"policy"], names=[b"x" * 1000] * 60)
        with contextlib.closing(self.greet(self.cluster.tls("admin"))) as connection:
            self.assertIn(b"must be in 0..32768", connection.call(SET_POLICY, request).message)


class KeyUpdatesTest(WithGoodClient):
    FLAGS = ("--hello-timeout=10m",)  # the peer sends no hello, and that timeout must not close its connection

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
                self.cluster.get(0, "/health")  # forces a loop iteration
                self.assertLess(updates, 200)
        self.assertGreater(updates, 32)  # the allowed number


class ImpostorTest(unittest.TestCase):
    def test_the_certificate_of_a_node_counts_only_for_its_id(self) -> None:
        cluster = SecureCluster(self, 3)
        cluster.stop(1)
        certify_node(cluster, "third", "URI:lockd:node:3")

        # lockd does not start with the certificate of another node, so the test plays node 2.
        with cluster.tls("third").wrap_socket(dial(cluster.peers[0]), server_hostname="127.0.0.1") as inbound:
            inbound.sendall(frame(HELLO, 0, b"\x38\x02"))  # a PeerHello with node_id 2
            self.assertIn(b"the peer presented the certificate of node 3, but claims another node ID", inbound.recv(4096))
        third = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        third.load_cert_chain(cluster.folder / "third.crt", cluster.folder / "third.key")
        host, port = cluster.peers[1].split(":")
        with socket.create_server((host, int(port))) as outbound:
            outbound.settimeout(TIMEOUT)

            def is_refused() -> bool:
                with contextlib.suppress(ssl.SSLError, ConnectionError):
                    third.wrap_socket(outbound.accept()[0], server_side=True).close()
                return "has the certificate of node 3, but should be node 2" in cluster.log(0) + cluster.log(2)
            self.assertTrue(eventually(is_refused))
        cluster.ask("lock", "a", "--", "true")

        cluster.start(1, *certify_node(cluster, "second", "URI:lockd:node:2,URI:lockd:cluster:lockd"))
        cluster.leader()  # which all three follow


class FailedLoginsTest(unittest.TestCase):
    """Sends attempts as fast as possible: in parallel, with resumed handshakes and a cheap key exchange."""
    GUESSERS, LOGINS_EACH = 8, 125

    def guess(self, address: str, tls: ssl.SSLContext) -> None:
        request = pb.OpenSessionRequest(nonce=b"n" * 16, ttl_ms=10_000)
        ticket = None
        for attempt in range(self.LOGINS_EACH):
            with tls.wrap_socket(dial(address), server_hostname="127.0.0.1", session=ticket) as secured:
                connection = RawConnection(secured, access_token=b"guessed-secret-%d" % attempt)
                self.assertEqual(connection.call(OPEN, request).code, pb.ERROR_CODE_PERMISSION_DENIED)
                self.assertEqual(secured.session_reused, ticket is not None)
                ticket = ticket or secured.session

    def test_a_thousand_cost_no_lock_no_term_and_no_entry(self) -> None:
        # A stall of the machine must not cause an election, but a leader overloaded by the attempts would.
        cluster = SecureCluster(self, 3, "--election-timeout-min=2s", "--election-timeout-max=3s")
        cluster.set_policy()
        leader = cluster.leader()
        good = self.enterContext(lockd.Client(cluster.endpoints, ttl=5, tls=cluster.tls("billing-1")))
        held = self.enterContext(good.lock("billing/kept", wait=TIMEOUT))
        term, entries = cluster.metric(leader, "term"), cluster.metric(leader, "last_index")

        tls = cluster.tls("anonymous")
        tls.set_ecdh_curve("prime256v1")
        logins, began = self.GUESSERS * self.LOGINS_EACH, time.monotonic()
        with ThreadPoolExecutor(self.GUESSERS) as pool:
            list(pool.map(self.guess, [cluster.endpoints[leader]] * self.GUESSERS, [tls] * self.GUESSERS))
        seconds = time.monotonic() - began
        print(f"[ measured ] {logins / seconds:.0f} failed logins a second")

        self.assertTrue(held.held)
        self.assertEqual(json.loads(cluster.ask("get", "billing/kept", "--json"))["token"], str(held.token))
        self.assertEqual([cluster.metric(node, "term") for node in range(3)], [term] * 3)
        self.assertLess(cluster.metric(leader, "last_index") - entries, 20 + 4 * seconds)  # entries also advance time
        self.assertEqual(cluster.metric(leader, "requests_denied_total"), logins)
        self.assertTrue(eventually(lambda: 20 <= len(cluster.audit("denied")) < logins))
        self.assertNotIn("guessed-secret", str(cluster.audit("denied")) + cluster.log(leader))
        self.assertLess(len(cluster.log(leader).splitlines()), 50)
        held.release()


unittest.main()
