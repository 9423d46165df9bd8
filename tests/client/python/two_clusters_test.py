"""Tests for a client whose addresses lead to more than one cluster."""
import json
import unittest
from unittest import mock

import lockd
from fake_node import SILENT, FakeNode
from lockd.connection import HELLO
from nodes import PATIENCE, Cluster, eventually, free_address


class TwoClustersTest(unittest.TestCase):
    def extend(self, *timeouts: str) -> None:
        """Makes these timeouts long enough for a loaded machine."""
        for name in timeouts:
            self.enterContext(mock.patch(f"lockd.{name}", PATIENCE))

    def test_refuses_endpoints_of_two_clusters(self) -> None:
        self.extend("cluster_probe._TIMEOUT", "cluster_probe._TIMEOUT_AFTER_FIRST_REPLY")
        clusters = [Cluster(self, 1), Cluster(self, 1)]
        a, b = (cluster.endpoints[0] for cluster in clusters)
        for endpoints in (f"{a},{b}", f"{b},{a}"):
            client = self.enterContext(lockd.Client(endpoints))
            for _ in range(2):
                with self.assertRaises(lockd.Refused) as raised:
                    client.lock("two", wait=0)
                for cluster in clusters:
                    self.assertIn(f"cluster {cluster_id(cluster)}: {cluster.endpoints[0]}", str(raised.exception))
        for cluster in clusters:
            self.assertEqual(json.loads(cluster.ask("sessions", "--json")), [])

        clusters[1].stop(0)
        with client.lock("two", wait=0) as lock:
            self.assertTrue(lock.held)

    def test_does_not_wait_for_dead_or_silent_endpoints(self) -> None:
        # If the client waited for the silent node, these timeouts would outlast the request.
        self.extend("cluster_probe._TIMEOUT", "background._NODE_PATIENCE_MAX")
        silent, node = FakeNode(lambda opcode, request: SILENT), FakeNode()
        self.addCleanup(silent.close)
        self.addCleanup(node.close)
        with lockd.Client([silent.endpoint, free_address(self), node.endpoint], ttl=3600) as client:
            for _ in range(2):
                client.lock("a", wait=0).release()
        self.assertEqual([hello.cluster_id for hello in node.asked(HELLO)], [0, 5], "one probe, one connection")

    def test_reports_a_leader_address_that_leads_to_another_cluster(self) -> None:
        other = Cluster(self, 1)
        address = other.endpoints[0]
        cluster = Cluster(self, 2, f"--client-advertise={address}")
        cause = (f"the leader's advertised address {address} belongs to cluster {cluster_id(other)}, "
                 f"but this node belongs to cluster {cluster_id(cluster)}")
        self.enterContext(mock.patch("lockd.session.PATIENCE", 1.0))
        errors: list[str] = []

        def reports_cause() -> bool:
            """Tries again on each call, because a loaded machine may change the leader or delay the probe."""
            with lockd.Client(cluster.endpoints[1 - cluster.leader()]) as client:
                try:
                    client.lock("a", wait=0).release()
                except lockd.Unavailable as error:
                    errors.append(str(error))
            return any(cause in error for error in errors)

        self.assertTrue(eventually(reports_cause), errors[-1:])
        self.assertEqual(json.loads(other.ask("sessions", "--json")), [])


def cluster_id(cluster: Cluster) -> str:
    return str(json.loads(cluster.ask("status", "--json"))[0]["cluster_id"])


unittest.main()
