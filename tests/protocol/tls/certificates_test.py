"""Revocation, expiry, wrong files, and the certificates of other CAs, on real nodes."""
import datetime
import http.client
import json
import os
import re
import signal
import socket
import ssl
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import pki
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.name import _ASN1Type
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID
from lockd import lock_pb2 as pb
from lockd.core import wire
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually
from raw_connection import RawConnection

SMALL = "--segment-bytes=1MiB"
FEATURE_STANDBY = 8


def subject(*parts) -> x509.Name:
    return x509.Name([x509.NameAttribute(*part) for part in parts])


def common_name(*text_and_type) -> tuple:
    return (NameOID.COMMON_NAME, *text_and_type)


class PkiCluster(SecureCluster):
    """A cluster whose certificates come from `ca`. It trusts `trusted`, or else the root of `ca`."""

    def __init__(self, test, size, *flags, ca=None, node=None, trusted=None) -> None:
        self.ca = ca or pki.Authority()
        self.node = node or self.ca.node()
        self._trusted = trusted or self.ca.issuer or self.ca
        super().__init__(test, size, SMALL, "--crl=authority.crl", *flags)

    def prepare(self) -> None:
        self.node.save(self.folder, "node")
        self.ca.client("admin").save(self.folder, "admin")
        pki.write(self.folder / "authority.crt", self._trusted.pem)
        pki.write(self.folder / "authority.crl", self.ca.crl())

    def install(self, file: str, content: bytes, logged: str, nodes=None) -> None:
        """Replaces a file, and waits until the nodes log one more line with this text."""
        before = {node: self.log(node).count(logged) for node in nodes or self.nodes}
        pki.write(self.folder / file, content)
        for node, count in before.items():
            self.nodes[node].send_signal(signal.SIGHUP)
            self._test.assertTrue(eventually(lambda: self.log(node).count(logged) > count), self.log(node))

    def install_lists(self, content: bytes) -> None:
        self.install("authority.crl", content, "reloaded the revocation lists")

    def await_problem(self, code: str, is_present: bool = True, node: int = 0) -> None:
        name = f'problem{{code="{code}"}}'
        self._test.assertTrue(eventually(lambda: (self.metric(node, name) == 1) == is_present), self.log(node))

    def await_trunks(self) -> None:
        self._test.assertTrue(eventually(lambda: all(self.metric(node, "trunks") == len(self.nodes) - 1 for node in self.nodes)))

    def context(self, certificate: pki.Certificate) -> ssl.SSLContext:
        """Returns a client's context that accepts any node, so that only the node's checks count."""
        certificate.save(self.folder, "raw")
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_ecdh_curve("prime256v1")
        context.load_cert_chain(self.folder / "raw.crt", self.folder / "raw.key")
        return context

    def dial(self, who, node: int = 0, session=None) -> ssl.SSLSocket:
        context = who if isinstance(who, ssl.SSLContext) else self.context(who)
        host, port = self.endpoints[node].split(":")
        return self._test.enterContext(context.wrap_socket(socket.create_connection((host, int(port)), TIMEOUT), session=session))

    def connect(self, who, node: int = 0) -> RawConnection:
        return RawConnection(self.dial(who, node))

    def sent_chain(self) -> bytes:
        shown = subprocess.run(["openssl", "s_client", "-showcerts", "-connect", self.endpoints[0]], stdin=subprocess.DEVNULL,
                               capture_output=True, timeout=TIMEOUT, check=False).stdout
        return b"".join(re.findall(rb"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n", shown, re.DOTALL))

    def served(self) -> bytes:
        host, port = self.endpoints[0].split(":")
        return ssl.get_server_certificate((host, int(port))).encode()


def is_open(connection: RawConnection) -> bool:
    try:
        connection.call(wire.STATUS, pb.StatusRequest())
    except OSError:
        return False
    return True


def open_session(connection: RawConnection, **fields):
    return connection.call(wire.OPEN, pb.OpenSessionRequest(nonce=os.urandom(16), ttl_ms=60_000, **fields))


class RevocationTest(unittest.TestCase):
    def test_a_revoked_client_loses_every_kind_of_connection_but_not_its_session(self) -> None:
        cluster = PkiCluster(self, 3, "--election-timeout-min=2s", "--election-timeout-max=3s")
        cluster.ask("settings", "set", "grace_ms_min=100")
        leader = cluster.leader()
        follower = (leader + 1) % 3
        thief, good = cluster.ca.client("thief"), cluster.ca.client("good")
        stolen = [cluster.connect(thief, node) for node in (leader, follower)]  # the follower relays
        sessions = {str(open_session(connection, grace_ms=100).session_id) for connection in stolen}
        standby = cluster.dial(thief, follower)
        hello = pb.ClientHello(magic=wire.MAGIC, version_min=1, version_max=1, features=FEATURE_STANDBY)
        standby.sendall(wire.frame(wire.HELLO, 0, hello.SerializeToString()))
        self.assertTrue(standby.recv(4096))
        site = http.client.HTTPSConnection(cluster.sites[leader], context=cluster.context(thief), timeout=TIMEOUT)
        self.addCleanup(site.close)
        site.request("GET", "/locks")
        site.getresponse().read()
        kept = cluster.connect(good, leader)
        witness = str(open_session(kept, grace_ms=1000).session_id)

        cluster.install_lists(cluster.ca.crl(thief))
        self.assertTrue(eventually(lambda: not any(map(is_open, stolen))))
        self.assertIn(b"this client has a certificate that is revoked", standby.recv(4096))
        site.request("GET", "/locks")
        self.assertRaises(OSError, site.getresponse)
        self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, thief)
        self.assertIn("closing the connection with client thief", cluster.log(leader))
        self.assertTrue(is_open(kept))

        # The grace of an ordinary disconnect, which starts later and is longer, has ended its session.
        def live() -> set[str]:
            return {session["session_id"] for session in json.loads(cluster.ask("sessions", "--json"))}
        kept.close()
        self.assertTrue(eventually(lambda: witness not in live()))
        self.assertEqual(live(), sessions)
        thief.save(cluster.folder, "thief")
        self.assertIn("it is revoked", cluster.lockctl("get", "a", "--timeout=2s", who="thief").stderr)

    def test_an_open_in_flight_at_the_revocation_starts_no_grace(self) -> None:
        cluster = PkiCluster(self, 1)
        cluster.ask("settings", "set", "grace_ms_min=100")
        # What a relaying node sends when it revokes a client whose open is not answered yet.
        relay = cluster.dial(cluster.node)
        hello = pb.ClientHello(magic=wire.MAGIC, version_min=1, version_max=1, relayed_by=1)
        opening = pb.OpenSessionRequest(nonce=os.urandom(16), ttl_ms=60_000, grace_ms=100)
        relay.sendall(wire.frame(wire.HELLO, 0, hello.SerializeToString()) + wire.frame(wire.OPEN, 1, opening.SerializeToString())
                      + wire.frame(wire.REASON, 0, b""))
        self.assertIn(b"no longer trusts this client", b"".join(iter(lambda: relay.recv(4096), b"")))

        def live() -> set[str]:
            return {session["session_id"] for session in json.loads(cluster.ask("sessions", "--json"))}
        ordinary = cluster.connect(cluster.ca.client("good"))
        witness = str(open_session(ordinary, grace_ms=1000).session_id)
        ordinary.close()
        self.assertTrue(eventually(lambda: witness not in live()))
        self.assertEqual(len(live()), 1)

    def test_a_revoked_node_loses_its_links_and_reports_it(self) -> None:
        cluster = PkiCluster(self, 3)
        own = cluster.ca.node("third").save(cluster.folder, "third")
        cluster.stop(2)
        cluster.start(2, "--certificate=third.crt", "--key=third.key")
        cluster.leader()
        cluster.ask("transfer-leadership", "3")
        cluster.leader()
        relayed = cluster.connect(cluster.ca.client("simple"), 0)
        open_session(relayed)
        cluster.await_trunks()

        cluster.install("authority.crl", cluster.ca.crl(own), "open connections again", nodes=[0])
        self.assertEqual(cluster.log(0).count("closing the connection with node third"), 4)  # both links, and both trunks
        cluster.install("authority.crl", cluster.ca.crl(own), "SIGHUP received")
        cluster.await_problem("certificate_revoked", node=2)
        self.assertEqual(cluster.get(2, "/health")[0], 503)
        self.assertTrue(eventually(lambda: cluster.metric(0, "is_leader") + cluster.metric(1, "is_leader") == 1))
        self.assertTrue(is_open(relayed))

    def test_a_revoked_follower_loses_its_trunk_and_gets_no_new_one(self) -> None:
        cluster = PkiCluster(self, 3, "--election-timeout-min=2s", "--election-timeout-max=3s")
        own = cluster.ca.node("third").save(cluster.folder, "third")
        cluster.stop(2)
        cluster.start(2, "--certificate=third.crt", "--key=third.key")
        cluster.leader()
        cluster.ask("transfer-leadership", "1")
        cluster.leader()
        cluster.await_trunks()
        kept, cut = (cluster.connect(cluster.ca.client("simple"), node) for node in (1, 2))
        renewals = [pb.KeepAliveRequest(session_id=open_session(connection).session_id) for connection in (kept, cut)]
        self.assertTrue(eventually(lambda: cluster.metric(0, "trunk_channels_in") == 2))

        cluster.install("authority.crl", cluster.ca.crl(own), "open connections again", nodes=[0])  # Only the leader knows.
        self.assertTrue(eventually(lambda: (cluster.metric(0, "trunks"), cluster.metric(0, "trunk_channels_in")) == (1, 1)))
        self.assertIsInstance(cut.call(wire.KEEP_ALIVE, renewals[1]), pb.Error)
        self.assertIsInstance(open_session(cut), pb.Error)
        self.assertIsInstance(kept.call(wire.KEEP_ALIVE, renewals[0]), pb.KeepAliveReply)

    def test_a_revoked_intermediate_counts_for_open_and_resumed_connections(self) -> None:
        cluster = PkiCluster(self, 1)
        team = cluster.ca.intermediate("team")
        context = cluster.context(team.client("alice"))
        first = cluster.dial(context)
        connections = [RawConnection(first)]
        ticket = first.session
        second = cluster.dial(context, session=ticket)
        connections.append(RawConnection(second))
        self.assertTrue(second.session_reused)

        cluster.install("authority.crl", cluster.ca.crl(cluster.ca.client("other")), "and closed 0")
        self.assertTrue(all(map(is_open, connections)))
        self.assertTrue(cluster.dial(context, session=ticket).session_reused)
        cluster.install_lists(cluster.ca.crl(team, encoding=pki.DER))
        self.assertTrue(eventually(lambda: not any(map(is_open, connections))))
        self.assertRaisesRegex(OSError, "REVOKED", lambda: RawConnection(cluster.dial(context, session=ticket)))

        # Being in the CA file does not protect an intermediate, or the one below it.
        lower = team.intermediate("lower")
        cluster.install("authority.crt", cluster.ca.pem + team.pem + lower.pem, "reloaded the CA")
        self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, lower.client("bob"))

    def test_a_resumed_relay_is_verified_like_a_new_one(self) -> None:
        """The test plays a follower without trunks. e2e/rolling_upgrade_test.py covers a leader without them."""
        cluster = PkiCluster(self, 3)
        leader = cluster.leader()
        team = cluster.ca.intermediate("team")
        context, (host, port) = cluster.context(team.node("other")), cluster.peers[leader].split(":")
        relays, ticket = [], None
        for _ in range(2):
            plain = socket.create_connection((host, int(port)), TIMEOUT)
            plain.sendall(b"LOCKDRL1")
            secured = self.enterContext(context.wrap_socket(plain, session=ticket))
            relays.append(RawConnection(secured))
            self.assertEqual(secured.session_reused, ticket is not None)
            ticket = secured.session

        cluster.install("authority.crl", cluster.ca.crl(cluster.ca.client("other")), "and closed 0")
        self.assertTrue(all(map(is_open, relays)))
        cluster.install("authority.crl", cluster.ca.crl(team), "and closed 2", nodes=[leader])
        self.assertTrue(eventually(lambda: not any(map(is_open, relays))))

    def test_a_replaced_ca_closes_its_connections_and_a_ca_needs_no_list(self) -> None:
        cluster = PkiCluster(self, 1)
        old, new = cluster.ca, pki.Authority()  # with the same name
        context = cluster.context(old.client("thief"))
        secured = cluster.dial(context)
        stolen = [RawConnection(secured), *(cluster.connect(context) for _ in range(50))]
        ticket = secured.session
        cluster.install("authority.crt", old.pem + new.pem, "and closed 0")
        kept = cluster.connect(new.client("good"))
        self.assertTrue(all(map(is_open, stolen)))

        new.node().save(cluster.folder, "node")
        cluster.install("authority.crl", old.crl() + new.crl(), "new connections use")
        cluster.install("authority.crt", new.pem, "and closed 51")
        self.assertFalse(any(map(is_open, stolen)))
        self.assertRaises(OSError, lambda: RawConnection(cluster.dial(context, session=ticket)))
        self.assertTrue(is_open(kept))

        # The old CA's list is reported, but does not prevent a restart.
        cluster.stop(0)
        cluster.start(0)
        self.assertTrue(eventually(lambda: "clients at" in cluster.log(0).split("stopped")[-1]), cluster.log(0))
        cluster.await_problem("tls_files_rejected")


class DeltaListTest(unittest.TestCase):
    def test_lists_combine_as_in_openssl(self) -> None:
        cluster = PkiCluster(self, 1)
        points = [x509.DistributionPoint([x509.UniformResourceIdentifier(f"urn:list:{name}")], None, None, None) for name in "ab"]
        ca, hold, lift = cluster.ca, x509.ReasonFlags.certificate_hold, x509.ReasonFlags.remove_from_crl
        client = ca.client("alice", extensions=[(x509.FreshestCRL(points[:1]), False),
                                                (x509.CRLDistributionPoints(points[:1]), False)]).save(cluster.folder, "alice")

        def delta(base, reason):
            number = x509.load_pem_x509_crl(base).extensions.get_extension_for_class(x509.CRLNumber).value.crl_number
            return ca.crl(client, reason=reason, extensions=[(x509.DeltaCRLIndicator(number), True)])

        def part(point, *revoked):
            scope = x509.IssuingDistributionPoint(point.full_name, None, False, False, None, False, False)
            return ca.crl(*revoked, extensions=[(scope, True)])

        def check(is_revoked, *lists):
            cluster.install_lists(b"".join(lists))
            done = subprocess.run(["openssl", "verify", "-crl_check", "-use_deltas", "-extended_crl", "-CAfile", "authority.crt",
                                   "-CRLfile", "authority.crl", "alice.crt"],
                                  cwd=cluster.folder, capture_output=True, text=True, check=False)
            self.assertIn("certificate revoked" if is_revoked else "alice.crt: OK", done.stdout + done.stderr)
            if is_revoked:
                self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, client)
            else:
                self.assertTrue(is_open(cluster.connect(client)))

        held = ca.crl(client, reason=hold, age=600)
        check(True, held)
        lifted = delta(held, lift)
        check(False, held, lifted)
        held_again = delta(held, hold)
        check(True, held_again, lifted, held)
        check(False, held, ca.crl())
        empty = ca.crl()
        check(False, held_again, empty)  # The delta is outdated.
        check(True, empty, delta(empty, hold))
        check(True, ca.crl(client, reason=hold), delta(ca.crl(), lift))  # The base of the delta is missing.
        check(True, ca.crl(client), lifted)
        check(True, part(points[0], client), part(points[1]))


class WrongFilesTest(unittest.TestCase):
    def test_a_wrong_list_keeps_the_previous_one(self) -> None:
        cluster = PkiCluster(self, 1)
        ca, thief = cluster.ca, cluster.ca.client("thief")
        good = ca.crl(thief)
        cluster.install_lists(good)
        delta = ca.crl(extensions=[(x509.DeltaCRLIndicator(1), True)])
        for content, why in ((b"", "contains no revocation list"), (ca.pem, "contains no revocation list"),
                             (ca.crl() + good[:100], "incomplete or damaged"), (ca.crl(encoding=pki.DER)[:-1], "contains no"),
                             (pki.Authority().crl(), "is not signed by a trusted CA"), (delta, "a delta list without")):
            with self.subTest(why):
                cluster.install("authority.crl", content, why)
                cluster.await_problem("tls_files_rejected")
                self.assertEqual(cluster.metric(0, "tls_files_rejected"), 1)
                self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, thief)
        self.assertEqual(cluster.get(0, "/health")[0], 200)
        cluster.install_lists(good + delta)
        cluster.await_problem("tls_files_rejected", False)
        self.assertEqual(cluster.metric(0, "tls_files_rejected"), 0)

        cluster.stop(0)
        pki.write(cluster.folder / "authority.crl", b"")
        cluster.start(0)
        self.assertTrue(eventually(lambda: "contains no revocation list" in cluster.log(0).split("stopped")[-1]))
        self.assertNotIn("clients at", cluster.log(0).split("stopped")[-1])

    def test_an_older_or_omitted_list_undoes_no_revocation(self) -> None:
        cluster = PkiCluster(self, 1)
        ca, second = cluster.ca, pki.Authority("second")
        thief, other = ca.client("thief"), second.client("other")
        cluster.install("authority.crt", ca.pem + second.pem, "reloaded the CA")
        older = [ca.crl() for _ in range(254)][-1]  # number 255, and the next has two bytes
        cluster.install_lists(ca.crl(thief))
        for content, why in ((older, "is older than the one in use"), (second.crl(), "lacks the list of"),
                             (older + second.crl(other), "is older than the one in use")):
            cluster.install("authority.crl", content, why)
            self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, thief)
        self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, other)

        # A newer list may lift a revocation, and a list may leave together with its CA.
        pki.write(cluster.folder / "authority.crt", ca.pem)
        cluster.install_lists(ca.crl())
        cluster.await_problem("tls_files_rejected", False)
        self.assertTrue(is_open(cluster.connect(thief)))

    def test_each_part_of_a_split_list_is_judged_alone(self) -> None:
        cluster = PkiCluster(self, 1)
        ca, thief, other = cluster.ca, cluster.ca.client("thief"), cluster.ca.client("other")

        def part(name, *revoked, base=None):
            scope = x509.IssuingDistributionPoint([x509.UniformResourceIdentifier(f"urn:{name}")], None, False, False, None,
                                                  False, False)
            return ca.crl(*revoked, extensions=[(scope, True), *([(x509.DeltaCRLIndicator(base), True)] if base else [])])

        older = part("a")
        newer = part("a", thief)  # number 3
        for case, content, why in (("an older part", lambda: older, "is older than the one in use"),
                                   ("an omitted part", lambda: b"", "lacks the list of"),
                                   ("a delta of a newer base", lambda: older + part("a", base=3), "a delta list without"),
                                   ("a delta alone", lambda: part("a", base=3), "a delta list without")):
            with self.subTest(case):
                cluster.install_lists(newer + part("b"))
                cluster.await_problem("tls_files_rejected", False)
                cluster.install_lists(content() + part("b", other))
                self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, thief)
                self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, other)
                cluster.await_problem("tls_files_rejected")
                self.assertIn(why, cluster.get(0, "/health")[1])

        # The CA may join its parts again.
        cluster.install_lists(ca.crl(thief, other))
        cluster.await_problem("tls_files_rejected", False)

    def test_a_full_list_that_another_in_the_file_replaces_is_reported(self) -> None:
        cluster = PkiCluster(self, 1)
        ca, thief = cluster.ca, cluster.ca.client("thief")
        cluster.install_lists(ca.crl(thief) + ca.crl(thief))
        self.assertNotIn("several full lists", cluster.log(0))
        cluster.install("authority.crl", ca.crl(thief) + ca.crl(), "lacks 1 of the revocations")
        cluster.stop(0)
        cluster.start(0)
        self.assertTrue(eventually(lambda: "several full lists" in cluster.log(0).split("stopped")[-1]), cluster.log(0))

    def test_a_wrong_certificate_or_ca_file_replaces_nothing_and_blocks_no_other_file(self) -> None:
        cluster = PkiCluster(self, 1)
        ca, revoked = cluster.ca, cluster.ca.node()
        cluster.install_lists(ca.crl(revoked))
        for wrong, why in ((ca.node(hosts=["elsewhere"]), "is not valid for 127.0.0.1"), (revoked, "is revoked by"),
                           (ca.node(uris=["lockd:node:2"]), "is for node 2, but this is node 1"),
                           (ca.node(usages=[pki.SERVER]), "is not for a node"), (ca.client("alice"), "is a client certificate"),
                           (ca.node(key=ec.generate_private_key(ec.SECP256K1())), "fails in a TLS 1.3 handshake"),
                           (ca.node(age=-3600), "not yet valid"), (ca.node(age=9, seconds=-5), "has expired"),
                           (pki.Authority().node(), "is not signed by a CA in")):
            with self.subTest(why):
                pki.write(cluster.folder / "node.key", wrong.key_pem)
                cluster.install("node.crt", wrong.pem, why)
                self.assertEqual(cluster.served(), cluster.node.pem)

        thief, second = ca.client("thief"), pki.Authority("second")
        cluster.install_lists(ca.crl(thief))
        self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, thief)
        cluster.install("authority.crt", ca.pem + second.pem, "reloaded the CA")
        kept = cluster.connect(second.client("good"))

        cluster.node.save(cluster.folder, "node")
        for content, why in ((cluster.node.pem, "not that of a CA"), (ca.pem + second.pem[:200], "incomplete or damaged"),
                             (second.pem, "is not signed by a CA in")):
            cluster.install("authority.crt", content, why)
        renewed = ca.node()
        pki.write(cluster.folder / "node.key", renewed.key_pem)
        cluster.install("node.crt", renewed.pem, "new connections use")
        self.assertEqual(cluster.served(), renewed.pem)
        self.assertTrue(is_open(kept))
        cluster.await_problem("tls_files_rejected")

    def test_a_proxy_header_is_named(self) -> None:
        for header in b"PROXY TCP4 192.0.2.1 192.0.2.2 50000 7420\r\n", b"\r\n\r\n\0\r\nQUIT\n\x20\0\0\0":
            secure, plain = SecureCluster(self, 1, SMALL), Cluster(self, 1, SMALL)
            replies = []
            for cluster in secure, plain:
                host, port = cluster.endpoints[0].rsplit(":", 1)
                with socket.create_connection((host, int(port)), TIMEOUT) as connection:
                    connection.sendall(header)
                    replies.append(connection.makefile("rb").read())
            self.assertTrue(eventually(lambda: "sends a PROXY protocol header" in secure.log(0)), secure.log(0))
            self.assertIn(b"sends a PROXY protocol header", replies[1])

    def test_both_sides_explain_a_mix_of_plain_and_tls_nodes(self) -> None:
        cluster = Cluster(self, 3, SMALL)
        ca = pki.Authority()
        ca.node().save(cluster.folder, "node")
        pki.write(cluster.folder / "authority.crt", ca.pem)
        cluster.stop(0)
        cluster.start(0, "--certificate=node.crt", "--key=node.key", "--authority=authority.crt")
        self.assertTrue(eventually(lambda: "accepts only TLS" in cluster.log(2)), cluster.log(2))
        self.assertTrue(eventually(lambda: "does not speak TLS" in cluster.log(0)), cluster.log(0))


class ExpiryTest(unittest.TestCase):
    def test_expiry_is_announced_and_reported_and_closes_nothing(self) -> None:
        cluster = PkiCluster(self, 1)
        ca = cluster.ca
        self.assertEqual(cluster.metric(0, "certificate_expiry_timestamp_seconds"), cluster.node.expiry)
        self.assertEqual(cluster.metric(0, "authority_expiry_timestamp_seconds"), ca.expiry)
        for minutes, is_due in ((5, True), (20, False)):  # of one hour
            hourly = ca.node(seconds=60 * minutes, age=3600 - 60 * minutes)
            pki.write(cluster.folder / "node.key", hourly.key_pem)
            cluster.install("node.crt", hourly.pem, "new connections use")
            cluster.await_problem("certificate_expiring", is_due)
            self.assertEqual(cluster.get(0, "/health")[0], 200)
        self.assertEqual(cluster.log(0).count("the certificate in node.crt expires at"), 1)

        thief = ca.client("thief")
        stolen, kept = cluster.connect(thief), cluster.connect(ca.client("brief", seconds=6))
        brief = ca.intermediate("brief", seconds=6)
        node = brief.node()
        pki.write(cluster.folder / "node.key", node.key_pem)
        cluster.install("node.crt", node.chain(), "new connections use")
        cluster.await_problem("certificate_expired")
        self.assertEqual(cluster.metric(0, "certificate_expiry_timestamp_seconds"), brief.expiry)
        self.assertEqual(cluster.get(0, "/health")[0], 503)

        cluster.install("authority.crl", ca.crl(thief, seconds=-5), "and closed 1")
        cluster.await_problem("revocation_list_expired")
        self.assertEqual((is_open(stolen), is_open(kept)), (False, True))
        self.assertIn("the certificate in node.crt expired at", cluster.log(0))

        ca.node().save(cluster.folder, "node")
        cluster.nodes[0].send_signal(signal.SIGHUP)
        self.assertTrue(eventually(lambda: cluster.get(0, "/health")[0] == 200))
        cluster.ask("get", "a")

    def test_a_client_that_connects_near_the_end_of_its_certificate_is_reported(self) -> None:
        cluster = PkiCluster(self, 1)

        def hourly(name, minutes):
            return cluster.ca.client(name, seconds=60 * minutes, age=3600 - 60 * minutes)

        cluster.connect(hourly("renewed", 20))
        self.assertEqual(cluster.metric(0, "expiring_client_handshakes_total"), 0)
        late = hourly("late", 5)
        self.assertTrue(is_open(cluster.connect(late)))
        self.assertEqual(cluster.get(0, "/health", cluster.context(hourly("browser", 5)))[0], 200)
        self.assertTrue(eventually(lambda: cluster.metric(0, "expiring_client_handshakes_total") == 2))
        cluster.nodes[0].send_signal(signal.SIGHUP)
        self.assertTrue(eventually(lambda: "client browser expires" in cluster.log(0)), cluster.log(0))
        end = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(late.expiry))
        self.assertIn(f"the certificate of client late expires at {end}", cluster.log(0))
        self.assertNotIn("client renewed", cluster.log(0))

    def test_lockd_certificates_names_the_files_that_are_due(self) -> None:
        folder, ca = Path(self.enterContext(tempfile.TemporaryDirectory())), pki.Authority()
        ca.save(folder, "authority")
        ca.node().save(folder, "node")
        ca.client("late", seconds=pki.DAY, age=89 * pki.DAY).save(folder, "late")

        def report(*flags) -> str:
            return subprocess.run([BIN / "lockd", "certificates", folder, *flags], capture_output=True, text=True, check=True).stdout

        self.assertRegex(report(), r"\Awarning: .*/late.crt expires at .* --renew late\n\Z")
        self.assertNotIn("warning", report("--renew", "late"))

    def test_lockd_certificates_names_a_ca_that_is_due_and_refuses_an_expired_one(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

        def run(seconds: int, *flags: str) -> subprocess.CompletedProcess[str]:
            ca = pki.Authority(seconds=seconds, age=364 * pki.DAY)
            ca.save(folder, "authority")
            self.node = ca.node().save(folder, "node")
            return subprocess.run([BIN / "lockd", "certificates", folder, *flags], capture_output=True, text=True, check=False)

        self.assertRegex(run(pki.DAY, "--renew=node").stdout, r"(?s)renewed.*warning: \S*/authority.crt expires at .*Replacing the CA")
        self.assertRegex(run(-60).stdout, r"warning: \S*/authority.crt expired at .*Replacing the CA")
        for flag in "--renew=node", "--clients=new":
            refused = run(-60, flag)
            self.assertNotEqual(refused.returncode, 0, refused.stdout)
            self.assertRegex(refused.stderr, r"authority.crt expired at .*Replacing the CA")
            self.assertEqual(((folder / "node.crt").read_bytes(), (folder / "new.crt").exists()), (self.node.pem, False))

    def test_a_ca_that_is_renewed_with_its_key_ends_the_warning(self) -> None:
        cluster = PkiCluster(self, 1, ca=pki.Authority(seconds=10 * pki.DAY, age=3650 * pki.DAY))
        cluster.await_problem("authority_expiring")
        cluster.install("authority.crt", cluster.ca.pem + pki.Authority(key=cluster.ca.key).pem, "reloaded the CA")
        cluster.await_problem("authority_expiring", False)

    def test_an_intermediate_that_is_renewed_in_the_ca_file_takes_over(self) -> None:
        root = pki.Authority()
        issuing = root.intermediate("issuing")
        cluster = PkiCluster(self, 1, ca=issuing)
        old = root.intermediate("issuing", key=issuing.key, seconds=6)
        cluster.install("authority.crt", root.pem + old.pem + issuing.pem, "reloaded the CA")
        cluster.install("node.crt", cluster.node.pem, "new connections use")
        pki.write(cluster.folder / "root.crt", root.pem)
        time.sleep(max(0, old.expiry + 1 - time.time()))
        self.assertEqual(cluster.sent_chain(), cluster.node.pem + issuing.pem)
        cluster.ask("lock", "a", "--authority=root.crt", "--", "true")


class OtherAuthoritiesTest(unittest.TestCase):
    def principal(self, cluster: PkiCluster, certificate: pki.Certificate, node: int = 0) -> str:
        """Returns the principal that a denial names."""
        denial = cluster.connect(certificate, node).call(wire.GET, pb.GetLockRequest(name=b"a"))
        self.assertEqual(denial.code, pb.ERROR_CODE_PERMISSION_DENIED, denial)
        return denial.message.decode().removeprefix("permission denied: ").split(" may not ")[0]

    def test_vault_with_its_issuing_ca_as_the_trust_anchor(self) -> None:
        root = pki.Authority("example.com")
        issuing = root.intermediate("example.com Intermediate Authority", key=rsa.generate_private_key(65537, 2048))
        node = issuing.issue("lockd.example.com", hosts=["lockd.example.com", "127.0.0.1"], age=30,
                             key_usages=["digital_signature", "key_encipherment", "key_agreement"],
                             key=rsa.generate_private_key(65537, 2048))
        cluster = PkiCluster(self, 1, "--node-identities=lockd.example.com", ca=issuing, node=node, trusted=issuing)
        cluster.ask("lock", "a", "--", "true")
        self.assertRaisesRegex(OSError, "UNKNOWN_CA", cluster.connect, root.intermediate("sister").client("admin"))

    def test_a_node_sends_its_intermediates_but_no_root(self) -> None:
        root = pki.Authority()
        issuing = root.intermediate("issuing")
        cluster = PkiCluster(self, 1, ca=issuing)
        self_signed = pki.Authority("issuing", key=issuing.key, seconds=999 * pki.DAY)  # as while a root is being replaced
        for chain, trusted in ((issuing.pem + root.pem, root.pem), (b"", root.pem + issuing.pem),
                               (b"", root.pem + issuing.pem + self_signed.pem)):
            cluster.stop(0)
            pki.write(cluster.folder / "node.crt", cluster.node.pem + chain)
            pki.write(cluster.folder / "authority.crt", trusted)
            cluster.start(0)
            cluster.leader()
            self.assertEqual(cluster.sent_chain(), cluster.node.pem + issuing.pem)
        plain = PkiCluster(self, 1)
        self.assertEqual(plain.sent_chain(), plain.node.pem)

    def test_principals_and_node_identities(self) -> None:
        # As with step-ca, the root is trusted, and the intermediate signs the certificates and the list.
        ca = pki.Authority("Smallstep Root CA").intermediate("Smallstep Intermediate CA")
        spiffe = subject((NameOID.COUNTRY_NAME, "US"), (NameOID.ORGANIZATION_NAME, "SPIRE"))
        node = ca.issue(spiffe, uris=["spiffe://example.org/lockd"], hosts=["127.0.0.1"], seconds=3600)
        cluster = PkiCluster(self, 3, "--node-identities=other, spiffe://example.org/lockd", ca=ca, node=node)
        cluster.set_policy()
        leader = cluster.leader()
        provisioner = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.3.6.1.4.1.37476.9000.64.1"), b"\x30\x03\x02\x01\x01")
        upn = x509.OtherName(x509.ObjectIdentifier("1.3.6.1.4.1.311.20.2.3"), b"\x0c\x0aalice@corp")
        directory = subject((NameOID.DOMAIN_COMPONENT, "corp"), common_name("Users"), common_name("alice"))
        rows = [  # a certificate, its principal, and its principal without modern_principals
            (ca.issue("step", hosts=["step"], extensions=[(provisioner, False)]), "step", "step"),
            (ca.issue(spiffe, uris=["spiffe://example.org/shop"], hosts=["shop"]), "spiffe://example.org/shop", "anonymous"),
            (ca.issue("", hosts=["shop.default.svc", "shop"], usages=[]), "shop.default.svc", "anonymous"),  # cert-manager
            (ca.issue(directory, other_names=[upn], usages=[ExtendedKeyUsageOID.EMAIL_PROTECTION, pki.CLIENT]), "alice", "Users"),
            (ca.client(subject(common_name("bob", _ASN1Type.BMPString))), "bob", "\0b\0o\0b"),
            (ca.client("admin\0x", hosts=["admin"]), "anonymous", "admin\0x"),
            (ca.client("", uris=["billing-" + "x" * 121]), "anonymous", "anonymous"),
            (ca.client("", uris=["lockd:cluster:lockd"], hosts=["host"]), "host", "anonymous"),
        ]
        for column, value in ((1, "1"), (2, "0")):
            cluster.ask("settings", "set", f"modern_principals={value}")
            cluster.leader()
            for row in rows:
                for node_index in (leader, (leader + 1) % 3):  # direct and relayed
                    self.assertEqual(self.principal(cluster, row[0], node_index), row[column])
            status, page = cluster.get(leader, "/explain/a", cluster.context(rows[3][0]))
            self.assertEqual((status, f"{rows[3][column]} may not" in page), (403, True), page)

        host, port = cluster.peers[0].split(":")
        with socket.create_connection((host, int(port)), TIMEOUT) as plain:
            self.assertRaises(OSError, RawConnection, plain, cluster.context(rows[1][0]))
        self.assertTrue(eventually(lambda: cluster.metric(0, "tls_failures_total") > 0))
        cluster.install_lists(ca.crl(rows[0][0]))
        self.assertRaisesRegex(OSError, "REVOKED", cluster.connect, rows[0][0])


class CommandTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.run_command("--hosts=node-a, 10.0.0.3", "--clients=alice, bob,", "--days=30")

    def run_command(self, *flags: str, status: int = 0) -> str:
        done = subprocess.run([BIN / "lockd", "certificates", self.folder, *flags], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout + done.stderr

    def read(self, name: str) -> x509.Certificate:
        return x509.load_pem_x509_certificate((self.folder / f"{name}.crt").read_bytes())

    def test_a_linked_list_is_written_through_its_link(self) -> None:
        link, target = self.folder / "authority.crl", Path(self.enterContext(tempfile.TemporaryDirectory())) / "list"
        target.write_bytes(link.read_bytes())
        link.unlink()
        link.symlink_to(target)
        self.run_command("--revoke=alice")
        self.assertEqual((link.is_symlink(), len(x509.load_pem_x509_crl(target.read_bytes()))), (True, 1))

    def test_a_host_with_a_final_dot_is_also_listed_without_it(self) -> None:
        self.run_command("--renew=node", "--hosts=node-b.example.")
        names = self.read("node").extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        self.assertLessEqual({"node-b.example.", "node-b.example"}, set(names.get_values_for_type(x509.DNSName)))

    def days(self, name: str) -> int:
        left = self.read(name).not_valid_after.replace(tzinfo=datetime.timezone.utc).timestamp() - time.time()
        return round(left / pki.DAY)

    def revoked(self) -> set[int]:
        crl = x509.load_pem_x509_crl((self.folder / "authority.crl").read_bytes())
        self.assertTrue(crl.is_signature_valid(self.read("authority").public_key()))
        return {entry.serial_number for entry in crl}

    def files(self) -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in self.folder.iterdir()}

    def test_renewal_keeps_names_lifetime_and_permissions(self) -> None:
        self.assertEqual([self.days(name) for name in ("authority", "node", "alice")], [3650, 30, 30])
        (self.folder / "node.key").chmod(0o640)
        before, old = self.files(), self.read("node")
        self.run_command("--renew=node")
        self.assertEqual({name for name, content in self.files().items() if content != before.get(name)},
                         {"node.crt", "node.key", "issued.txt"})
        self.assertEqual(*(each.extensions.get_extension_for_class(x509.SubjectAlternativeName) for each in (old, self.read("node"))))
        self.assertEqual((self.days("node"), (self.folder / "node.key").stat().st_mode & 0o777), (30, 0o640))
        self.run_command("--renew=node,alice", "--hosts=node-b", "--days=7")
        self.assertEqual([self.days(name) for name in ("node", "alice", "bob")], [7, 7, 30])
        self.assertIn(x509.DNSName("node-b"), self.read("node").extensions.get_extension_for_class(x509.SubjectAlternativeName).value)

    def test_revocation_covers_renewed_and_deleted_certificates(self) -> None:
        self.assertEqual(self.revoked(), set())
        serials = {self.read("alice").serial_number}
        self.run_command("--renew=alice")
        serials.add(self.read("alice").serial_number)
        for file in ("alice.crt", "alice.key"):
            (self.folder / file).unlink()
        self.assertIn("revoked 2 certificates of alice", self.run_command("--revoke=alice", "--renew=alice"))
        self.assertEqual(self.revoked(), serials)
        subprocess.run("openssl verify -crl_check -CAfile authority.crt -CRLfile authority.crl alice.crt".split(),
                       cwd=self.folder, check=True, capture_output=True)

    def test_revoking_the_nodes_certificate_explains_the_order(self) -> None:
        self.assertIn("on every node before the list", self.run_command("--revoke=node", "--renew=node"))

    def test_a_lost_file_loses_no_revocation_silently(self) -> None:
        alice, bob, node = (self.read(name).serial_number for name in ("alice", "bob", "node"))
        self.run_command("--revoke=alice")
        (self.folder / "authority.crl").unlink()
        self.assertIn("rebuilt from issued.txt", self.run_command("--revoke=bob"))
        self.assertEqual(self.revoked(), {alice, bob})
        (self.folder / "issued.txt").unlink()
        self.run_command("--revoke=node")
        self.assertEqual(self.revoked(), {alice, bob, node})
        for file in ("issued.txt", "authority.crl"):  # A stored directory can lack them.
            (self.folder / file).unlink()
        self.assertIn("warning: authority.crl and issued.txt were both missing", self.run_command("--revoke=bob"))
        self.assertEqual(self.revoked(), {bob})

    def test_a_mistake_changes_nothing(self) -> None:
        before = self.files()
        for flag, why in (("--revoke=alice,carol", 'no certificate of "carol"'), ("--renew=carol", 'no certificate of "carol"'),
                          ("--renew=authority", "reserved"), ("--revoke=../x", "not a valid client name"), ("--days=0", "--days")):
            self.assertIn(why, self.run_command(flag, status=2))
        self.assertEqual(self.files(), before)
        for file, why in (("authority.crl", "copy it back from a node"), ("issued.txt", "line 1 is neither")):
            (self.folder / file).write_text("damaged\n")
            self.assertIn(why, self.run_command("--revoke=bob", status=12))
            self.assertEqual(self.files(), {**before, file: b"damaged\n"})
            (self.folder / file).write_bytes(before[file])

    def test_a_node_takes_the_list_of_the_command(self) -> None:
        flags = (f"--{flag}={self.folder / file}" for flag, file in (
            ("certificate", "node.crt"), ("key", "node.key"), ("authority", "authority.crt"), ("crl", "authority.crl")))
        self.run_command("--revoke=alice")
        cluster = Cluster(self, 1, SMALL, "--tls=optional", *flags)
        for name, status in (("bob", 0), ("alice", 3)):
            done = cluster.lockctl("get", "a", f"--authority={self.folder}/authority.crt", f"--key={self.folder}/{name}.key",
                                   f"--certificate={self.folder}/{name}.crt", *(["--timeout=2s"] if status else []))
            self.assertEqual(done.returncode, status, done.stderr)


unittest.main()
