"""Checks what a real node logs about a bad sector in its write-ahead log."""
import json
import unittest

from nodes import Cluster

SECTOR = 512


class RepairTest(unittest.TestCase):
    def test_a_repaired_sector_is_one_warning_with_place_and_cause(self) -> None:
        cluster = Cluster(self, 1, "--log-format=json")
        cluster.ask("settings", "set", "locks_max=4711")
        cluster.stop(0)
        segment = "0/wal/wal-000000000001"
        with open(cluster.folder / segment, "r+b") as file:
            file.seek(SECTOR)  # the first batch; its copy follows
            file.write(b"\x40" * SECTOR)
        for _ in range(2):  # the second start finds nothing to repair
            cluster.start(0)
            self.assertIn("4711", cluster.ask("settings", "get"))
            cluster.stop(0)
        lines = [line for line in cluster.log(0).splitlines() if "repaired" in line]
        self.assertEqual([json.loads(line)["level"] for line in lines], ["warning"])
        self.assertIn(f"{segment} at offset {SECTOR}; it was damaged on the disk", lines[0])


unittest.main()
