#!/usr/bin/python3 -B
"""Measures what a failover costs a crowd of C++ holders with mutual TLS. Run it as root, with unshare --net.

The exit status is 1 if a holder has lost its lock. The case slow-java instead starts one Java client with 0.15 of a core, and
fails unless that gets its lock. It needs client/java/build.sh. The case costs prints the CPU time that a node spends on a
handshake.

Each job keeps spare connections, but only 32 sessions of one client do. After a restart, the handshakes include those that
replace the spares at the restarted node, for which no holder waits.
"""
import argparse
import json
import os
import signal
import socket
import ssl
import statistics
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from slowness import repeating, require_own_network

ROOT = Path(__file__).parents[3]
FAULTS = ("kill", "restart", "no-leader")
OUTAGE, SETTLING = 10, 35  # seconds; a relayed holder may move to the leader after 30
COUNTERS = ("tls_handshakes_total", "tls_resumptions_total", "tls_failures_total")


class Crowd:
    """A cluster, and the processes of its holders."""

    def __init__(self, scope: unittest.TestCase, arguments: argparse.Namespace) -> None:
        import nodes
        self._scope = scope
        self._slowed = {} if arguments.slowdown == 1 else {
            "LD_PRELOAD": str(nodes.BIN.parent / "lib/libhandshake_shim.so"), "HANDSHAKE_SHIM_FACTOR": str(arguments.slowdown)}
        if not os.path.exists(self._slowed.get("LD_PRELOAD", nodes.BIN)):
            sys.exit("--slowdown needs the target handshake_shim")
        with mock.patch.dict(os.environ, self._slowed):
            self.cluster = nodes.SecureCluster(scope, 3, "--client-certificates=required", "--segment-bytes=4MiB")
        self.log = self.cluster.folder / "holders.log"
        self._errors = scope.enterContext(self.log.open("ab"))

    def start(self, *command: str | Path, stdout: int = subprocess.DEVNULL) -> "subprocess.Popen[str]":
        environment = os.environ | self.cluster.identity("admin") | {"LOCKD_ENDPOINTS": ",".join(self.cluster.endpoints)}
        process = subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stderr=self._errors, stdout=stdout, text=True)
        self._scope.addCleanup(self._scope.enterContext(process).kill)
        return process

    def restart(self, node: int) -> None:
        self.cluster.stop(node)
        with mock.patch.dict(os.environ, self._slowed):
            self.cluster.start(node)

    def held(self) -> int:
        return len(json.loads(self.cluster.ask("list", "--json")))

    def spares(self) -> int:
        return sum(int(self.cluster.metric(node, "spare_connections")) for node in range(3))

    def handshakes(self, counted: list[int]) -> list[int]:
        """Returns the sums of COUNTERS. The handshake of a link or trunk counts at both of its nodes."""
        time.sleep(0.5)  # The metrics lag, and would attribute an earlier lockctl to the fault.
        pages = [self.cluster.get(node, "/metrics", self.cluster.tls("admin"))[1] for node in counted]
        return [sum(int(page.split(f"\nlockd_{name} ")[1].split()[0]) for page in pages) for name in COUNTERS]


def measure(scope: unittest.TestCase, arguments: argparse.Namespace, fault: str) -> int:
    """Prints the cost of one fault, and returns the number of lost locks."""
    import nodes
    crowd = Crowd(scope, arguments)
    holders, flags = int(arguments.holders), [f"--ttl={arguments.ttl}"]
    if fault == "no-leader":  # The default TTL would not outlast the time without a leader.
        holders, flags = 20, ["--ttl=40s"]
    if fault == "no-leader" or arguments.jobs:
        for number in range(holders):
            crowd.start(nodes.BIN / "lockctl", "lock", f"job{number}", *flags, flags[0].replace("ttl", "grace"), "--", "cat")
            time.sleep(0.1 if arguments.slowdown == 1 else 0.2)
    else:
        crowd.start(nodes.BIN / "lockbench", "--workload=idle", f"--connections={holders}", *flags, "--seconds=600")
        time.sleep(holders / 100)
    time.sleep(5)  # Relayed holders move to the leader.
    scope.assertEqual(crowd.held(), holders, f"the holders did not start: {crowd.log.read_text()[-2000:]}")

    leader = int(json.loads(crowd.cluster.get(0, "/health", crowd.cluster.tls("admin"))[1])["leader_id"]) - 1
    counted = [node for node in range(3) if node != leader or fault == "no-leader"]
    before, spares = crowd.handshakes(counted), crowd.spares()
    if fault == "kill":
        crowd.cluster.kill(leader)
    elif fault == "restart":
        crowd.restart(leader)
        counted.append(leader)
    else:
        ports = ", ".join(peer.split(":")[1] for peer in crowd.cluster.peers)
        subprocess.run(["nft", f"table ip cut {{ chain c {{ type filter hook input priority 0; tcp dport {{ {ports} }} drop; }}; }}"],
                       check=True)
        time.sleep(OUTAGE)
        subprocess.run(["nft", "delete table ip cut"], check=True)
    time.sleep(SETTLING)
    completed, resumed, failed = (after - start for after, start in zip(crowd.handshakes(counted), before, strict=True))
    at_restarted = f"; {crowd.handshakes([leader])[0]} completed at the restarted node" if fault == "restart" else ""
    lost = holders - crowd.held()
    print(f"{fault}: {lost} of {holders} locks lost, with {spares} spares; {completed - resumed} full, {resumed} resumed and "
          f"{failed} abandoned handshakes; for each holder, {completed / holders:.1f} completed and {failed / holders:.1f} "
          f"abandoned{at_restarted}", flush=True)
    return lost


def measure_slow_java(scope: unittest.TestCase, arguments: argparse.Namespace) -> int:
    """Returns 1 if the client gets no lock with its default settings."""
    crowd = Crowd(scope, arguments)
    java = crowd.start("taskset", "--cpu-list", str(max(os.sched_getaffinity(0))), ROOT / "tests/conformance/adapters/java.sh",
                       stdout=subprocess.PIPE)
    assert java.stdin and java.stdout

    def throttle() -> None:
        """Imitates a CPU quota of 15 ms in each period of 100 ms."""
        for number, seconds in ((signal.SIGSTOP, 0.085), (signal.SIGCONT, 0.015)):
            java.send_signal(number)
            time.sleep(seconds)

    before = crowd.handshakes([0, 1, 2])
    with repeating(throttle):
        java.stdout.readline()
        started = time.monotonic()
        files = " ".join(crowd.cluster.identity("admin").values())
        print(f"open c {','.join(crowd.cluster.endpoints)} 0 0 {files} -\nacquire r c a exclusive 0 0", file=java.stdin, flush=True)
        event = java.stdout.readline().strip()
        seconds = time.monotonic() - started
    completed, _, failed = (after - start for after, start in zip(crowd.handshakes([0, 1, 2]), before, strict=True))
    print(f"slow-java: {event} after {seconds:.1f} s; {completed} completed and {failed} abandoned handshakes", flush=True)
    return int(not event.startswith("granted"))


def measure_costs(scope: unittest.TestCase, arguments: argparse.Namespace) -> int:
    cluster = Crowd(scope, arguments).cluster
    context, (host, port) = cluster.tls("admin"), cluster.endpoints[0].split(":")

    def cpu_ms() -> float:
        return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{cluster.nodes[0].pid}/task").glob("*/schedstat")) / 1e6

    def connect(ticket: ssl.SSLSession | None) -> ssl.SSLSession | None:
        with context.wrap_socket(socket.create_connection((host, int(port))), server_hostname=host, session=ticket) as connection:
            connection.sendall(b"no frame" * 8)
            while connection.recv(4096):  # The node sends a ticket, and closes the connection.
                pass
            scope.assertEqual(connection.session_reused, ticket is not None)
            return connection.session

    for name, ticket in (("full", None), ("resumed", connect(None))):
        rounds = []
        for _ in range(5):
            before = cpu_ms()
            with ThreadPoolExecutor(16) as clients:
                list(clients.map(connect, [ticket] * 200))
            rounds.append((cpu_ms() - before) / 200)
        print(f"costs: a {name} handshake takes {statistics.median(rounds):.2f} ms of a node's CPU time", flush=True)
    return 0


def main() -> int:
    others = {"slow-java": measure_slow_java, "costs": measure_costs}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, help="the folder of the programs")
    parser.add_argument("--fault", action="append", choices=(*FAULTS, *others), help=f"default: {', '.join(FAULTS)}")
    parser.add_argument("--holders", type=int, default=800, help="for a kill or a restart of the leader (default: 800)")
    parser.add_argument("--jobs", action="store_true", help="run a lockctl for each, instead of one client with all sessions")
    parser.add_argument("--ttl", default="10s", help="of the holders, and with --jobs also their grace (default: 10s)")
    parser.add_argument("--slowdown", type=int, default=1, metavar="N", help="make the nodes' handshakes take N times as long")
    arguments = parser.parse_args()
    if "OPENSSL_CONF" not in os.environ:  # The machine's own settings, which Python has loaded, can prefer a slower key exchange.
        os.execve(sys.executable, sys.orig_argv, os.environ | {"OPENSSL_CONF": os.devnull})
    require_own_network()
    os.environ["LOCKD_BIN"] = str(arguments.bin.resolve())
    sys.path += [str(ROOT / "client/python"), str(ROOT / "tests/support/python")]
    lost = 0
    for fault in arguments.fault or FAULTS:
        scope = unittest.TestCase()
        try:
            lost += others[fault](scope, arguments) if fault in others else measure(scope, arguments, fault)
        finally:
            scope.doCleanups()
    return 1 if lost else 0


if __name__ == "__main__":
    sys.exit(main())
