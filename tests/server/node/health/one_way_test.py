"""A link between nodes fails in one direction only. It needs root, for namespaces."""
import contextlib
import os
import re
import subprocess
import unittest
from pathlib import Path

from forwarder import Forwarder
from network_problems_test import FIREWALLED_GROUP, OwnNetworkTest, port, run
from nodes import BIN, TIMEOUT, Cluster, eventually, free_address
from problems_test import SMALL, problems

PAGE = Path(__file__).resolve().parents[4] / "docs/operations/upgrades.md"
STEADY = "--election-timeout-min=800ms", "--election-timeout-max=1100ms"


class ProxiedPeers(Cluster):
    def prepare(self):
        self.inner = [free_address(self._test) for _ in self.peers]
        self.links = [self._test.enterContext(Forwarder([inner], address=peer)) for inner, peer in zip(self.inner, self.peers)]

    def start(self, node, *flags):
        super().start(node, f"--peer-listen={self.inner[node]}", f"--peer-advertise={self.peers[node]}", *flags)


class OneWayTest(OwnNetworkTest):
    def start_cluster(self):
        """Returns the leader and the followers. Each node has its own group, by which the firewall knows its dials."""
        class Grouped(Cluster):
            def start(self, node, *flags):
                with contextlib.ExitStack() as scope:
                    scope.callback(os.setgid, os.getgid())
                    os.setgid(FIREWALLED_GROUP + node)
                    super().start(node, *flags)

        run("nft", "add chain inet faults output { type filter hook output priority 0; }")
        self.cluster = Grouped(self, 3, SMALL, *STEADY)
        leader = self.cluster.leader()
        return leader, (leader + 1) % 3, (leader + 2) % 3

    def block(self, source, target, verdict="drop"):
        run("nft", f"add rule inet faults output meta skgid {FIREWALLED_GROUP + source} "
                   f"tcp dport {port(self.cluster.peers[target])} {verdict}")

    def expect_report(self, source, target, http_status, voters):
        cluster = self.cluster
        self.assertIn(cluster.peers[target], self.expect(cluster, source, "peer_unreachable", http_status))
        self.assertTrue(eventually(lambda: re.search(f"peer_unreachable.*{cluster.peers[target]}", cluster.log(source))))
        self.assertTrue(eventually(lambda: re.search(f"{voters} of 3 voters.*peer_unreachable", cluster.lockctl("health").stdout)))

    def restart_as_in_the_manual(self, limit, *nodes):
        """Returns the nodes that the manual's loop restarts."""
        cluster, restarted = self.cluster, []
        [loop] = [text for text in re.findall(r"(?s)```sh\n(.*?)```", PAGE.read_text()) if "stopped at" in text]
        loop = re.sub("for node in .*;", f"for node in {' '.join(cluster.endpoints[node] for node in nodes)};", loop)
        loop = loop.replace("sleep 10", "")  # This pause is for spare connections, and no client keeps any here.
        script = 'ssh() { echo "$1"; read; }\n' + loop.replace(":7420", "").replace("timeout 5m", f"timeout {limit}")
        variables = {"PATH": f"{BIN}:{os.environ['PATH']}", "LOCKD_ENDPOINTS": ",".join(cluster.endpoints)}
        with subprocess.Popen(["bash", "-c", script], env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as shell:
            for line in shell.stdout:
                if line.strip() in cluster.endpoints:
                    restarted.append(cluster.endpoints.index(line.strip()))
                    cluster.stop(restarted[-1])
                    cluster.start(restarted[-1])
                    print(file=shell.stdin, flush=True)
        return restarted

    def test_a_rolling_restart_stops_at_a_follower_that_cannot_dial(self):
        leader, first, second = self.start_cluster()
        self.block(first, leader, "tcp flags == syn reject with tcp reset")
        self.cluster.stop(first)
        self.cluster.start(first)
        statuses = set()
        eventually(lambda: statuses.add(problems(self.cluster, first)[0]) or "peer_unreachable" in self.cluster.log(first))
        self.assertEqual(statuses - {0}, {503})
        self.assertEqual(self.restart_as_in_the_manual(3, first, second), [first])
        self.expect_report(first, leader, 503, 2)
        self.assertIn("Connection refused", self.cluster.log(first))
        run("nft", "flush chain inet faults output")
        self.expect_none(self.cluster, first)
        self.assertEqual(self.restart_as_in_the_manual(TIMEOUT, second, leader), [second, leader])

    def test_the_leader_cannot_send_to_a_follower(self):
        leader, follower, _ = self.start_cluster()
        self.block(leader, follower)
        self.expect_report(leader, follower, 200, 2)
        self.expect(self.cluster, follower, "no_leader", 503)

    def test_a_follower_cannot_send_to_the_other(self):
        _, first, second = self.start_cluster()
        self.block(first, second)
        self.expect_report(first, second, 200, 3)

    def test_a_proxy_keeps_the_link_to_the_leader_open_but_delivers_nothing(self):
        self.cluster = cluster = ProxiedPeers(self, 3, SMALL, *STEADY)
        leader = cluster.leader()
        follower = (leader + 1) % 3
        cluster.stop(follower)
        is_mute = False
        cluster.links[leader].intercept = lambda requests, replies: ((data for data in requests if not is_mute), replies)
        cluster.start(follower)
        self.expect_none(cluster, follower)
        is_mute = True
        self.expect_report(follower, leader, 503, 2)


unittest.main()
