"""Real nodes on a network that only half works. Each test has its own network namespace, which needs root."""
import ctypes
import os
import subprocess
import tempfile
import time
import unittest

import lockd
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually, free_address
from problems_test import SMALL, ProblemTestCase, connect, problems

CLONE_NEWNET = 0x40000000
FIREWALLED_GROUP = 4242


def run(*words):
    subprocess.run(words, check=True, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})


def port(address):
    return address.split(":")[1]


def drop(packets):
    run("nft", f"add rule inet faults input {packets} drop")


def heal():
    run("nft", "flush chain inet faults input")


class OwnNetworkTest(ProblemTestCase):
    def setUp(self):
        self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNET), 0, "no namespaces")
        run("ip", "link", "set", "lo", "up")
        run("nft", "add table inet faults; add chain inet faults input { type filter hook input priority 0; }")


class NetworkTest(OwnNetworkTest):
    def test_a_firewall_blocks_the_client_port_of_the_leader(self):
        cluster = Cluster(self, 3, SMALL)
        hidden = cluster.leader()
        others = [node for node in range(3) if node != hidden]
        client = self.enterContext(lockd.Client([cluster.endpoints[node] for node in others], ttl=TIMEOUT))
        with client.lock("job") as job:
            drop(f"tcp dport {port(cluster.endpoints[hidden])}")
            for node in range(3):
                self.assertIn(cluster.endpoints[hidden], self.expect(cluster, node, "address_unreachable", 200, node != hidden))
            cluster.ask("lock", "other", "--", "true")
            self.assertIn(str(job.token), cluster.ask("get", "job"))
            heal()
        for node in range(3):
            self.expect_none(cluster, node)

    def put_behind_firewall(self, cluster, node):
        """Restarts the node behind a firewall that passes only the peer ports, in both directions."""
        cluster.stop(node)
        drop(f"tcp dport {port(cluster.endpoints[node])}")
        run("nft", "add chain inet faults output { type filter hook output priority 0; }; add rule inet faults output "
                   f"meta skgid {FIREWALLED_GROUP} tcp dport {{ {', '.join(map(port, cluster.endpoints))} }} drop")
        group = os.getgid()
        os.setgid(FIREWALLED_GROUP)
        try:
            cluster.start(node)
        finally:
            os.setgid(group)

    def test_the_leadership_does_not_go_to_a_tie_breaker_behind_a_firewall(self):
        cluster = Cluster(self, 3, SMALL, "--election-timeout-min=2s", "--election-timeout-max=3s")
        leader = cluster.leader()
        hidden, other = (node for node in range(3) if node != leader)
        self.put_behind_firewall(cluster, hidden)
        self.assertTrue(eventually(
            lambda: cluster.endpoints[leader] in problems(cluster, hidden)[1].get("address_unreachable", "")))
        client = self.enterContext(lockd.Client([cluster.endpoints[leader]]))
        with client.lock("job") as job:
            cluster.stop(other)
            self.expect(cluster, leader, "member_down", 200, False)
            cluster.start(other)
            self.expect(cluster, other, "address_unreachable", 200, False)
            self.assertNotIn("transferring leadership", cluster.log(leader))
            self.assertTrue(job.held)

    def test_a_leader_behind_a_firewall_serves_through_its_peer_port(self):
        """No node reaches a client port, so the leadership cannot move."""
        for kind in (Cluster, SecureCluster):
            with self.subTest(kind.__name__):
                cluster = kind(self, 3, SMALL, "--election-timeout-min=2s", "--election-timeout-max=3s")
                for node in range(3):
                    cluster.stop(node)
                for node in range(3):
                    cluster.start(node, f"--client-advertise={free_address(self)}")
                leader = cluster.leader()
                drop(f"tcp dport {port(cluster.endpoints[leader])}")
                cluster.ask(f"--endpoints={cluster.endpoints[(leader + 1) % 3]}", "lock", "a", "--", "true")

    def test_an_address_leads_back_to_the_node_that_dials_it(self):
        """Between machines, 127.0.0.1 has this effect."""
        cluster = Cluster(self, 2, SMALL)
        cluster.stop(1)
        cluster.start(1, f"--client-advertise={cluster.endpoints[0]}")
        self.assertIn("leads back to this node", self.expect(cluster, 0, "address_unreachable", 200))
        self.assertTrue(eventually(lambda: cluster.metric(0, "is_leader") == 1))

    def test_a_client_port_at_its_connection_limit_is_reachable(self):
        cluster = Cluster(self, 3, SMALL, "--client-connections-max=8", "--hello-timeout=60s")
        full = cluster.leader()
        blocked, observer = (node for node in range(3) if node != full)
        for _ in range(100):
            connect(self, cluster.endpoints[full])
        # Once this later fault is reported, the full port has been probed often enough.
        drop(f"tcp dport {port(cluster.endpoints[blocked])}")
        self.assertNotIn(cluster.endpoints[full], self.expect(cluster, observer, "address_unreachable", 200, False))

    def test_large_packets_to_a_follower_vanish(self):
        cluster = Cluster(self, 3, SMALL)
        leader = cluster.leader()
        behind = (leader + 1) % 3
        drop(f"tcp dport {port(cluster.peers[behind])} meta length > 1400")
        cluster.ask("lock", "a", "--value", "v" * 3000, "--", "true")
        self.assertTrue(eventually(lambda: "member_stalled" in problems(cluster, leader)[1]))
        self.assertTrue(eventually(lambda: f"member_stalled: node {behind + 1} is" in cluster.log(leader)))
        term = cluster.metric(leader, "term")
        for _ in range(30):  # Meanwhile, the connection breaks and returns.
            time.sleep(0.1)
            is_reported = problems(cluster, leader)[1].keys() & {"member_stalled", "member_down"}
            self.assertTrue(is_reported or cluster.metric(leader, "term") != term)
        heal()
        for node in range(3):
            self.expect_none(cluster, node)

    def test_check_config_warns_of_a_loopback_client_address(self):
        def check(*flags):
            return subprocess.run([BIN / "lockd", "--check-config", f"--data-dir={folder}", "--tls=optional", *flags],
                                  check=True, capture_output=True, text=True).stderr

        folder = self.enterContext(tempfile.TemporaryDirectory())
        run("ip", "address", "add", "10.0.0.1/24", "dev", "lo")
        remote = ("--peer-listen=10.0.0.1:7421", "--peers=1=10.0.0.1:7421,2=10.0.0.2:7421")
        self.assertIn("loopback address 127.0.0.1:7420", check(*remote))
        self.assertIn("loopback address", check(remote[0], "--node-id=4", "--join=10.0.0.2:7421"))
        self.assertNotIn("loopback", check(*remote, "--client-listen=10.0.0.1:7420"))
        self.assertNotIn("loopback", check("--peers=1=127.0.0.1:7421,2=localhost:7431"))


if __name__ == "__main__":
    unittest.main()
