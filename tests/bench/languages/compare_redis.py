#!/usr/bin/python3
"""Compares the rate of uncontended lock cycles with that of redis-py's Lock on a Redis that syncs every write.

    tests/bench/languages/compare_redis.py build/release/bin

It starts its own lockd and redis-server on loopback, with their data in one temporary folder. The clients take turns,
and the results are medians over the rounds. Each thread has a lock name of its own; all threads share one client.
It needs Debian's python3-redis and redis-server (`tools/install_packages compare`).
"""
import argparse
import contextlib
import json
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import redis  # type: ignore[import]

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "client/python"))
import lockd  # noqa: E402

THREADS = (1, 16)
TTL = 10
MakeLock = Callable[[str], Any]


class Result(NamedTuple):
    cycles_per_s: float
    cpu_us: float  # of this process, for each cycle


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]
    return ports


def start(stack: contextlib.ExitStack, folder: Path, command: list[str]) -> None:
    log = stack.enter_context(open(folder / "log", "ab"))
    process = stack.enter_context(subprocess.Popen(command, cwd=folder, stdout=log, stderr=log))
    stack.callback(process.kill)


def start_lockd(stack: contextlib.ExitStack, folder: Path, programs: Path, nodes: int) -> MakeLock:
    addresses = [f"127.0.0.1:{port}" for port in free_ports(2 * nodes)]
    peers = ",".join(f"{node + 1}={address}" for node, address in enumerate(addresses[nodes:]))
    for node in range(nodes):
        start(stack, folder, [str(programs.resolve() / "lockd"), f"--node-id={node + 1}", f"--data-dir={node}",
                              f"--client-listen={addresses[node]}", f"--peer-listen={addresses[nodes + node]}",
                              f"--peers={peers}"])
    client = stack.enter_context(lockd.Client(addresses[:nodes], ttl=TTL))
    client.lock("ready", wait=30).release()
    return client.lock


def start_redis(stack: contextlib.ExitStack, folder: Path) -> MakeLock:
    [port] = free_ports(1)
    start(stack, folder, ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", "", "--appendonly", "yes",
                          "--appendfsync", "always"])
    client = stack.enter_context(redis.Redis("127.0.0.1", port))
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        with contextlib.suppress(redis.ConnectionError):
            client.ping()
            return lambda name: client.lock(name, timeout=TTL)
        time.sleep(0.05)
    sys.exit(f"redis-server did not start:\n{(folder / 'log').read_text()}")


def measure(make_lock: MakeLock, threads: int, seconds: float) -> Result:
    began, cpu_began = time.monotonic(), time.process_time()

    def work(thread: int) -> int:
        name, cycles = f"benchmark/{thread}", 0
        while time.monotonic() < began + seconds:
            with make_lock(name):
                cycles += 1
        return cycles

    with ThreadPoolExecutor(threads) as pool:
        cycles = max(sum(pool.map(work, range(threads))), 1)
    return Result(cycles / (time.monotonic() - began), 1e6 * (time.process_time() - cpu_began) / cycles)


def compare(clients: dict[str, MakeLock], threads: int, rounds: int, seconds: float) -> dict[str, Any]:
    """Returns a row of the report, with each client's result in each round."""
    for client in clients.values():
        measure(client, threads, 0.1)  # opens connections and loads scripts
    results = [{name: measure(client, threads, seconds) for name, client in clients.items()} for _ in range(rounds)]
    return {"threads": threads, **{name: [each[name]._asdict() for each in results] for name in clients}}


def print_medians(rows: list[dict[str, Any]]) -> None:
    print("threads  lockd cycles/s  redis cycles/s  ratio  lockd CPU us/cycle  redis CPU us/cycle")
    for row in rows:
        ours, theirs = (Result(*(statistics.median(each[field] for each in row[name]) for field in Result._fields))
                        for name in ("lockd", "redis"))
        print(f"{row['threads']:7}  {ours.cycles_per_s:14.0f}  {theirs.cycles_per_s:14.0f}  "
              f"{ours.cycles_per_s / theirs.cycles_per_s:5.2f}  {ours.cpu_us:18.0f}  {theirs.cpu_us:18.0f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the folder that contains lockd")
    parser.add_argument("--nodes", type=int, choices=(1, 3, 5), default=1, help="size of the lockd cluster (default: 1)")
    parser.add_argument("--rounds", type=int, default=5, help="measurements of each client (default: 5)")
    parser.add_argument("--seconds", type=float, default=2, help="length of one measurement (default: 2)")
    parser.add_argument("--folder", help="where the data goes (default: the system's temporary folder)")
    parser.add_argument("--json", action="store_true", help="print the results of all rounds as JSON")
    options = parser.parse_args()
    if options.rounds < 1 or not options.seconds > 0:
        parser.error("--rounds and --seconds must be positive")

    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder)))
        clients = {"lockd": start_lockd(stack, folder, options.programs, options.nodes), "redis": start_redis(stack, folder)}
        rows = [compare(clients, threads, options.rounds, options.seconds) for threads in THREADS]
    if options.json:
        print(json.dumps({"nodes": options.nodes, "seconds": options.seconds, "redis_py": redis.__version__, "rows": rows}))
    else:
        print_medians(rows)


if __name__ == "__main__":
    main()
