#!/usr/bin/python3
"""Compares the instruction and system call counts of nodes and the C++ client with budgets.

LOCKD_BIN must name a release build.

Timings differ from machine to machine and from run to run; counts do not. A budget is a little above what was
measured. When a change lowers a count, lower its budget. Raise one only for something that is worth it.
"""
import collections
import json
import os
import re
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Cluster, SecureCluster

STRACE = ["strace", "-f", "-c", "-U", "calls,name", "-o"]
CYCLES = 50  # kCounted of costs_test.cc
# For one acquire and its release, without sockets and disk: on the leader, on each follower.
INSTRUCTIONS = {"Costs.OfOneAtATime": (1, 53_100, 28_800), "Costs.OfManyAtOnce": (512, 13_400, 5_850)}
# For one check of a name against 1,000 prefixes of a policy.
PREFIX_CHECK_INSTRUCTIONS = 600
# For each step of policy_costs_test.cc, with a policy of 2 MiB.
POLICY_INSTRUCTIONS = {"StageChunk": 1_500_000, "StageDensestChunk": 12_000_000, "ReplacePolicy": 200_000,
                       "IdentifyClient": 25_000, "BeginPolicySnapshot": 1_000_000, "LoadPolicyPiece": 5_000_000}
# For any loop iteration, whatever the clients send: about 5 ms. docs/internals/costs.md lists the inputs.
ITERATION_INSTRUCTIONS = 15_000_000
# For one commit with 1 in flight: on the leader, on each follower. Timers add a little, and more on a slow machine.
# Passing a write to the WAL thread would add one epoll_ctl and several other calls.
SYSTEM_CALLS = {"sendto": (3.6, 1.4), "recvfrom": (3.6, 1.4), "pwrite64": (1.1, 1.1), "epoll_ctl": (3.9, 1.8), "all": (25, 16)}
# For one commit of a single node, with 16 in flight on one connection. Its loop makes these writes too.
SINGLE_NODE_EPOLL_CTL = 1.8
# For one acquire and its release in the C++ client, by sessions and cycles in flight. A reading of the clock is three
# calls of clock_gettime.
CLIENT = {(1, 1): {"instructions": 33_200, "malloc": 12.8, "clock_gettime": 14},
          (8, 1_024): {"instructions": 12_900, "malloc": 4.6, "clock_gettime": 1},
          (64, 64): {"instructions": 26_400, "malloc": 9.5, "clock_gettime": 14}}
# What a session's timers and pings cost in a second. It is subtracted, since a run takes longer on a busy machine.
SESSION_SECOND = {"instructions": 20_000, "malloc": 5, "clock_gettime": 24}
# For one request on each side, with 128 connections that have one request in flight each. TLS adds none. The calls
# of epoll_ctl are for loop iterations, so their share varies with the timing.
REQUEST_SYSTEM_CALLS = {"sendto": 1.1, "recvfrom": 1.1, "epoll_ctl": 0.8}
# For `lockctl --version`, including the dynamic loader.
START_INSTRUCTIONS = 10_000_000


def instructions(test: str, function: str) -> int:
    with tempfile.NamedTemporaryFile("r") as output:
        subprocess.run(["valgrind", "--quiet", "--tool=callgrind", f"--toggle-collect=lockd::costs::{function}(*",
                        f"--callgrind-out-file={output.name}", BIN / "costs_test", f"--gtest_filter={test}"],
                       check=True, stdout=subprocess.DEVNULL)
        return int(Path(output.name).read_text().split("\ntotals:")[1])


def longest_iterations() -> dict[str, int]:
    """Returns the instructions of the longest loop iteration for each input of worst_inputs_test.cc."""
    longest: dict[str, int] = {}
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["valgrind", "--quiet", "--tool=callgrind", "--instr-atstart=no", "--collect-atstart=no",
                        f"--callgrind-out-file={folder}/out", BIN / "costs_test", "--gtest_filter=WorstInput.*", "--gtest_brief=1"],
                       check=True, env={**os.environ, "LOCKD_COSTS_LOCKS": "1000000"})
        for dump in sorted(Path(folder).glob("out.*"), key=lambda path: int(path.suffix[1:])):
            text = dump.read_text()
            row = re.findall(r"^desc: Trigger: Client Request: (.*)", text, re.MULTILINE)[0]
            longest[row] = max(longest.get(row, 0), int(text.split("\ntotals:")[1]))
    return longest


def client_counts(endpoint: str, sessions: int, in_flight: int) -> dict[str, float]:
    """Returns the client's instructions for one cycle, and its calls of the functions in SESSION_SECOND."""
    each = max(10, 256 // in_flight)
    with tempfile.TemporaryDirectory() as folder:
        # --toggle-collect would also count the calls outside of the function.
        seconds = float(subprocess.check_output(
            ["valgrind", "--quiet", "--tool=callgrind", "--zero-before=lockd::costs::RunCounted(void*, unsigned long)",
             "--dump-after=lockd::costs::RunCounted(void*, unsigned long)", "--compress-strings=no",
             f"--callgrind-out-file={folder}/out", BIN / "client_cycles", endpoint, str(sessions), str(in_flight), str(each)],
            timeout=5 * TIMEOUT))
        profile = Path(folder, "out.1").read_text()
    counts = collections.Counter(instructions=int(profile.split("\ntotals:")[1]))
    for function, calls in re.findall(r"^cfn=(\w+)(?:@.*)?\ncalls=(\d+)", profile, re.MULTILINE):
        counts[function] += int(calls)
    return {name: (counts[name] - sessions * seconds * cost) / (each * in_flight)
            for name, cost in SESSION_SECOND.items() if name in counts}


def system_calls(summary: Path) -> dict[str, int]:
    rows = [line.split() for line in summary.read_text().splitlines()]
    calls = {row[1]: int(row[0]) for row in rows if row and row[0].isdigit()}
    calls["all"] = calls.pop("total")
    return calls


def calls_per_commit(summary: Path) -> dict[str, float]:
    calls = system_calls(summary)
    return {name: count / calls["fdatasync"] for name, count in calls.items()}


class BudgetTest(unittest.TestCase):
    def check(self, what: str, counted: float, budget: float) -> None:
        print(f"{counted:10.1f} of {budget:8}  {what}", flush=True)
        with self.subTest(what):
            self.assertLessEqual(counted, budget)


class WorstInputs(BudgetTest):
    def test_iterations(self) -> None:
        longest = longest_iterations()
        self.assertGreater(min(longest.values(), default=0), 10_000, "an input was not counted")
        for row, counted in longest.items():
            self.check(f"instructions an iteration, {row}", counted, ITERATION_INSTRUCTIONS)


class Budgets(BudgetTest):
    def trace(self, pid: int, summary: Path) -> subprocess.Popen[str]:
        """Counts the system calls of a process until the result gets SIGINT."""
        tracer = subprocess.Popen([*STRACE, summary, "-p", str(pid)], stderr=subprocess.PIPE, text=True)
        self.enterContext(tracer)
        self.addCleanup(tracer.kill)
        self.assertIn("attached", tracer.stderr.readline() if tracer.stderr else "")
        return tracer

    def test_client(self) -> None:
        cluster = Cluster(self, 1, "--segment-bytes=8MiB", "--disk-reserve=0")
        for (sessions, in_flight), budgets in CLIENT.items():
            runs = [client_counts(cluster.endpoints[0], sessions, in_flight) for _ in range(3)]
            for name, budget in budgets.items():
                counted = min(run[name] for run in runs)  # A stall of the node adds pings to a run.
                self.check(f"client, {name} a cycle, {in_flight} in flight on {sessions} sessions", counted, budget)

    def test_system_calls_of_many_connections(self) -> None:
        sessions, cycles = 128, 40
        requests = sessions * (2 * (cycles + 2) + 2)  # with the two cycles before, the hello and the open
        for kind in Cluster, SecureCluster:
            cluster = kind(self, 1, "--segment-bytes=8MiB", "--disk-reserve=0")
            tracer = self.trace(cluster.nodes[0].pid, cluster.folder / "node")
            subprocess.run([*STRACE, cluster.folder / "client", BIN / "client_cycles", cluster.endpoints[0], str(sessions),
                            str(sessions), str(cycles), *cluster.identity("admin").values()], check=True, timeout=5 * TIMEOUT,
                           stdout=subprocess.DEVNULL)
            tracer.send_signal(signal.SIGINT)
            tracer.wait(TIMEOUT)
            for side in "client", "node":
                calls = {name: count / requests for name, count in system_calls(cluster.folder / side).items()}
                print(", ".join(f"{name} {count:.2f}" for name, count in calls.items() if count >= 0.02))
                for name, budget in REQUEST_SYSTEM_CALLS.items():
                    self.check(f"system calls a request, {name}, {side} of a {kind.__name__}", calls[name], budget)

    def test_instructions(self) -> None:
        for test, (locks, leader, follower) in INSTRUCTIONS.items():
            for function, nodes, budget in (("AsLeader", 1, leader), ("AsFollower", 2, follower)):
                counted = instructions(test, function) / (CYCLES * locks * nodes)
                self.assertGreater(counted, 1_000, f"{function} was not counted")
                self.check(f"instructions a cycle, {locks} in an entry, {function}", counted, budget)

    def test_prefix_checks(self) -> None:
        counted = instructions("Costs.OfPrefixChecks", "CheckNames") / 2_000
        self.assertGreater(counted, 10, "CheckNames was not counted")
        self.check("instructions a check against 1,000 prefixes", counted, PREFIX_CHECK_INSTRUCTIONS)

    def test_largest_policy(self) -> None:
        for function, budget in POLICY_INSTRUCTIONS.items():
            counted = instructions("Costs.OfTheLargestPolicy", function)
            self.assertGreater(counted, 100, f"{function} was not counted")
            self.check(f"instructions of {function}", counted, budget)

    def test_system_calls_of_a_single_node(self) -> None:
        tempfile.tempdir = "/dev/shm"
        self.addCleanup(setattr, tempfile, "tempdir", None)
        cluster = Cluster(self, 1, "--segment-bytes=8MiB", "--disk-reserve=0")
        tracer = self.trace(cluster.nodes[0].pid, cluster.folder / "calls")
        subprocess.check_output([BIN / "client_cycles", cluster.endpoints[0], "1", "16", "500"], timeout=5 * TIMEOUT)
        tracer.send_signal(signal.SIGINT)
        tracer.wait(TIMEOUT)
        calls = calls_per_commit(cluster.folder / "calls")
        self.check("system calls a commit, epoll_ctl, single node", calls["epoll_ctl"], SINGLE_NODE_EPOLL_CTL)

    def test_start_of_lockctl(self) -> None:
        with tempfile.NamedTemporaryFile("r") as output:
            subprocess.run(["valgrind", "--quiet", "--tool=callgrind", f"--callgrind-out-file={output.name}", BIN / "lockctl",
                            "--version"], check=True, stdout=subprocess.DEVNULL)
            total = int(Path(output.name).read_text().split("\ntotals:")[1])
        self.check("instructions of lockctl --version", total, START_INSTRUCTIONS)

    def test_system_calls(self) -> None:
        # A disk that is fast on every machine, and no election while strace slows the nodes down.
        tempfile.tempdir = "/dev/shm"
        self.addCleanup(setattr, tempfile, "tempdir", None)
        cluster = Cluster(self, 3, "--segment-bytes=8MiB", "--disk-reserve=0", "--election-timeout-min=2s", "--election-timeout-max=3s",
                          "--snapshot-log-bytes=4MiB")
        # Until the log has reached its steady size, a node also fills new files.
        subprocess.check_output([BIN / "client_cycles", cluster.endpoints[0], "1", "1", "2000"], timeout=5 * TIMEOUT)
        tracers = []
        for node, process in cluster.nodes.items():
            tracers.append(self.trace(process.pid, cluster.folder / f"calls{node}"))
        load = subprocess.run([BIN / "lockbench", "--endpoints", ",".join(cluster.endpoints), "--in-flight", "1",
                               "--seconds", "3", "--json"], check=True, capture_output=True, timeout=TIMEOUT)
        for tracer in tracers:
            tracer.send_signal(signal.SIGINT)
            tracer.wait(TIMEOUT)
        self.assertEqual(json.loads(load.stdout)["errors"], 0)
        leader = cluster.leader()
        for node in cluster.nodes:
            calls = calls_per_commit(cluster.folder / f"calls{node}")
            print(", ".join(f"{name} {count:.1f}" for name, count in calls.items() if count >= 0.05))
            for name, budgets in SYSTEM_CALLS.items():
                role = "leader" if node == leader else "follower"
                self.check(f"system calls a commit, {name}, {role}", calls.get(name, 0), budgets[node != leader])


if __name__ == "__main__":
    unittest.main()
