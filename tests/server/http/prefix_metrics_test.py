"""The metrics of --metric-prefixes and the longest holds, on real nodes."""
import json
import subprocess
import time
import unittest

import lockd
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually

FLAGS = ("--segment-bytes=1MiB", r'--metric-prefixes=jobs/, jobs/, a"\x2c\xff')
OLDEST = 'prefix_oldest_hold_seconds{prefix="jobs/"}'
HOLDS = 'prefix_hold_seconds_count{prefix="jobs/"}'


def series(cluster):
    return [line.split()[0] for line in cluster.get(0, "/metrics")[1].splitlines() if line.startswith("lockd_prefix_")]


class PrefixMetricsTest(unittest.TestCase):
    def test_a_stuck_holder_is_visible_across_a_restart(self):
        cluster = Cluster(self, 1, *FLAGS)
        before = series(cluster)
        self.assertEqual(len(before), 3 * 33)
        self.assertIn(r'lockd_prefix_oldest_hold_seconds{prefix="a\",\\xff"}', before)
        cluster.ask("acquire", "jobs/stuck", "--ttl=10m", "--lease-file=lease")
        cluster.ask("snapshot", "take")
        with lockd.Client(cluster.endpoints, ttl=TIMEOUT) as client:
            client.lock([f"jobs/{i}" for i in range(100)]).release()
        self.assertEqual(cluster.metric(0, HOLDS), 100)
        self.assertEqual(series(cluster), before)
        self.assertTrue(eventually(lambda: cluster.metric(0, OLDEST) >= 1))

        cluster.stop(0)
        cluster.start(0)
        cluster.leader()
        self.assertTrue(eventually(lambda: cluster.metric(0, OLDEST) >= 1))
        cluster.ask("release", "--lease-file=lease")
        self.assertEqual((cluster.metric(0, OLDEST), cluster.metric(0, HOLDS)), (0, 1))
        self.assertGreaterEqual(cluster.metric(0, 'prefix_hold_seconds_sum{prefix="jobs/"}'), 1)

    def test_an_expired_lock_has_the_time_of_its_loss(self):
        cluster = Cluster(self, 1, *FLAGS)
        started = time.time()
        self.assertTrue(eventually(lambda: cluster.lockctl("acquire", "a", "--ttl=2s", "--lease-file=lease").returncode == 0))
        self.assertTrue(eventually(lambda: cluster.metric(0, "locks_lost_total") > 0))
        lost = json.loads(cluster.get(0, "/overview")[1])["lost"][0]
        self.assertTrue(started + 1.9 <= lost["timestamp"] / 1000 <= time.time(), (started, lost))

    def test_losses_beyond_those_that_the_cluster_remembers_are_counted(self):
        cluster = Cluster(self, 1, *FLAGS)
        with lockd.Client(cluster.endpoints, ttl=TIMEOUT) as client:
            locks = [client.lock([f"{hold}/{name}" for name in range(125)]) for hold in range(801)]
            cluster.ask("session", "end", str(json.loads(cluster.ask("get", "0/0", "--json"))["session_id"]), "--now")
            self.assertTrue(eventually(lambda: cluster.metric(0, "locks_lost_total") == 125 * len(locks)))
        self.assertEqual(cluster.metric(0, "hold_ends_evicted_total"), 125)
        self.assertEqual([json.loads(cluster.ask("get", name, "--json"))["previous"] for name in ("0/0", "1/0")],
                         ["unknown", "revoked"])
        cluster.stop(0)
        cluster.start(0)
        cluster.leader()
        self.assertEqual(cluster.metric(0, "hold_ends_evicted_total"), 0)

    def test_the_policy_hides_the_longest_holds_of_others(self):
        cluster = SecureCluster(self, 1, *FLAGS)
        cluster.set_policy()
        self.enterContext(cluster.client("admin").lock(["billing/a", "jobs/secret"]))

        def longest(who):
            return [hold["lock_id"] for hold in json.loads(cluster.get(0, "/overview", cluster.tls(who))[1])["longest_holds"]]

        self.assertTrue(eventually(lambda: len(longest("admin")) == 2))
        self.assertEqual(longest("billing-1"), ["billing/a"])

    def test_bad_prefixes_are_refused(self):
        for prefixes, reason in (("jobs/*", "no wildcards"), ("p" * 129, "at most 128"), ("a\\", "backslash"),
                                 (",".join(map(str, range(33))), "at most 32")):
            done = subprocess.run([BIN / "lockd", "--check-config", f"--metric-prefixes={prefixes}"], capture_output=True,
                                  text=True, check=False)
            self.assertEqual(done.returncode, 2)
            self.assertRegex(done.stderr, f"--metric-prefixes: .*{reason}")


unittest.main()
