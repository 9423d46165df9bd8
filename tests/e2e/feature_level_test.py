"""What feature level 7 changes for the users of lockctl, and the raise to it."""
import os
import signal

from lockctl_runs import HOLD, SMALL_LOG, STEADY, LockctlTest, run_side_by_side
from nodes import Cluster, eventually


class FeatureLevelTest(LockctlTest):
    def status_of_try(self, *words):
        return self.cluster.lockctl("lock", *words, "--try", "--", "true").returncode

    def previous(self, *words):
        return self.cluster.ask("lock", *words, "--", "printenv", "LOCKD_PREVIOUS").strip()

    def crash(self, *words):
        job = self.start("lock", *words, *HOLD).expect("up\n")
        os.killpg(job.process.pid, signal.SIGKILL)
        self.assertTrue(eventually(lambda: self.read("get", words[0])["status"] == "free"))

    def test_a_larger_size_waits_for_the_holders_of_a_smaller_one(self):
        holders = [self.hold("pool", "--permits=1", "--of=2") for _ in range(2)]
        self.assertEqual(self.status_of_try("pool", "--permits=1", "--of=20"), 124)
        third = self.start("lock", "pool", "--permits=1", "--of=20", *STEADY, "--verbose", *HOLD)
        third.expect("a holder has given --of 2")
        self.assertIsNotNone(self.read("explain", "pool")["queue"][0]["blocked_by"])
        for holder in holders:
            holder.close_input().exits(0)
        third.expect("up\n")
        self.hold("pool", "--permits=1", "--of=20")
        self.assertEqual(self.status_of_try("pool", "--permits=1", "--of=20"), 0)

    def test_only_a_sole_holder_learns_of_a_crashed_sibling(self):
        for claim in ("pool", "--permits=1", "--of=3"), ("table", "--mode=intent-exclusive"):
            self.crash(*claim)
            self.assertEqual(self.previous(*claim), "released")
            self.assertNotEqual(self.previous(claim[0]), "released")
            self.assertEqual(self.previous(claim[0]), "released")

    def test_the_retry_of_until_done_learns_of_the_crash(self):
        job = "report", "--until-done", "--at-least=1h"
        self.crash(*job)
        self.assertNotEqual(self.previous(*job), "released")

    def test_level_6_keeps_its_rules_and_health_mentions_the_raise(self):
        cluster = self.cluster = Cluster(self, 1, SMALL_LOG, "--feature-level-max=6")
        cluster.stop(0)
        cluster.start(0, "--feature-level-max=7")
        cluster.leader()
        self.assertRegex(cluster.ask("health", "--strict"), "^healthy: .*raise to feature level 7 is due.*raise-feature-level")
        self.hold("pool", "--permits=1", "--of=1")
        self.assertEqual(self.status_of_try("pool", "--permits=1", "--of=20"), 0)
        self.crash("table", "--mode=intent-exclusive")
        self.assertEqual(self.previous("table"), "released")

        cluster.ask("raise-feature-level")
        self.assertEqual(self.read("health")["notices"], [])
        self.assertEqual(self.status_of_try("pool", "--permits=1", "--of=20"), 124)


run_side_by_side(FeatureLevelTest)
