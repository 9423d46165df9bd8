#!/usr/bin/python3
"""Measures the HTTP API and the Go and Java clients, on three nodes that it starts on loopback.

    tests/bench/languages/compare.py build/release/bin

  http       cycles per second over HTTP: lockd's acquire and release, and the lease, lock and unlock of etcd's gateway
  waiters    the p99 of a binary client's acquires at a fixed rate, without and with waiting HTTP requests
  clients    cycles per second of the C++, Go and Java clients

The contestants of a benchmark take turns, and the results are medians over the rounds. The script builds the Go and
Java programs itself. It needs `tools/install_packages` with `compare`, `go` and `java`.
"""
import argparse
import contextlib
import functools
import json
import os
import resource
import statistics
import subprocess
import sys
import unittest
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[3]
HTTPLOAD = ROOT / "build/go/bin/httpload"
IN_FLIGHT = "--in-flight=64"
RATE = 2000
Figures = dict[str, float]


def run_json(*command: str | Path) -> Any:
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=300)
    if done.returncode != 0 or json.loads(done.stdout).get("errors"):
        sys.exit(f"{command[0]} has failed:\n{done.stderr}{done.stdout}")
    return json.loads(done.stdout)


def medians(contestants: dict[str, Callable[[], Figures]], rounds: int) -> dict[str, Figures]:
    """Runs the contestants in turns, and prints each one's medians, followed by the range of its first figure."""
    samples: dict[str, list[Figures]] = {name: [] for name in contestants}
    for number in range(rounds):
        for name in list(contestants)[::-1 if number % 2 else 1]:
            samples[name].append(contestants[name]())
    results = {}
    for name, each in samples.items():
        results[name] = {key: statistics.median(sample[key] for sample in each) for key in each[0]}
        first = [next(iter(sample.values())) for sample in each]
        shown = "  ".join(f"{key} {value:,.{0 if value >= 100 else 2}f}" for key, value in results[name].items())
        print(f"  {name:<20}{shown}  (from {min(first):,.0f} to {max(first):,.0f})", flush=True)
    return results


def print_ratio(label: str, ratio: float) -> None:
    print(f"  {label}: {ratio:.2f}", flush=True)


class Bench:
    """One benchmark's lockd cluster. `scope.doCleanups()` stops all servers."""

    def __init__(self, scope: unittest.TestCase, options: argparse.Namespace) -> None:
        import nodes  # It reads LOCKD_BIN on import.

        self.nodes = nodes
        self.scope = scope
        self.options = options
        self.cluster = nodes.ApiCluster(scope, 3)
        self.apis = self.cluster.apis
        self.endpoints = f"--endpoints={','.join(self.cluster.endpoints)}"

    def start_etcd(self) -> tuple[list[str], str]:
        """Returns the client addresses of three new nodes, and that of their leader."""
        clients, peers = ([self.nodes.free_address(self.scope) for _ in range(3)] for _ in range(2))
        members = ",".join(f"{node}=http://{peer}" for node, peer in enumerate(peers))
        for node, (client, peer) in enumerate(zip(clients, peers)):
            process = self.scope.enterContext(subprocess.Popen(
                [ROOT / "build/etcd/usr/bin/etcd", f"--name={node}", f"--data-dir=etcd{node}", f"--initial-cluster={members}",
                 f"--listen-client-urls=http://{client}", f"--advertise-client-urls=http://{client}",
                 f"--listen-peer-urls=http://{peer}", f"--initial-advertise-peer-urls=http://{peer}"],
                cwd=self.cluster.folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            self.scope.addCleanup(process.kill)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def leaders() -> list[str]:
            try:
                statuses = [json.load(opener.open(f"http://{each}/v3/maintenance/status", b"{}", 5)) for each in clients]
            except OSError:
                return []
            return [each for each, status in zip(clients, statuses) if status.get("leader") == status["header"]["member_id"]]

        self.scope.assertTrue(self.nodes.eventually(leaders), "etcd has not started")
        return clients, leaders()[0]

    def http(self) -> None:
        def load(target: str, addresses: list[str]) -> Figures:
            figures: Figures = run_json(HTTPLOAD, f"--target={target}", f"--endpoints={','.join(addresses)}", IN_FLIGHT,
                                        f"--seconds={self.options.seconds}")
            return figures

        print("HTTP, 64 keep-alive connections; client_cores is the CPU use of the load generator", flush=True)
        etcd, etcd_leader = self.start_etcd()
        results = medians({"lockd, leader": functools.partial(load, "lockd", [self.apis[self.cluster.leader()]]),
                           "etcd, leader": functools.partial(load, "etcd", [etcd_leader]),
                           "lockd, all nodes": functools.partial(load, "lockd", self.apis),
                           "etcd, all nodes": functools.partial(load, "etcd", etcd)}, self.options.rounds)
        for where in ("leader", "all nodes"):
            ratio = results[f"lockd, {where}"]["cycles_per_s"] / results[f"etcd, {where}"]["cycles_per_s"]
            print_ratio(f"lockd / etcd, {where}", ratio)

    @contextlib.contextmanager
    def waiting(self, count: int) -> Iterator[None]:
        """Keeps this many HTTP requests, spread over all nodes, in the queue of the lock `busy`."""
        with subprocess.Popen([HTTPLOAD, "--target=waiters", f"--endpoints={','.join(self.apis)}", f"--in-flight={count}"],
                              stdin=subprocess.PIPE) as load:
            self.nodes.eventually(lambda: load.poll() is not None or self.cluster.waiters("busy") == count)
            self.scope.assertEqual(self.cluster.waiters("busy"), count, "not all requests have joined the queue")
            yield
            self.scope.assertEqual(self.cluster.waiters("busy"), count, "waiters have left during the measurement")
        self.scope.assertTrue(self.nodes.eventually(lambda: self.cluster.waiters("busy") == 0), "the waiters have not left")

    def waiters(self) -> None:
        def latency(count: int) -> Figures:
            with self.waiting(count) if count else contextlib.nullcontext():
                # The waiters have the default TTL, so the nodes renew each of them once in every 3.3 s.
                report = run_json(self.nodes.BIN / "lockbench", self.endpoints, f"--rate={RATE}", "--warmup=500ms",
                                  f"--seconds={3 + self.options.seconds}", "--json")
            if not report["open_loop"]["kept"]:
                print("  the rate was not kept, so this round's latency is too low")
            return {"p99_us": report["acquire_us"]["p99"], "p50_us": report["acquire_us"]["p50"]}

        import lockd
        count = self.options.waiters
        print(f"Acquires of the C++ client at {RATE:,} cycles per second", flush=True)
        with lockd.Client(self.cluster.endpoints, ttl=600) as client, client.lock("busy"):
            without, loaded = medians({"no HTTP waiters": functools.partial(latency, 0),
                                       f"{count:,} HTTP waiters": functools.partial(latency, count)},
                                      self.options.rounds).values()
        print_ratio("p99 with / without", loaded["p99_us"] / without["p99_us"])

    def clients(self) -> None:
        def rate(*command: str | Path) -> Figures:
            flags = [self.endpoints, IN_FLIGHT, f"--seconds={self.options.seconds}"]
            return {"cycles_per_s": run_json(*command, *(word for flag in flags for word in flag.split("=")))["cycles_per_s"]}

        lockbench = (self.nodes.BIN / "lockbench", "--json", "--warmup=300ms")
        print("Client libraries, 64 cycles in flight", flush=True)
        results = medians({"C++, 1 connection": functools.partial(rate, *lockbench, "--connections=1"),
                           "C++, 8 connections": functools.partial(rate, *lockbench, "--connections=8"),
                           "Go": functools.partial(rate, ROOT / "build/go/bin/lockbench-go", "--warmup=300ms"),
                           "Java": functools.partial(rate, "java", "-cp", ROOT / "build/java/tools.jar", "JavaBenchmark",
                                                     "--warm-up", str(self.options.java_warmup))}, self.options.rounds)
        best = max(figures["cycles_per_s"] for name, figures in results.items() if name.startswith("C++"))
        for name in ("Go", "Java"):
            print_ratio(f"{name} / the faster C++", results[name]["cycles_per_s"] / best)


def build(benchmarks: list[str]) -> None:
    if {"http", "waiters"} & set(benchmarks):
        subprocess.run(["go", "build", "-o", HTTPLOAD, Path(__file__).with_name("httpload.go")], check=True)
    if "clients" in benchmarks:
        subprocess.run([ROOT / "tests/client/go/run", "build"], check=True)
        subprocess.run([ROOT / "client/java/build.sh"], check=True)


def main() -> None:
    names = ["http", "waiters", "clients"]
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=Path, help="the folder with lockd, lockctl and lockbench")
    parser.add_argument("--only", action="append", choices=names, help="run only this benchmark; may be repeated")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--seconds", type=int, default=1, help="length of a measurement, plus 3 for `waiters`; default: 1")
    parser.add_argument("--waiters", type=int, default=5000, help="default: 5000")
    parser.add_argument("--java-warmup", type=float, default=8, metavar="SECONDS", help="time for the JIT compiler; default: 8")
    options = parser.parse_args()
    if min(options.rounds, options.seconds, options.waiters) < 1 or not (options.bin / "lockbench").is_file():
        parser.error("expected positive numbers, and a folder that contains lockbench, such as build/release/bin")

    os.environ["LOCKD_BIN"] = str(options.bin.resolve())
    sys.path += [str(ROOT / "client/python"), str(ROOT / "tests/support/python")]
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    build(options.only or names)
    for name in options.only or names:
        scope = unittest.TestCase()
        try:
            getattr(Bench(scope, options), name)()
        finally:
            scope.doCleanups()


if __name__ == "__main__":
    main()
