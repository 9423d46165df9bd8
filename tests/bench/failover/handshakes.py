#!/usr/bin/python3 -B
"""Measures what a failover costs a crowd of C++ holders with mutual TLS. Run it as root, with unshare --net.

The exit status is 1 if a holder has lost its lock.
"""
import argparse
import json
import os
import subprocess
import sys
import time
import unittest
from pathlib import Path

from slowness import require_own_network

ROOT = Path(__file__).parents[3]
FAULTS = ("kill", "restart", "no-leader")
OUTAGE, SETTLING = 10, 15  # seconds


def measure(scope: unittest.TestCase, arguments: argparse.Namespace, fault: str) -> int:
    """Prints the cost of one fault, and returns the number of lost locks."""
    import nodes
    cluster = nodes.SecureCluster(scope, 3, "--client-certificates=required", "--segment-bytes=4MiB")
    environment = os.environ | cluster.identity("admin") | {"LOCKD_ENDPOINTS": ",".join(cluster.endpoints)}
    log = cluster.folder / "holders.log"
    errors = scope.enterContext(log.open("ab"))

    def start(*command: str | Path) -> None:
        process = subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=errors)
        scope.addCleanup(scope.enterContext(process).kill)

    def metric(node: int, name: str) -> float:
        lines = cluster.get(node, "/metrics", cluster.tls("admin"))[1].splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"lockd_{name} "))

    def held() -> int:
        return len(json.loads(cluster.ask("list", "--json")))

    holders = int(arguments.holders)
    if fault == "no-leader" or arguments.jobs:
        # The default TTL would not outlast the time without a leader.
        holders, flags = (20, ["--ttl=40s", "--grace=40s"]) if fault == "no-leader" else (holders, [])
        for number in range(holders):
            start(nodes.BIN / "lockctl", "lock", f"job{number}", *flags, "--", "cat")
            time.sleep(0.1)
    else:
        start(nodes.BIN / "lockbench", "--workload=idle", f"--connections={holders}", "--seconds=600")
        time.sleep(holders / 100)
    scope.assertTrue(nodes.eventually(lambda: held() == holders), f"the holders did not start: {log.read_text()[-2000:]}")
    time.sleep(5)  # Relayed holders move to the leader.

    leader = cluster.leader()
    counted = [node for node in range(3) if node != leader or fault == "no-leader"]
    before = [sum(metric(node, name) for node in counted) for name in ("tls_handshakes_total", "tls_failures_total")]
    if fault == "kill":
        cluster.kill(leader)
    elif fault == "restart":
        cluster.stop(leader)
        cluster.start(leader)
        counted.append(leader)
    else:
        ports = ", ".join(peer.split(":")[1] for peer in cluster.peers)
        subprocess.run(["nft", f"table ip cut {{ chain c {{ type filter hook input priority 0; tcp dport {{ {ports} }} drop; }}; }}"],
                       check=True)
        time.sleep(OUTAGE)
        subprocess.run(["nft", "delete table ip cut"], check=True)
    time.sleep(SETTLING)
    after = [sum(metric(node, name) for node in counted) for name in ("tls_handshakes_total", "tls_failures_total")]
    lost = holders - held()
    print(f"{fault}: {lost} of {holders} locks lost; for each holder, {(after[0] - before[0]) / holders:.1f} handshakes "
          f"completed and {(after[1] - before[1]) / holders:.1f} abandoned", flush=True)
    return lost


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, help="the folder of the programs")
    parser.add_argument("--fault", action="append", choices=FAULTS, help="default: all")
    parser.add_argument("--holders", type=int, default=800, help="for a kill or a restart of the leader (default: 800)")
    parser.add_argument("--jobs", action="store_true", help="run a lockctl for each, instead of one client with all sessions")
    arguments = parser.parse_args()
    require_own_network()
    os.environ["LOCKD_BIN"] = str(arguments.bin.resolve())
    sys.path += [str(ROOT / "client/python"), str(ROOT / "tests/support/python")]
    lost = 0
    for fault in arguments.fault or FAULTS:
        scope = unittest.TestCase()
        try:
            lost += measure(scope, arguments, fault)
        finally:
            scope.doCleanups()
    return 1 if lost else 0


if __name__ == "__main__":
    sys.exit(main())
