"""Checks the example clusters of docs/operations/sizing.md against the formulas of docs/reference/capacity.md."""
import os
import re
import subprocess
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Cluster

DOCS = Path(__file__).resolve().parents[2] / "docs"
PAGE = (DOCS / "operations/sizing.md").read_text()
FORMULAS = (DOCS / "reference/capacity.md").read_text()
MIB, GIB = 2**20, 2**30
NAME_BYTES = 24


def row(title: str, page: str = PAGE) -> list[int]:
    [cells] = re.findall(rf"(?m)^\| {title}[^|]*\|(.*)\|$", page)
    return [int(cell.replace(",", "")) for cell in cells.split("|")]


def number(pattern: str) -> int:
    [found] = re.findall(pattern, FORMULAS)
    return int(found)


class SizingTest(unittest.TestCase):
    def test_memory_and_disk_are_twice_what_the_locks_need(self) -> None:
        for locks, memory, disk in zip(row("Held locks"), row("Memory"), row("Disk space"), strict=True):
            snapshot = locks * (number(r"(\d+) bytes plus the name") + NAME_BYTES)
            self.assertLessEqual(2 * (locks * number(r"(\d+) bytes per held lock") + snapshot), memory * GIB)
            log = max(3 * 256 * MIB, number(r"(\d+) times the size of a snapshot") * snapshot)
            segments_and_reserve, catching_up = 512 * MIB, snapshot + 2 * GIB
            self.assertLessEqual(2 * (3 * snapshot + log + segments_and_reserve + catching_up), disk * GIB)

    def test_the_rates_are_at_most_half_of_the_limits(self) -> None:
        [handshakes], [cycles] = row("new TLS connections", FORMULAS), row("cycles, one request in flight", FORMULAS)
        for cores, runs, acquires in zip(row("Cores"), row("Runs"), row("Acquires"), strict=True):
            self.assertLessEqual(2 * runs, handshakes * min(cores // 2, 4))
            self.assertLessEqual(2 * acquires, cycles)

    def test_a_hand_over_takes_two_round_trips_and_a_sync(self) -> None:
        self.assertEqual(row("Hand-overs"), [1000 // (1 + sync_ms) for sync_ms in row("Time of a disk sync")])

    def test_the_command_runs_with_a_load_that_a_busy_machine_carries(self) -> None:
        [command] = re.findall(r"(?m)^lockbench .*", PAGE)
        self.assertRegex(command, rf"--rate {row('Acquires')[0]} .*--connections {row('Client processes')[0]} ")
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        environment = os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}", "LOCKD_ENDPOINTS": cluster.endpoints[0]}
        done = subprocess.run(f"{command} --rate 20 --connections 4 --seconds 10", shell=True, env=environment,
                              capture_output=True, text=True, timeout=TIMEOUT)
        self.assertIn("the check passed", done.stdout, done.stderr)


if __name__ == "__main__":
    unittest.main()
