#!/usr/bin/python3
"""Measures how a ShardSet rebalances, on three nodes with TLS.

Each round grows a group from three processes to eight, and then stops five of them with TERM. A shard counts as without an
owner from its last owner's on_give_up to its next owner's on_acquired.
"""
import argparse
import collections
import os
import statistics
import subprocess
import sys
import time
import unittest
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PARSER = argparse.ArgumentParser(description=__doc__)
PARSER.add_argument("programs", type=Path, help="the folder with lockd and shard_member")
PARSER.add_argument("--shards", type=int, nargs="+", default=[1024, 10240])
PARSER.add_argument("--rounds", type=int, default=5)
ARGUMENTS = PARSER.parse_args()
os.environ["LOCKD_BIN"] = str(ARGUMENTS.programs.resolve())
sys.path[:0] = [str(ROOT / "client/python"), str(ROOT / "tests/support/python")]

from nodes import BIN, TIMEOUT, SecureCluster  # noqa: E402


@dataclass
class Change:
    moved: int
    gaps_ms: list[float]
    cpu_us: float  # of the nodes and the members that stay


def cpu_us(process: subprocess.Popen[bytes]) -> float:
    return sum(int(thread.read_text().split()[0]) for thread in Path(f"/proc/{process.pid}/task").glob("*/schedstat")) / 1000


class Group:
    def __init__(self, cluster: SecureCluster, prefix: str, shards: int) -> None:
        self._cluster, self._prefix, self._shards = cluster, prefix, shards
        self._log = cluster.folder / prefix.replace("/", ".log")
        self._log.touch()
        self._read = 0
        self.members: list[subprocess.Popen[bytes]] = []

    def join(self) -> Change:
        before = self._cpu_us()
        environment = os.environ | self._cluster.identity("admin") | {"LOCKD_ENDPOINTS": ",".join(self._cluster.endpoints)}
        address = f"{self._prefix}{len(self.members)}"
        with self._log.open("ab") as log:
            self.members.append(subprocess.Popen([BIN / "shard_member", self._prefix, str(self._shards), address],
                                                 stdout=log, env=environment))
        return self._settle(before)

    def stop(self) -> Change:
        member = self.members.pop(0)
        before = self._cpu_us()
        member.terminate()
        if member.wait(TIMEOUT) != 0:
            sys.exit("a member has failed")
        return self._settle(before)

    def _cpu_us(self) -> float:
        return sum(map(cpu_us, [*self.members, *self._cluster.nodes.values()]))

    def _settle(self, cpu_before: float) -> Change:
        """Waits until the log has grown and then stayed the same for a moment, with an owner for every shard."""
        size, give_up_at = self._read, time.monotonic() + TIMEOUT
        while time.monotonic() < give_up_at:
            time.sleep(0.25)
            size, before = self._log.stat().st_size, size
            if size == self._read or size != before:
                continue
            times: dict[str, dict[str, list[int]]] = collections.defaultdict(lambda: collections.defaultdict(list))
            for sign, shard, ns in map(str.split, self._log.read_text()[self._read:].splitlines()):
                times[shard][sign].append(int(ns))
            if all(len(each["+"]) >= len(each["-"]) for each in times.values()):
                self._read = size
                gaps = [(got - gave) / 1e6 for each in times.values() for gave, got in zip(each["-"], each["+"])]
                return Change(len(gaps), gaps, self._cpu_us() - cpu_before)
        sys.exit("the group has not settled")


def report(label: str, changes: list[Change]) -> None:
    longest = [max(change.gaps_ms) for change in changes]
    print(f"| {label} | {statistics.mean(change.moved for change in changes):,.0f} "
          f"| {statistics.median(gap for change in changes for gap in change.gaps_ms):.1f} ms "
          f"| {statistics.median(longest):.1f} ms ({max(longest):.1f}) "
          f"| {statistics.median(change.cpu_us / change.moved for change in changes):.0f} µs |")


def measure(cluster: SecureCluster, shards: int) -> None:
    joins: dict[int, list[Change]] = collections.defaultdict(list)
    stops: dict[int, list[Change]] = collections.defaultdict(list)
    for number in range(ARGUMENTS.rounds):
        group = Group(cluster, f"group-{shards}-{number}/", shards)
        try:
            for size in range(1, 9):
                joins[size].append(group.join())
            for size in range(8, 3, -1):
                stops[size].append(group.stop())
        finally:
            for member in group.members:
                member.terminate()
            for member in group.members:
                member.wait(TIMEOUT)
    for size in 4, 8:
        report(f"{shards:,} | process {size} joins", joins[size])
        report(f"{shards:,} | one of {size} stops", stops[size])


def main() -> None:
    owner = unittest.TestCase()
    try:
        cluster = SecureCluster(owner, 3)
        print("| shards | change | moved | median time without an owner | longest (worst round) | CPU for each that moves |")
        print("| --- | --- | --- | --- | --- | --- |")
        for shards in ARGUMENTS.shards:
            measure(cluster, shards)
    finally:
        owner.doCleanups()


main()
