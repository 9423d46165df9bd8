"""Validates the metrics of a node with TLS and a policy. The argument is the path of promtool."""
import re
import subprocess
import sys
import unittest
from pathlib import Path

from nodes import SecureCluster, eventually

PROMTOOL = sys.argv.pop()
PACKAGE = Path(__file__).parents[3] / "tools/package"


class SecureMetricsTest(unittest.TestCase):
    def test_they_are_open_and_well_formed_and_name_no_lock(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.set_policy()
        self.assertEqual(cluster.lockctl("lock", "billing/secret", "--", "true", who="shop").returncode, 4)
        for counter in ("requests_denied_total", "tls_handshakes_total"):
            self.assertTrue(eventually(lambda: cluster.metric(0, counter) > 0), counter)
        status, text = cluster.get(0, "/metrics", cluster.tls("anonymous"))
        self.assertEqual(status, 200)
        self.assertNotIn("billing", text)
        judged = subprocess.run([PROMTOOL, "check", "metrics"], input=text, capture_output=True, text=True, check=False)
        self.assertEqual((judged.returncode, judged.stdout + judged.stderr), (0, ""))

    def test_three_nodes_have_what_dashboard_and_load_balancers_ask_for(self) -> None:
        # A stall of the machine must not cause an election before the leader is isolated.
        cluster = SecureCluster(self, 3, "--election-timeout-min=2s", "--election-timeout-max=3s", "--metric-jobs=report")
        cluster.set_policy()
        tls = cluster.tls("anonymous")
        leader = cluster.leader()
        first, second = (node for node in range(3) if node != leader)

        def metrics() -> dict[str, str]:
            return dict(re.findall(r"^(lockd_\S+) (\S+)$", cluster.get(leader, "/metrics", tls)[1], re.MULTILINE))

        def lag(node: int) -> int:
            return int(metrics()[f'lockd_follower_lag_entries{{node_id="{node + 1}"}}'])

        for file in ("grafana-dashboard.json", "prometheus-alerts.yml"):
            wanted = set(re.findall(r"\blockd_\w+", (PACKAGE / file).read_text()))
            self.assertTrue(wanted, file)
            self.assertEqual(wanted - {name.split("{")[0] for name in metrics()}, set(), file)
        for node in range(3):
            self.assertTrue(eventually(lambda: cluster.get(node, "/health", tls)[0] == 200))

        cluster.stop(first)
        cluster.ask("lock", "billing/a", "--", "true")
        self.assertTrue(eventually(lambda: lag(first) >= 2 and lag(second) == 0))

        cluster.stop(second)
        self.assertTrue(eventually(lambda: cluster.get(leader, "/health", tls)[0] == 503))
        self.assertEqual(cluster.get(leader, "/health/live", tls)[0], 200)


unittest.main()
