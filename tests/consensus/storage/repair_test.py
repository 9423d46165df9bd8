"""Checks that a real node loses nothing if one block of its write-ahead log is damaged, and that the log stays bounded."""
import contextlib
import json
import os
import unittest

import lockd
from nodes import TIMEOUT, Cluster, eventually

BLOCK = 4096
SMALL = "--segment-bytes=1MiB"


def zero(segment, block):
    with open(segment, "r+b") as file:
        file.seek(block * BLOCK)
        file.write(bytes(BLOCK))


class RepairTest(unittest.TestCase):
    def test_the_first_grants_survive_a_kill_and_the_loss_of_the_last_block(self):
        for names in ("abc", "abcd"):  # With small batches, the last block could hold only a copy by chance.
            with self.subTest(names), contextlib.ExitStack() as stack:
                cluster = Cluster(self, 1, SMALL)
                client = stack.enter_context(lockd.Client(cluster.endpoints[0]))
                tokens = {name: [stack.enter_context(client.lock(name)).token] for name in names}
                cluster.nodes[0].kill()
                cluster.nodes[0].wait()
                segment = cluster.newest_segment(0)
                zero(segment, (len(segment.read_bytes().rstrip(b"\0")) - 1) // BLOCK)
                cluster.start(0)
                found = {name: json.loads(cluster.lockctl("get", name, "--json").stdout)["holders"] for name in names}
                self.assertEqual({name: [int(holder["token"]) for holder in found[name]] for name in names}, tokens)

    def test_a_repaired_block_is_one_warning_with_place_and_cause(self):
        cluster = Cluster(self, 1, SMALL, "--log-format=json")
        cluster.ask("settings", "set", "locks_max=4711")
        cluster.stop(0)
        segment = cluster.newest_segment(0)
        for block in range(4):  # both copies of the head and of the first batch
            zero(segment, block)
            cluster.start(0)
            self.assertIn("4711", cluster.ask("settings", "get"))
            cluster.stop(0)
            lines = [line for line in cluster.log(0).splitlines() if "repaired" in line]
            self.assertEqual([json.loads(line)["level"] for line in lines], ["warning"] * (block + 1))
            self.assertIn(f"{segment.name} at offset {block * BLOCK}; it was damaged on the disk", lines[-1])

    def test_small_writes_do_not_let_the_log_outgrow_its_bound(self):
        cluster = Cluster(self, 1, "--segment-bytes=128KiB", "--snapshot-log-bytes=512KiB")
        client = self.enterContext(lockd.Client(cluster.endpoints[0]))

        def is_bounded():
            with client.lock("a"):
                return len(os.listdir(cluster.folder / "0/wal")) <= 3 * 4 + 4

        for _ in range(250):  # 4 MiB on disk, but only a tenth of the limit in entries
            is_bounded()
        self.assertIn("snapshot of entry", cluster.log(0))
        self.assertTrue(eventually(is_bounded))

    def test_restarts_do_not_postpone_the_snapshot(self):
        cluster = Cluster(self, 1, SMALL, "--snapshot-log-bytes=512KiB")
        for _ in range(6):
            with lockd.Client(cluster.endpoints[0]) as client:
                for _ in range(15):  # about half of the limit
                    with client.lock("a", wait=TIMEOUT):
                        pass
            cluster.stop(0)
            cluster.start(0)
        self.assertTrue(eventually(lambda: "snapshot of entry" in cluster.log(0)))

    def test_a_large_state_makes_snapshots_rarer(self):
        cluster = Cluster(self, 1, SMALL, "--snapshot-log-bytes=512KiB")
        client = self.enterContext(lockd.Client(cluster.endpoints[0]))
        for batch in range(20):  # a snapshot of 500 kB
            self.enterContext(client.lock([f"{batch}/{n}".ljust(1000, "x") for n in range(25)]))

        def snapshots_after_small_writes():
            for _ in range(150):  # 2.4 MiB on disk
                with client.lock("a"):
                    pass
            return cluster.log(0).count("snapshot of entry")

        before = snapshots_after_small_writes()
        self.assertGreater(before, 0)
        self.assertLessEqual(snapshots_after_small_writes() - before, 2)


unittest.main()
