"""Today's programs together with those of version 0.2.0, from the folder LOCKD_RELEASED_BIN. `.ci/run --full upgrades` runs it."""
import os

RELEASED = os.environ["LOCKD_RELEASED_BIN"]  # Importing `nodes` removes the variable.

import http.client
import subprocess
import unittest
from pathlib import Path

from nodes import TIMEOUT, Cluster, eventually, free_address


class ReleasedCluster(Cluster):
    def start(self, node, *flags, programs=None):
        super().start(node, *flags, programs=Path(RELEASED))


class ReleasedNodesTest(unittest.TestCase):
    def test_event_ids_name_the_cluster_only_when_no_old_node_can_return(self):
        cluster = ReleasedCluster(self, 3)
        apis = [free_address(self) for _ in range(3)]

        def names_the_cluster():
            connection = http.client.HTTPConnection(apis[0], timeout=TIMEOUT)
            connection.request("GET", "/v1/watch")
            with connection.getresponse() as response:
                line = response.readline()
            self.assertRegex(line, rb"^id: ")
            return b"@" in line

        for node in range(3):
            cluster.stop(node)
            Cluster.start(cluster, node, f"--api-listen={apis[node]}")
            cluster.leader()
            self.assertFalse(names_the_cluster())

        def raise_level():
            cluster.lockctl("raise-feature-level")
            return names_the_cluster()

        self.assertTrue(eventually(raise_level))

    def test_a_backup_from_a_released_node_is_saved_without_a_warning(self):
        cluster = ReleasedCluster(self, 1)
        saved = cluster.lockctl("snapshot", "save", "backup")
        self.assertEqual((saved.returncode, saved.stderr), (0, ""))
        cluster.ask("snapshot", "verify", "backup")

    def test_the_released_lockctl_saves_backups_until_the_operator_raises_the_level(self):
        cluster = ReleasedCluster(self, 1)
        cluster.ask("acquire", "a", "--ttl=1h", "--lease-file=lease")

        def restart():
            cluster.stop(0)
            Cluster.start(cluster, 0)
            cluster.leader()

        def save(file):
            words = [Path(RELEASED) / "lockctl", "snapshot", "save", file, "--endpoints", cluster.endpoints[0]]
            status = subprocess.run(words, cwd=cluster.folder, capture_output=True, check=False, timeout=TIMEOUT).returncode
            return status, cluster.metric(0, "last_backup_timestamp_seconds") > 0

        restart()
        self.assertIn("is due", cluster.ask("status"))
        self.assertEqual(save("upgraded"), (0, True))
        while cluster.metric(0, "feature_level") < 5:
            cluster.ask("raise-feature-level")
        restart()
        self.assertEqual(save("raised"), (4, False))

    def test_refusals(self):
        cluster = ReleasedCluster(self, 3)
        dead, alive = (node for node in range(3) if node != cluster.leader())
        cluster.stop(dead)
        for command, message in (("raise-token-floor 5", "older version of lockd.*upgrade it"),
                                 (f"member remove {alive + 1}", f"without a majority.*node {dead + 1}")):
            done = cluster.lockctl(*command.split())
            self.assertEqual((done.returncode, done.stdout), (4, ""), done.stderr)
            self.assertRegex(done.stderr, message)
        cluster.ask("member", "remove", str(dead + 1))


unittest.main()
