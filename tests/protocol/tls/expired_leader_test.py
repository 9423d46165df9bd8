"""The leadership leaves a node whose certificate has expired, but only for one that clients can use."""
import json
import signal
import time
import unittest

import lockd
import pki
from nodes import TIMEOUT, SecureCluster, eventually

BRIEF_S = 6
STEADY = ("--election-timeout-min=2s", "--election-timeout-max=3s")  # An expired node cannot dial again after a pause.


class OwnFilesCluster(SecureCluster):
    """Each node has its own certificate and CA file."""

    def __init__(self, test):
        self.ca = pki.Authority()
        super().__init__(test, 3, "--segment-bytes=1MiB", *STEADY)

    def prepare(self):
        self.ca.client("admin").save(self.folder, "admin")
        for name in "authority", "ca0", "ca1", "ca2":
            pki.write(self.folder / f"{name}.crt", self.ca.pem)
        for node in range(3):
            self.ca.node().save(self.folder, f"node{node}")

    def start(self, node, *flags, programs=None):
        super().start(node, f"--certificate=node{node}.crt", f"--key=node{node}.key", f"--authority=ca{node}.crt", *flags,
                      programs=programs)

    def install(self, node, certificate):
        certificate.save(self.folder, f"node{node}")
        self.nodes[node].send_signal(signal.SIGHUP)
        self._test.assertTrue(eventually(lambda: self.metric(node, "certificate_expiry_timestamp_seconds") == certificate.expiry))

    def await_unusable(self, node):
        self._test.assertTrue(eventually(lambda: "_expired" in self.get(node, "/health")[1]))

    def elections(self):
        return sum(self.log(node).count("elected leader") for node in range(3))


class ExpiredLeaderTest(unittest.TestCase):
    def setUp(self):
        self.cluster = OwnFilesCluster(self)
        self.first = self.cluster.leader()
        self.holder = self.enterContext(lockd.Client(self.cluster.endpoints, ttl=TIMEOUT, tls=self.cluster.tls("admin")))
        self.job = self.enterContext(self.holder.lock("job"))

    def assert_serves(self):
        self.cluster.ask("lock", "other", "--", "true")
        self.job.set_value(b"still held")

    def test_a_renewal_misses_the_leader(self):
        cluster, first = self.cluster, self.first
        cluster.install(first, cluster.ca.node(seconds=BRIEF_S))
        cluster.await_unusable(first)
        self.assert_serves()
        self.assertIn("this node's certificate has expired", cluster.log(first))

        def is_refused():
            done = cluster.lockctl("transfer-leadership", str(first + 1))
            return done.returncode == 4 and "renew it first" in done.stderr

        self.assertTrue(eventually(is_refused))
        cluster.install(first, cluster.ca.node())
        self.assertTrue(eventually(lambda: cluster.lockctl("transfer-leadership", str(first + 1)).returncode == 0))
        self.assert_serves()
        self.assertEqual(cluster.leader(), first)

    def test_a_renewal_of_the_ca_misses_the_leader(self):
        cluster, first = self.cluster, self.first
        pki.write(cluster.folder / f"ca{first}.crt", pki.Authority(key=cluster.ca.key, seconds=BRIEF_S).pem)
        cluster.nodes[first].send_signal(signal.SIGHUP)
        cluster.await_unusable(first)
        self.assert_serves()

    def test_holders_survive_the_expiry_of_a_shared_certificate(self):
        cluster = self.cluster
        elections, shared = cluster.elections(), cluster.ca.node(seconds=BRIEF_S + 4)
        for node in range(3):
            cluster.install(node, shared)
        for node in range(3):
            cluster.await_unusable(node)
        time.sleep(3)  # Reports are sent every second.
        self.job.set_value(b"still held")
        self.assertEqual(cluster.elections(), elections)

        renewed = (self.first + 1) % 3
        cluster.install(renewed, cluster.ca.node())
        self.assert_serves()

        def leads():  # Until then, the node relays over its trunk.
            status = json.loads(cluster.lockctl("status", "--json", "--endpoints", cluster.endpoints[renewed]).stdout or "[]")
            return (str(renewed + 1), "leader") in [(each["node_id"], each.get("role")) for each in status]

        self.assertTrue(eventually(leads))


unittest.main()
