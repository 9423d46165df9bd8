"""Budgets for the log entries that a lock costs over HTTP and in Node.js. It needs Node.js."""
import subprocess
import unittest
from collections.abc import Callable
from pathlib import Path

from http_api import ApiTest, Cluster
from nodes import TIMEOUT

PACKAGE = Path(__file__).resolve().parents[3] / "client/javascript/index.mjs"
ROUNDS = 9


class Commits(ApiTest):
    def setUp(self) -> None:
        self.cluster = Cluster(self, 3)
        self.leader, follower, _ = self.cluster.roles()
        self.address = self.cluster.apis[follower]
        self.follower = self.caller(self.cluster, follower)
        self.follower.release(self.follower.hold(name="first"))  # The follower catches up, and connects to the leader.

    def commits(self, operation: Callable[[int], object]) -> float:
        """Returns the cost of the cheapest round, because the leader also appends entries that only move the time."""
        costs = []
        for number in range(ROUNDS):
            before = self.cluster.metric(self.leader, "commit_index")
            operation(number)
            costs.append(self.cluster.metric(self.leader, "commit_index") - before)
        return min(costs)

    def test_a_grant_a_failed_try_and_a_release_take_one_commit_each(self) -> None:
        grants = [self.follower.hold(name=f"a{number}") for number in range(ROUNDS)]
        self.assertEqual(self.commits(lambda number: self.follower.hold(name=f"b{number}", ttl_ms=10_000)), 1)
        self.assertEqual(self.commits(lambda _: self.expect(self.follower.acquire(name="a0", ttl_ms=10_000), "409 busy")), 1)
        self.assertEqual(self.commits(lambda number: self.expect(self.follower.release(grants[number]), "200")), 1)

    def test_an_open_carries_a_long_lease_only_if_it_must_be_confirmed(self) -> None:
        self.assertEqual(self.commits(lambda number: self.follower.hold(name=f"a{number}", ttl_ms=10_001)), 2)
        self.assertEqual(self.commits(lambda number: self.follower.hold(name=f"b{number}", confirm_within_ms=10_000)), 1)

    def test_an_open_carries_no_delay_because_it_may_commit_after_a_503(self) -> None:
        for delay in ("at_least_ms", "lock_delay_ms"):
            fields = {"ttl_ms": 10_000, delay: 1000}
            self.assertEqual(self.commits(lambda number: self.follower.hold(name=f"{delay}{number}", **fields)), 2)

    def commits_in_node(self, statement: str) -> float:
        program = f"""
            import {{Client}} from "{PACKAGE.as_uri()}"; import {{createInterface}} from "node:readline";
            const client = new Client({{endpoints: "http://{self.address}"}});
            for await (const number of createInterface(process.stdin)) console.log(await {statement});"""
        with subprocess.Popen(["node", "--input-type=module", "-e", program], text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as process:
            def run(number: int) -> None:
                assert process.stdin and process.stdout
                print(number, file=process.stdin, flush=True)
                self.assertEqual(process.stdout.readline(), "true\n")

            commits = self.commits(run)
            process.communicate(timeout=TIMEOUT)
        return commits

    def test_a_cycle_in_node_takes_two_commits(self) -> None:
        self.assertEqual(self.commits_in_node('client.withLock("a", () => true)'), 2)

    def test_once_in_node_takes_seven_commits(self) -> None:
        """The marker has an at-least, which an open never carries."""
        self.assertEqual(self.commits_in_node('client.once("a", () => {}, {period: number, keepMs: 600_000})'), 7)


unittest.main()
