"""The metrics of a node with TLS and a policy, as Prometheus' own tool judges them. The argument is that tool."""
import subprocess
import sys
import unittest

from nodes import SecureCluster, eventually

PROMTOOL = sys.argv.pop()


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


unittest.main()
