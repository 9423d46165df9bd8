"""An upgraded cluster waits for its operator before feature level 4 and above, and is healthy meanwhile."""
import json
import re
import unittest
import urllib.request

from nodes import TIMEOUT, Cluster, eventually


def level_of(cluster):
    return max(node["feature_level"] for node in json.loads(cluster.ask("status", "--json")))


class DueRaise(unittest.TestCase):
    def assert_healthy(self, cluster):
        for words in (["health"], ["health", "--strict"], ["status", "--check"]):
            self.assertTrue(eventually(lambda: cluster.lockctl(*words).returncode == 0), cluster.lockctl(*words))
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        site = cluster.sites[cluster.leader()]
        with direct.open(f"http://{site}/health", timeout=TIMEOUT) as health:
            self.assertEqual(json.load(health)["problems"], [])
        with direct.open(f"http://{site}/metrics", timeout=TIMEOUT) as metrics:
            self.assertEqual(set(re.findall(r"(?m)^lockd_problem\S+ (\S+)", metrics.read().decode())), {"0"})

    def test_status_names_the_command_and_no_health_check_fails(self):
        highest = level_of(Cluster(self, 1))
        self.assertGreaterEqual(highest, 4)
        cluster = Cluster(self, 3, "--feature-level-max=3", "--segment-bytes=1MiB", "--slow-disk-threshold=10m", "--disk-reserve=0")
        for node in range(3):
            cluster.stop(node)
            cluster.start(node, f"--feature-level-max={highest}")
            cluster.leader()
        for level in range(4, highest + 1):
            due = f"a raise to feature level {level} is due"
            self.assertTrue(eventually(lambda: due in cluster.ask("status")), cluster.ask("status"))
            self.assert_healthy(cluster)
            self.assertEqual(level_of(cluster), level - 1)
            command, = re.findall(rf"{due}.*`lockctl (.*)`", cluster.ask("status"))
            cluster.ask(*command.split())
        self.assertEqual(level_of(cluster), highest)
        self.assertNotIn("feature level", cluster.ask("status"))


unittest.main()
