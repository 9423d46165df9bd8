#!/usr/bin/python3 -B
"""Measures what relayed clients cost the nodes, with mutual TLS. Run it as root, with unshare --net.

The versions take turns in each round. A firewall keeps each lockbench at one node, as a balancer would.
"""
import argparse
import json
import os
import statistics
import subprocess
import sys
import time
import unittest
from pathlib import Path

from slowness import require_own_network

ROOT = Path(__file__).parents[3]
FIRST_GROUP = 4242  # A process of this group + N can reach only the client port of node N.
SETTLE_SECONDS = 4
# The connections at the leader and at each follower. Each has one request in flight.
CASES = {"256 spread": (86, 85, 85), "256 at the leader": (256, 0, 0), "1 relayed": (0, 1, 0), "1 at the leader": (1, 0, 0)}


def cpu_us(pid: int) -> float:
    return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1000


def measure(scope: unittest.TestCase, programs: Path, lockbench: Path, seconds: int) -> dict[str, list[float]]:
    """Returns for each case: cycles a second, median acquire, and CPU time for a cycle in the leader and the followers."""
    import nodes
    nodes.BIN = programs
    cluster = nodes.SecureCluster(scope, 3, "--segment-bytes=4MiB")
    ports = [endpoint.split(":")[1] for endpoint in cluster.endpoints]
    rules = "".join(f"meta skgid {FIRST_GROUP + node} tcp dport != {port} reject with tcp reset; " for node, port in enumerate(ports))
    subprocess.run(["nft", f"table ip wall {{ chain c {{ type filter hook output priority 0; {rules}}}; }}"], check=True)
    scope.addCleanup(subprocess.check_call, ["nft", "delete table ip wall"])
    order = [(cluster.leader() + step) % 3 for step in range(3)]

    def sample() -> list[float]:
        granted = cluster.metric(order[0], "locks_granted_total")
        leader, *followers = (cpu_us(cluster.nodes[node].pid) for node in order)
        return [granted, leader, sum(followers)]

    results = {}
    for case, counts in CASES.items():
        loads = [subprocess.Popen([lockbench, f"--endpoints={cluster.endpoints[node]}", f"--connections={count}", f"--in-flight={count}",
                                   f"--prefix=at{node}/", f"--seconds={seconds + SETTLE_SECONDS}", "--json"], cwd=cluster.folder,
                                  env=os.environ | cluster.identity("admin"), group=FIRST_GROUP + node, stdout=subprocess.PIPE)
                 for node, count in zip(order, counts, strict=True) if count]
        time.sleep(SETTLE_SECONDS)
        before = sample()
        time.sleep(seconds)
        cycles, leader, followers = (now - then for now, then in zip(sample(), before, strict=True))
        reports = [json.loads(load.communicate()[0]) for load in loads]
        results[case] = [cycles / seconds, reports[-1]["acquire_us"]["p50"], leader / cycles, followers / cycles]
    return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, nargs="+", help="folders with lockd and lockctl; the first also has lockbench")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=4, help="of each case (default: 4)")
    arguments = parser.parse_args()
    if min(arguments.rounds, arguments.seconds) < 1:
        parser.error("--rounds and --seconds must be positive")
    require_own_network()
    folders = [folder.resolve() for folder in arguments.bin]
    os.environ.update(LOCKD_BIN=str(folders[0]), OPENSSL_CONF=os.devnull)
    sys.path += [str(ROOT / "client/python"), str(ROOT / "tests/support/python")]
    rounds: dict[Path, list[dict[str, list[float]]]] = {folder: [] for folder in folders}
    for folder in folders * arguments.rounds:
        scope = unittest.TestCase()
        try:
            rounds[folder].append(measure(scope, folder, folders[0] / "lockbench", arguments.seconds))
        finally:
            scope.doCleanups()
    print("connections        cycles/s acquire µs  leader µs followers µs")
    for case in CASES:
        for folder, results in rounds.items():
            medians = map(statistics.median, zip(*(result[case] for result in results), strict=True))
            print(f"{case:17}", *(f"{median:10.0f}" for median in medians), f"  {folder}")


if __name__ == "__main__":
    main()
