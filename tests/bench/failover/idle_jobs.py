#!/usr/bin/python3 -B
"""Compares the CPU time of an idle job in lockd and etcd. Run it as root, with unshare --net.

The jobs and the nodes are those of survivors.py. The time of the nodes without jobs is subtracted, and that of a job includes
its guard. The services take turns, and the results are medians over the rounds.
"""
import argparse
import contextlib
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from slowness import require_own_network
from survivors import HOSTS, Etcd, Lockd, Service

SETTLING = 5  # seconds, in which the jobs dial their spares


class Cost(NamedTuple):
    """Microseconds of CPU time and wake-ups, for each second."""

    client_us: float
    nodes_us: float
    client_wake_ups: float


def usage(pids: list[int]) -> tuple[int, int]:
    """Returns the nanoseconds for which these processes and their children have run, and how often they were scheduled."""
    ns = runs = 0
    for task in (task for pid in pids for task in Path(f"/proc/{pid}/task").iterdir()):
        own_ns, _, own_runs = map(int, (task / "schedstat").read_text().split())
        children_ns, children_runs = usage([int(child) for child in (task / "children").read_text().split()])
        ns, runs = ns + own_ns + children_ns, runs + own_runs + children_runs
    return ns, runs


def cost(clients: list[int], nodes: list[int], seconds: float) -> Cost:
    (client_ns, runs), (nodes_ns, _), began = usage(clients), usage(nodes), time.monotonic()
    time.sleep(seconds)
    took = time.monotonic() - began
    (client_ns_after, runs_after), (nodes_ns_after, _) = usage(clients), usage(nodes)
    return Cost((client_ns_after - client_ns) / took / 1000, (nodes_ns_after - nodes_ns) / took / 1000, (runs_after - runs) / took)


def measure(service: Service, count: int, seconds: float) -> Cost:
    """Returns the cost of one job."""
    service.start(*HOSTS)
    nodes = [node.pid for node in service.nodes.values()]
    time.sleep(SETTLING)
    empty = cost([], nodes, seconds / 2)
    jobs = []
    for number in range(count):
        jobs.append(service.spawn(service.job(f"job{number}"), stdout=subprocess.PIPE))
        assert (output := jobs[-1].stdout) and output.readline(), "a job has not got its lock"
    time.sleep(SETTLING)
    full = cost([job.pid for job in jobs], nodes, seconds)
    assert len(service.held()) == count, "a job has lost its lock"
    return Cost(*((with_jobs - without) / count for with_jobs, without in zip(full, empty, strict=True)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", nargs="+", type=lambda path: Path(path).resolve(), help="the folder of the programs of a version")
    parser.add_argument("--jobs", type=int, default=200, help="default: 200")
    parser.add_argument("--seconds", type=float, default=10, help="length of one measurement (default: 10)")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    arguments = parser.parse_args()
    require_own_network()
    os.environ["OPENSSL_CONF"] = os.devnull  # The machine's own settings can prefer a slower key exchange.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    for host in HOSTS:
        subprocess.run(["ip", "address", "add", f"{host}/32", "dev", "lo"], check=True)
    contestants: dict[str, tuple[type[Service], Path]] = {"etcd": (Etcd, arguments.bin[0])}
    contestants |= {str(programs): (Lockd, programs) for programs in arguments.bin}
    costs: dict[str, list[Cost]] = {name: [] for name in contestants}
    for name, (kind, programs) in arguments.rounds * list(contestants.items()):
        with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), contextlib.ExitStack() as stack:
            subprocess.run([programs / "lockd", "certificates", ".", "--hosts", ",".join(HOSTS), "--clients", "admin"],
                           check=True, stdout=subprocess.DEVNULL)
            costs[name].append(measure(kind(programs, stack), arguments.jobs, arguments.seconds))
    medians = {name: Cost(*(statistics.median(list[float](field)) for field in zip(*rounds))) for name, rounds in costs.items()}
    etcd = medians["etcd"]
    print("client us/s  nodes us/s  client wake-ups/s  CPU / etcd's")
    for name, (client_us, nodes_us, wake_ups) in medians.items():
        print(f"{client_us:11.0f}  {nodes_us:10.0f}  {wake_ups:17.1f}  {(client_us + nodes_us) / (etcd.client_us + etcd.nodes_us):12.2f}  {name}")


if __name__ == "__main__":
    main()
