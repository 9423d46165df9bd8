"""Real nodes with default timeouts, and with slow disks, slow links or a starved leader."""
import json
import os
import sys
import unittest
from pathlib import Path

from nodes import Cluster, eventually

sys.path.append(str(Path(__file__).parents[2] / "tests/bench/failover"))
from slowness import SlowLinks, require_own_network, slow_syncs, starved

SMALL = "--segment-bytes=1MiB"


class FarCluster(Cluster):
    def prepare(self):
        self.peers = [peer.replace("127.0.0.1", SlowLinks.FAR) for peer in self.peers]

    def start(self, node):
        super().start(node, f"--peer-advertise={self.peers[node]}", "--tls=optional",
                      "--peer-listen=" + self.peers[node].replace(SlowLinks.FAR, SlowLinks.NEAR))


class SlowClusterTest(unittest.TestCase):
    def expect_grant(self, cluster):
        self.assertTrue(eventually(lambda: cluster.lockctl("lock", "--ttl=60s", "x", "--", "true").returncode == 0),
                        [cluster.log(node) for node in cluster.nodes])

    def test_a_failover_with_syncs_of_700_ms(self):
        cluster = Cluster(self, 3, SMALL)
        leader = cluster.leader()
        for node in set(cluster.nodes) - {leader}:
            self.enterContext(slow_syncs(cluster.nodes[node], 0.7))
        cluster.kill(leader)
        self.expect_grant(cluster)

    def test_nodes_connect_and_elect_with_round_trips_of_700_ms(self):
        links = self.enterContext(SlowLinks())
        cluster = FarCluster(self, 3, SMALL)
        leader = cluster.leader()
        links.round_trip = 0.7
        cluster.kill(leader)
        cluster.kill((leader + 1) % 3)
        cluster.start(leader)
        self.expect_grant(cluster)

    def test_the_leadership_leaves_a_starved_node(self):
        cluster = Cluster(self, 3, SMALL)
        leader = cluster.leader()

        def has_moved():
            return int(json.loads(cluster.get(leader, "/health")[1])["leader_id"] or 0) not in (0, leader + 1)

        with starved(cluster.nodes[leader]):
            self.assertTrue(eventually(has_moved), cluster.log(leader))
            self.expect_grant(cluster)


if __name__ == "__main__":
    if "HAS_OWN_NETWORK" not in os.environ:
        os.execvpe("unshare", ["unshare", "--net", sys.executable, *sys.argv], {**os.environ, "HAS_OWN_NETWORK": "1"})
    require_own_network()
    unittest.main()
