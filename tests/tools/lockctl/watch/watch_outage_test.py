"""Tests for lockctl watch and lockctl observe while the cluster is unavailable."""
import itertools
import subprocess
import unittest

from nodes import BIN, Cluster, eventually


class WatchOutageTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(self, 1)

    def follow(self, *words: str) -> int:
        """Starts lockctl, and returns the node at which it waits for events."""
        command = [str(BIN / "lockctl"), *words, "--timeout=3s", f"--endpoints={','.join(self.cluster.endpoints)}"]
        with open(self.cluster.folder / "stdout", "wb") as stdout, open(self.cluster.folder / "stderr", "wb") as stderr:
            self.lockctl = subprocess.Popen(command, stdout=stdout, stderr=stderr)
        self.addCleanup(self.lockctl.wait)
        self.addCleanup(self.lockctl.kill)
        nodes = itertools.cycle(range(len(self.cluster.endpoints)))
        asked = []

        def has_watch() -> bool:
            asked.append(next(nodes))
            return self.cluster.metric(asked[-1], "watches") == 1

        self.assertTrue(eventually(has_watch), self.read("stderr"))
        return asked[-1]

    def read(self, stream: str) -> str:
        return (self.cluster.folder / stream).read_text()

    def expect(self, stream: str, text: str) -> None:
        """Waits until lockctl has printed `text`, and checks that it is still running."""
        eventually(lambda: text in self.read(stream) or self.lockctl.poll() is not None)
        self.assertIn(text, self.read(stream), self.read("stderr"))
        self.assertIsNone(self.lockctl.poll(), self.read("stderr"))

    def test_a_watch_without_changes_continues(self) -> None:
        self.follow("watch")
        self.cluster.stop(0)
        self.expect("stderr", "; trying again")
        self.assertRegex(self.read("stdout"), r"^\d+ no lock is held\n$")
        self.cluster.start(0)
        self.cluster.ask("lock", "a", "--", "true")
        self.expect("stdout", "a: granted to")

    def test_observe_reports_when_another_cluster_takes_the_address(self) -> None:
        other = Cluster(self, 1)
        other.stop(0)
        self.follow("observe", "x")
        self.cluster.stop(0)
        self.expect("stderr", "connection refused")
        self.assertNotIn("restore", self.read("stderr"))
        other.start(0, f"--client-listen={self.cluster.endpoints[0]}")
        self.expect("stderr", "has replaced cluster")
        other.stop(0)
        self.cluster.start(0)
        self.assertTrue(eventually(lambda: self.read("stderr").count("has replaced cluster") == 2))
        self.cluster.ask("lock", "x", "--owner=returned", "--", "true")
        self.expect("stdout", "returned")

    def test_a_watch_whose_own_node_is_left_behind_reports_the_other_cluster(self) -> None:
        other, self.cluster = self.cluster, Cluster(self, 3)
        other.stop(0)
        rest = {0, 1, 2} - {self.follow("watch")}
        follower = min(rest - {self.cluster.leader()})
        self.cluster.stop(follower)
        other.start(0, f"--client-listen={self.cluster.endpoints[follower]}")
        self.cluster.stop(min(rest - {follower}))
        # lockctl may then exit, because its endpoints belong to two clusters.
        self.assertTrue(eventually(lambda: "this node belongs to cluster" in self.read("stderr")), self.read("stderr"))


unittest.main()
