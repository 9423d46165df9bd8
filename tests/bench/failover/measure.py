#!/usr/bin/python3 -B
"""Measures how lockd and etcd recover when disks, links or the leader are slow. Run it as root, with unshare --net.

Both run three nodes with default settings. A grant is a new lease with a new lock, requested over HTTP.
"""
import abc
import argparse
import concurrent.futures
import contextlib
import http.client
import json
import random
import secrets
import statistics
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from slowness import SlowLinks, require_own_network, slow_syncs, starved

NODES = (1, 2, 3)
API_PORT, PEER_PORT, CLIENT_PORT, HEALTH_PORT = 7000, 7010, 7020, 7030  # plus the node's number
LIMIT = 30.0  # seconds until a cluster counts as unavailable
FAILURES = (OSError, http.client.HTTPException, KeyError, ValueError)
CASES = {"fast": (0, 0), "sync-200ms": (0.2, 0), "sync-700ms": (0.7, 0), "rtt-150ms": (0, 0.15), "rtt-500ms": (0, 0.5)}


def call(port: int, path: str, body: object = None) -> Any:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=LIMIT)) as connection:
        if body is None:
            connection.request("GET", path)
        else:
            connection.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        return json.load(connection.getresponse())


class Service(abc.ABC):
    def __init__(self, program: Path) -> None:
        self.program = program

    @abc.abstractmethod
    def flags(self, node: int) -> list[str]: ...

    @abc.abstractmethod
    def leads(self, node: int) -> bool: ...

    @abc.abstractmethod
    def grant(self, node: int) -> object:
        """Returns the grant, or raises one of FAILURES."""

    def start(self, stack: contextlib.ExitStack) -> dict[int, subprocess.Popen[bytes]]:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        processes = {}
        for node in NODES:
            command = [str(self.program), f"--data-dir={folder}/{node}", *self.flags(node)]
            processes[node] = stack.enter_context(subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(processes[node].kill)
        self.leader()
        return processes

    def leader(self) -> int:
        """Waits for a leader that grants a lock."""
        end = time.monotonic() + LIMIT
        while time.monotonic() < end:
            with contextlib.suppress(*FAILURES):
                for node in [node for node in NODES if self.leads(node)]:
                    self.grant(node)
                    return node
            time.sleep(0.1)
        raise TimeoutError(f"{self.program} has no leader after {LIMIT} s")


class Lockd(Service):
    def flags(self, node: int) -> list[str]:
        return [f"--node-id={node}", f"--api-listen=127.0.0.1:{API_PORT + node}", f"--http-listen=127.0.0.1:{HEALTH_PORT + node}",
                f"--client-listen=127.0.0.1:{CLIENT_PORT + node}", f"--peer-listen={SlowLinks.NEAR}:{PEER_PORT + node}",
                f"--peer-advertise={SlowLinks.FAR}:{PEER_PORT + node}", "--tls=optional",
                "--peers=" + ",".join(f"{each}={SlowLinks.FAR}:{PEER_PORT + each}" for each in NODES)]

    def leads(self, node: int) -> bool:
        return str(call(HEALTH_PORT + node, "/health")["leader_id"]) == str(node)

    def grant(self, node: int) -> object:
        return call(API_PORT + node, "/v1/leases", {"name": secrets.token_hex(8), "ttl_ms": 60000})["token"]


class Etcd(Service):
    def flags(self, node: int) -> list[str]:
        api = f"http://127.0.0.1:{API_PORT + node}"
        return [f"--name={node}", f"--listen-client-urls={api}", f"--advertise-client-urls={api}",
                f"--listen-peer-urls=http://{SlowLinks.NEAR}:{PEER_PORT + node}",
                f"--initial-advertise-peer-urls=http://{SlowLinks.FAR}:{PEER_PORT + node}",
                "--initial-cluster=" + ",".join(f"{each}=http://{SlowLinks.FAR}:{PEER_PORT + each}" for each in NODES)]

    def leads(self, node: int) -> bool:
        status = call(API_PORT + node, "/v3/maintenance/status", {})
        return bool(status["leader"] == status["header"]["member_id"])

    def grant(self, node: int) -> object:
        lease = call(API_PORT + node, "/v3/lease/grant", {"TTL": 60})["ID"]
        return call(API_PORT + node, "/v3/lock/lock", {"name": secrets.token_hex(8), "lease": lease})["key"]


def failover_seconds(service: Service, sync: float, round_trip: float) -> float:
    """Kills the leader, sends each other node a new request every 100 ms, and returns the time until the first grant."""
    granted: list[float] = []

    def attempt(node: int) -> None:
        with contextlib.suppress(*FAILURES):
            service.grant(node)
            granted.append(time.monotonic())

    with concurrent.futures.ThreadPoolExecutor(600) as pool, SlowLinks() as links, contextlib.ExitStack() as stack:
        processes = service.start(stack)
        links.round_trip = round_trip
        for process in processes.values() if sync else ():
            stack.enter_context(slow_syncs(process, sync))
        time.sleep(3)
        leader = service.leader()
        time.sleep(random.uniform(1, 2))
        processes.pop(leader).kill()
        killed = time.monotonic()
        while not granted and time.monotonic() < killed + LIMIT:
            for node in processes:
                pool.submit(attempt, node)
            time.sleep(0.1)
    return min(granted, default=float("inf")) - killed


def median_grant_ms(service: Service) -> float:
    leader = service.leader()
    times = []
    for _ in range(51):
        time.sleep(random.uniform(0, 0.1))
        began = time.monotonic()
        service.grant(leader)
        times.append(time.monotonic() - began)
    return 1000 * statistics.median(times)


def measure(service: Service, case: str, kills: int) -> str:
    if case in CASES:
        times = sorted(failover_seconds(service, *CASES[case]) for _ in range(kills))
        return f"first grant after {statistics.median(times):.2f} s ({times[0]:.2f} to {times[-1]:.2f})"
    with SlowLinks(), contextlib.ExitStack() as stack:
        processes = service.start(stack)
        healthy = median_grant_ms(service)
        stack.enter_context(starved(processes[service.leader()]))
        time.sleep(30)
        later = median_grant_ms(service)
    return f"p50 {healthy:.1f} ms before, {later:.1f} ms after 30 s"


def main() -> None:
    cases = [*CASES, "starved"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bin", type=Path, help="the folder with lockd")
    parser.add_argument("--etcd", type=Path, default=Path(__file__).resolve().parents[3] / "build/etcd/usr/bin/etcd")
    parser.add_argument("--kills", type=int, choices=range(1, 100), default=5, metavar="N", help="for each median (default: 5)")
    parser.add_argument("--case", choices=cases, action="append", help="default: all")
    arguments = parser.parse_args()
    services = (Lockd(arguments.bin / "lockd"), Etcd(arguments.etcd))
    for service in services:
        if not service.program.is_file():
            parser.error(f"{service.program} does not exist; build lockd, and run tools/install_packages compare")
    require_own_network()
    for case in arguments.case or cases:
        for service in services:
            print(f"{case:12}{service.program.name:7}{measure(service, case, arguments.kills)}", flush=True)


if __name__ == "__main__":
    main()
