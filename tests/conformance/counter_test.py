"""Clients of all languages increment one counter under one lock while leaders are killed, and no update is lost.

    counter_test.py NAME=COMMAND...      the adapters, as for run.py

For each adapter, a thread reads and writes the counter inside the client's guard. Only the lock protects the counter:
the test uses neither fencing tokens nor the suite's oracle.
"""
import shlex
import sys
import threading
import time
import unittest
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

from runner.adapter import Adapter
from runner.clients import Client, Oracle
from runner.clusters import Cluster
from runner.locks import Lock
from runner.verdicts import TIMEOUT, poll

COMMANDS = {name: shlex.split(command) for name, _, command in (word.partition("=") for word in sys.argv[1:])}
BROKEN = [sys.executable, str(Path(__file__).with_name("adapters") / "broken.py"), "GrantsLocally"]
TTL = 30.0


class Workers:
    """One thread for each adapter, which increments the counter until `stop`."""

    def __init__(self, test: unittest.TestCase, commands: dict[str, list[str]]) -> None:
        adapters = []
        for name, command in commands.items():
            adapters.append(Adapter(name, command))
            test.addCleanup(adapters[-1].stop)
        self.cluster = Cluster(test, 3)
        self.value = 0
        self.increments = Counter(dict.fromkeys(commands, 0))
        self.may_write = threading.Event()
        self.may_write.set()
        self._test = test
        self._stopped = threading.Event()
        threads = test.enterContext(ThreadPoolExecutor(len(adapters)))
        test.addCleanup(self._stopped.set)
        test.addCleanup(self.may_write.set)
        self._results: list[Future[None]] = [
            threads.submit(self._work, Client(adapter, Oracle(), self.cluster.addresses(number % 3), TTL, TTL, {}, 0))
            for number, adapter in enumerate(adapters)]

    def await_turns(self, turns: int) -> None:
        """Waits until every client has incremented the counter this many more times."""
        before = self.increments.copy()

        def is_done() -> bool:
            for result in self._results:
                if result.done():
                    result.result()
            return all(self.increments[name] >= before[name] + turns for name in before)

        self._test.assertTrue(poll(is_done, 2 * TIMEOUT), f"no progress from {before} to {self.increments}")

    def stop(self) -> int:
        """Returns the number of lost updates."""
        self._stopped.set()
        for result in self._results:
            result.result()
        return self.increments.total() - self.value

    def _work(self, client: Client) -> None:
        while not self._stopped.is_set():
            hold = client.request(Lock(("counter",)))
            self._test.assertEqual(hold.await_result(), "granted", hold)
            value = self.value
            time.sleep(0.02)
            self.may_write.wait()
            hold.expect_held()
            self.value = value + 1
            self.increments[client.adapter.name] += 1
            hold.release()
        client.close()


class CounterTest(unittest.TestCase):
    def count_lost_updates(self, commands: dict[str, list[str]], kills: int) -> int:
        workers = Workers(self, commands)
        cluster = workers.cluster
        workers.await_turns(2)
        for kill in range(kills):
            # Every other failover falls between a holder's read and its write. The rest hit releases and grants.
            if kill % 2 == 0:
                workers.may_write.clear()
                time.sleep(0.2)
            leader = cluster.leader()
            cluster.kill(leader)
            cluster.nodes[leader].wait()
            cluster.leader()
            time.sleep(0.5)  # A client that wrongly gets the lock from the new leader needs time to read.
            workers.may_write.set()
            workers.await_turns(2)
            cluster.revive(leader)
        lost = workers.stop()
        print(f"{kills} leaders killed, {lost} updates lost, increments: {dict(workers.increments)}", flush=True)
        return lost

    def test_no_update_is_lost(self) -> None:
        self.assertGreater(len(COMMANDS), 1, __doc__)
        self.assertEqual(self.count_lost_updates(COMMANDS, kills=6), 0)

    def test_clients_that_do_not_exclude_each_other_lose_updates(self) -> None:
        self.assertGreater(self.count_lost_updates({"first": BROKEN, "second": BROKEN}, kills=1), 0)


unittest.main(argv=sys.argv[:1])
