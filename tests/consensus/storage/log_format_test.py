"""Checks that a restored or a new member writes log format 3, and restarts from that log."""
import contextlib
import json
import shutil
import subprocess
import unittest

from nodes import BIN, TIMEOUT, Cluster, eventually, free_address


class NewLogTest(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        self.cluster.ask("settings", "set", "locks_max=4711")

    def await_metric(self, node, name, minimum):
        def is_reached():
            with contextlib.suppress(OSError):
                return self.cluster.metric(node, name) >= minimum

        self.assertTrue(eventually(is_reached), self.cluster.log(node))

    def write(self, node):
        """Commits entries, and waits until the node has stored and applied them. Returns the last index."""
        self.cluster.ask("lock", "a", "--", "true")
        index = int(json.loads(self.cluster.lockctl("status", "--json").stdout)[0]["commit_index"])
        self.await_metric(node, "applied_index", index)
        self.await_metric(node, "durable_index", index)
        return index

    def check_format_and_restart(self, node, *flags):
        durable = self.write(node)
        self.cluster.nodes[node].kill()
        self.cluster.nodes[node].wait()
        self.assertEqual(self.cluster.newest_segment(node).read_bytes()[12], 3)

        # Without a majority, the entries can only come from the node's own log.
        for other in set(self.cluster.nodes) - {node}:
            self.cluster.nodes[other].kill()
            self.cluster.nodes[other].wait()
        self.cluster.start(node, *flags)
        self.await_metric(node, "durable_index", durable)
        for other in set(self.cluster.nodes) - {node}:
            self.cluster.start(other, f"--peers=1={self.cluster.peers[0]}")
        self.write(node)
        self.assertIn("4711", self.cluster.ask("settings", "get"))
        self.cluster.stop(node)
        self.assertEqual(self.cluster.newest_segment(node).read_bytes()[12], 3)

    def join(self, node_id, *more_flags):
        """Starts the second machine as a new member, and waits until it votes. Returns its flags."""
        if len(self.cluster.peers) == 1:
            for addresses in (self.cluster.endpoints, self.cluster.peers, self.cluster.sites):
                addresses.append(free_address(self))
        self.cluster.ask("member", "add", "--peer", self.cluster.peers[1])
        flags = f"--node-id={node_id}", f"--join={self.cluster.peers[0]}"
        self.cluster.start(1, *flags, *more_flags)

        def roles():
            return [member["role"] for member in json.loads(self.cluster.ask("member", "list", "--json"))]

        self.assertTrue(eventually(lambda: roles() == ["voter", "voter"]), self.cluster.log(1))
        return flags

    def test_restore(self):
        self.cluster.ask("snapshot", "save", "backup")
        self.cluster.stop(0)
        shutil.rmtree(self.cluster.folder / "0")
        peer = self.cluster.peers[0]
        done = subprocess.run([BIN / "lockd", "restore", "backup", "--data-dir=0", "--node-id=1", "--cluster-name=restored",
                               "--segment-bytes=1MiB", f"--peers=1={peer}", f"--peer-listen={peer}"],
                              cwd=self.cluster.folder, capture_output=True, text=True, check=False, timeout=TIMEOUT)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.cluster.start(0, "--cluster-name=restored")
        self.check_format_and_restart(0, "--cluster-name=restored")

    def test_join(self):
        self.check_format_and_restart(1, *self.join(2))

    def test_rejoin(self):
        self.join(2)
        self.cluster.ask("member", "remove", "2")
        self.cluster.nodes[1].wait(TIMEOUT)
        flags = self.join(3, "--rejoin")
        self.assertEqual(len(list(self.cluster.folder.glob("1.old-*"))), 1)
        self.check_format_and_restart(1, *flags)


class LostLogTest(unittest.TestCase):
    def test_a_single_node_does_not_start_again_without_its_log(self):
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        cluster.ask("lock", "a", "--", "true")
        cluster.stop(0)
        wal = cluster.folder / "0/wal"
        shutil.move(wal, cluster.folder / "saved")
        for _ in ("missing", "empty"):
            cluster.start(0)
            self.assertEqual(cluster.nodes[0].wait(TIMEOUT), 14)
            wal.mkdir(exist_ok=True)
        self.assertEqual(cluster.log(0).count("there is no log"), 2)
        shutil.copytree(cluster.folder / "saved", wal, dirs_exist_ok=True)
        cluster.start(0)
        cluster.ask("lock", "a", "--", "true")


unittest.main()
