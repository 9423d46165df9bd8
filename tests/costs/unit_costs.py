#!/usr/bin/python3
"""Prints the CPU time that the leader and a follower spend on one operation. LOCKD_BIN must name a release build.

It checks no budget. tests/bench/figures.py puts its table into docs/reference/figures.md.
"""
import json
import subprocess
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Cluster

# A busy machine must not cause elections or failed handshakes.
FLAGS = ("--segment-bytes=16MiB", "--election-timeout-min=1s", "--election-timeout-max=2s", "--hello-timeout=1m")


def cpu_us(cluster: Cluster, node: int) -> float:
    threads = Path(f"/proc/{cluster.nodes[node].pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1e3


def measure(cluster: Cluster, what: str, *flags: str, count: int = 0) -> None:
    """Divides the CPU time during one run of lockbench by `count`, or by its cycles."""
    leader = cluster.leader()
    nodes = (leader, (leader + 1) % len(cluster.nodes))
    before = [cpu_us(cluster, node) for node in nodes]
    run = subprocess.run([BIN / "lockbench", "--endpoints", cluster.endpoints[leader], "--warmup=0s", f"--seconds={1 if count else 4}",
                          "--json", *flags], check=True,
                         stdout=subprocess.PIPE, timeout=TIMEOUT)
    count = count or json.loads(run.stdout)["cycles"]
    costs = [(cpu_us(cluster, node) - start) / count for node, start in zip(nodes, before)]
    print(f"| {what} | {costs[0]:,.1f} | {costs[1]:,.1f} |", flush=True)


def main() -> None:
    print("| operation | leader, µs | follower, µs |\n| --- | --- | --- |")
    owner = unittest.TestCase()
    try:
        cluster = Cluster(owner, 3, *FLAGS)
        measure(cluster, "cycle, 1,024 in flight", "--in-flight=1024")
        measure(cluster, "cycle, 256 connections", "--in-flight=256", "--connections=256")
        measure(cluster, "cycle, 1 in flight", "--in-flight=1")
        measure(cluster, "connection and session", "--rate=1", "--in-flight=1", "--connections=200", count=200)
    finally:
        owner.doCleanups()


if __name__ == "__main__":
    main()
