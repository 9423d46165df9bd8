#!/usr/bin/python3
"""Checks that holders keep their leases while the HTTP API is offered ten times what it admits.

    tests/bench/languages/overload.py build/release/bin

Three nodes run on loopback, each with 512 MiB of memory. One gets waiters, lists, unfinished bodies, and then all three.
Meanwhile 16 holders renew at that node, half of them on a new connection each time.
Exit status: 1 if a lease is lost, a node dies, or the p99 of renewals reaches a tenth of the default TTL.
"""
import argparse
import asyncio
import contextlib
import http.client
import json
import multiprocessing
import os
import random
import re
import resource
import socket
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[3]
MEMORY_BYTES = 512 << 20
TTL_S = 10
HOLDERS = 16
LISTS_ALLOWED = 16
BODIES_ALLOWED = 1100  # of 64 KiB, in the budget of 64 MiB
Load = list[bytes]  # the request of each caller


async def offer(address: str, request: bytes) -> None:
    """Repeats a request on new connections, with pauses of half a second on average."""
    host, port = address.split(":")
    while True:
        await asyncio.sleep(random.random())
        # Blocking calls keep a busy generator from opening thousands of connections before it sends any request.
        with contextlib.suppress(OSError), socket.create_connection((host, int(port)), TTL_S) as connection:
            connection.sendall(request)
            connection.setblocking(False)
            while await asyncio.get_running_loop().sock_recv(connection, 1 << 16):
                pass


def generate(address: str, load: Load, seconds: float) -> None:
    async def run() -> None:
        await asyncio.wait([asyncio.create_task(offer(address, request)) for request in load], timeout=seconds)

    asyncio.run(run())


def renew(address: str, lease: str, keeps_alive: bool, end: float) -> list[float]:
    """Returns the duration of each renewal, including its retries."""
    durations = []
    with contextlib.closing(http.client.HTTPConnection(address, timeout=TTL_S)) as connection:
        while (start := time.monotonic()) < end:
            status = 0
            while status != 200:
                if status == 410 or time.monotonic() - start > TTL_S:
                    sys.exit("a lease was lost")
                with contextlib.suppress(OSError):
                    connection.request("POST", "/v1/leases/renew", json.dumps({"lease": lease}), {"Content-Type": "application/json"})
                    response = connection.getresponse()
                    response.read()
                    status = response.status
                if status != 200 or not keeps_alive:
                    connection.close()
            durations.append(time.monotonic() - start)
            time.sleep(0.1)
    return durations


def measure(caller: Any, load: Load, seconds: float) -> list[float]:
    leases = [caller.hold(name=f"held/{number}", mode="shared", ttl_ms=TTL_S * 1000)["lease"] for number in range(HOLDERS)]
    generator = multiprocessing.Process(target=generate, args=(caller.address, load, seconds))
    generator.start()
    end = time.monotonic() + seconds
    try:
        with ThreadPoolExecutor(HOLDERS) as pool:
            runs = [pool.submit(renew, caller.address, lease, number % 2 == 0, end) for number, lease in enumerate(leases)]
        if generator.exitcode:
            sys.exit("the load generator has failed")
        return sorted(duration for run in runs for duration in run.result())
    finally:
        generator.kill()
        generator.join()


def run_case(name: str, options: argparse.Namespace) -> bool:
    import http_api  # It reads LOCKD_BIN on import.

    scope = unittest.TestCase()
    try:
        # Ten times the default number of waiters would need too many descriptors.
        limit = options.waiters if name not in ("lists", "bodies") else 8192
        cluster = http_api.Cluster(scope, 3, f"--api-connections-max={limit}")
        for process in cluster.nodes.values():
            resource.prlimit(process.pid, resource.RLIMIT_DATA, (MEMORY_BYTES, MEMORY_BYTES))
        node = cluster.roles()[name == "follower"]
        caller = http_api.Caller(scope, cluster.apis[node])
        caller.hold(name="busy", ttl_ms=3_600_000)
        for first in range(0, 1024, 32):
            caller.hold(locks=[{"name": f"{number:01024}"} for number in range(first, first + 32)], ttl_ms=3_600_000)
        close = {"Connection": "close"}
        loads = {"waiters": [caller.encode("POST", "/v1/leases", {"name": "busy", "wait_ms": -1}, close)] * options.waiters,
                 "lists": [caller.encode("GET", "/v1/locks", None, close)] * LISTS_ALLOWED,
                 "bodies": [caller.encode("POST", "/v1/leases", b" " * 65536)[:-1]] * BODIES_ALLOWED}
        load = 10 * loads.get(name, [request for each in loads.values() for request in each])
        if len(load) + 500 > resource.getrlimit(resource.RLIMIT_NOFILE)[0]:
            sys.exit(f"this case needs {len(load) + 500} descriptors; raise ulimit -n")
        durations = measure(caller, load, options.seconds)
        if any(process.poll() is not None for process in cluster.nodes.values()):
            sys.exit("a node has died")
        p50, p99 = (durations[len(durations) * percent // 100] for percent in (50, 99))
        peak_kib = int(Path(f"/proc/{cluster.nodes[node].pid}/status").read_text().split("VmHWM:")[1].split()[0])
        refused = sum(map(int, re.findall(r'status="(?:429|503)"} (\d+)', cluster.get(node, "/metrics")[1])))
        print(f"{name:<9}{len(load):>7,} callers  {len(durations):>5,} renewals  p50 {p50 * 1000:.0f} ms  p99 {p99 * 1000:.0f} ms  "
              f"{refused:,} refusals  peak memory {peak_kib // 1024} MiB", flush=True)
        return p99 < TTL_S / 10
    finally:
        scope.doCleanups()


def main() -> int:
    cases = ["waiters", "lists", "bodies", "leader", "follower"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, help="the folder with lockd and lockctl")
    parser.add_argument("--only", action="append", choices=cases, help="run only this case; the last two have all loads")
    parser.add_argument("--seconds", type=int, default=15, help="length of a case; default: 15")
    parser.add_argument("--waiters", type=int, default=500, help="the number that a node allows; default: 500")
    options = parser.parse_args()
    if min(options.seconds, options.waiters) < 1 or not (options.bin / "lockd").is_file():
        parser.error("expected positive numbers, and a folder that contains lockd, such as build/release/bin")
    os.environ["LOCKD_BIN"] = str(options.bin.resolve())
    sys.path += [str(ROOT / folder) for folder in ("client/python", "tests/support/python")]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    passed = [run_case(name, options) for name in options.only or cases]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
