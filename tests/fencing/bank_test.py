"""Workers of all languages move money between rows of PostgreSQL, while they are paused and nodes fail.

    bank_test.py NAME=COMMAND...      the adapters, as for tests/conformance/run.py

It needs root, and runs in a network namespace of its own for BANK_SECONDS (default 600).

A worker is a conformance adapter, which holds the lock through its language's client, and a thread that runs the SQL
with that client's token. A pause stops both. A transfer reads in one transaction and writes in another, so the
database's own locks cannot keep the total right.
"""
import itertools
import os
import random
import shlex
import sys
import threading
import time
import unittest
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from statistics import median

import nodes
import page
import psycopg2
import servers
from runner.adapter import Adapter
from runner.clients import Client, Oracle
from runner.hosts import Hosts, enter_own_network
from runner.locks import Lock
from runner.verdicts import Rule, Violation

COMMANDS = {name: shlex.split(command) for name, _, command in (word.partition("=") for word in sys.argv[1:])}
SECONDS = float(os.environ.get("BANK_SECONDS", 600))
TTL = 3
ACCOUNTS = 4
TOTAL = ACCOUNTS * 1000
STATEMENTS = 9  # of a transfer
SECOND_BEGIN = 4
MIB = 1 << 20


def connect():
    db = psycopg2.connect(**servers.postgres())
    db.autocommit = True
    return db


class Worker:
    def __init__(self, bank, adapter, endpoints):
        self.adapter = adapter
        self.counts = Counter()
        self.must_pause = False
        self._bank = bank
        self._client = Client(adapter, Oracle(), endpoints, TTL, 10, {}, 0)
        self._random = random.Random(adapter.name)
        self._db = connect()

    def run(self):
        while not self._bank.stopped.wait(self._random.uniform(0.2, 1)):
            self._client.oracle = Oracle()  # Only the database judges overlaps.
            hold = self._client.request(Lock(("accounts",)))
            if hold.await_result() != "granted":
                hold.expect_failed("unavailable")
                self.counts["unavailable"] += 1
                continue
            self._bank.granted.append(hold.token)
            self.counts[self._try_transfer(hold)] += 1
            try:
                hold.release()
            except Violation as violation:
                if violation.rule != Rule.FALSE_LOSS:
                    raise
                self.counts["lost"] += 1
        self._db.close()

    def _try_transfer(self, hold):
        try:
            self._transfer(hold)
        except psycopg2.Error as error:
            if self._db.closed:
                self._db = connect()
                return "timed out"
            if error.pgcode != "LK001":
                raise
            assert max(self._bank.granted) > hold.token, f"the newest holder was rejected: {hold}"
            self._db.cursor().execute("ROLLBACK")
            return "rejected"
        self._bank.committed.append(hold.token)
        return "committed"

    def _transfer(self, hold):
        sql = self._db.cursor()
        steps = itertools.count()

        def execute(statement, *values):
            if next(steps) == (SECOND_BEGIN + self.counts["paused"]) % STATEMENTS and self.must_pause:
                self._pause(hold)
            sql.execute(statement, values)

        accounts = sorted(self._random.sample(range(ACCOUNTS), 2))
        amount = self._random.randint(-100, 100)
        execute("BEGIN")
        execute("CALL fence('accounts', %s)", hold.token)
        execute("SELECT id, balance FROM accounts")
        balances = dict(sql.fetchall())
        execute("COMMIT")
        execute("BEGIN")
        execute("CALL fence('accounts', %s)", hold.token)
        for account, change in zip(accounts, (-amount, amount)):
            execute("UPDATE accounts SET balance = %s WHERE id = %s", balances[account] + change, account)
        execute("COMMIT")

    def _pause(self, hold):
        """Stops the worker until a successor has committed or, in some later pauses, only until one has the lock."""
        bank = self._bank
        successors = self._random.choice([bank.granted, bank.committed]) if self.counts["paused"] else bank.committed
        self.adapter.pause()
        has_ended = nodes.eventually(lambda: max(successors) > hold.token or bank.stopped.is_set())
        was_replaced = max(successors) > hold.token
        self.adapter.resume()
        assert has_ended, f"no worker took over from {hold}"
        if was_replaced and "pause" not in self.adapter.unsupported:
            assert not hold.await_check(hold.send_check()), f"{hold} claims a lock that has passed on"
        self.counts["paused"] += 1
        self.must_pause = False


class Bank:
    """Runs the workers, and pauses one after the other."""

    def __init__(self, test, schema):
        self.granted, self.committed = [0], [0]  # tokens
        self.stopped = threading.Event()
        self._sql = test.enterContext(closing(connect())).cursor()
        self._sql.execute(f"""DROP SCHEMA public CASCADE; CREATE SCHEMA public; {schema}
            CREATE TABLE accounts AS SELECT id, {TOTAL // ACCOUNTS} AS balance FROM generate_series(0, {ACCOUNTS - 1}) id""")
        self.cluster = Hosts(test, "--snapshot-log-bytes=64KiB")
        self.workers = []
        for name, command in COMMANDS.items():
            adapter = Adapter(name, command)
            test.addCleanup(adapter.stop)
            self.workers.append(Worker(self, adapter, self.cluster.endpoints))
        threads = test.enterContext(ThreadPoolExecutor(len(self.workers) + 1))
        test.addCleanup(self.stopped.set)
        self._results = [threads.submit(self._pause_workers), *(threads.submit(worker.run) for worker in self.workers)]

    def total(self):
        for result in self._results:
            if result.done():
                result.result()
        self._sql.execute("SELECT sum(balance) FROM accounts")
        return self._sql.fetchone()[0]

    def stop(self):
        self.stopped.set()
        for result in self._results:
            result.result()

    def _pause_workers(self):
        for worker in itertools.cycle(self.workers):
            if self.stopped.wait(TTL):
                return
            worker.must_pause = True
            has_paused = nodes.eventually(lambda: not worker.must_pause or self.stopped.is_set())
            assert has_paused, f"{worker.adapter.name} makes no progress{worker.adapter.log_tail()}"


def usage(pid):
    """Returns the bytes of a process's own resident memory, and the number of its descriptors."""
    _, resident, shared, *_ = map(int, Path(f"/proc/{pid}/statm").read_text().split())
    return (resident - shared) * os.sysconf("SC_PAGE_SIZE"), len(os.listdir(f"/proc/{pid}/fd"))


class BankTest(unittest.TestCase):
    def setUp(self):
        self.assertGreater(len(COMMANDS), 1, __doc__)
        self.schema = page.changed(page.blocks("PostgreSQL")[0], "'10s'", f"'{TTL + 2}s'")
        self.samples = defaultdict(list)

    def watch(self, bank, seconds):
        pids = {f"node {node + 1}": process.pid for node, process in bank.cluster.nodes.items() if process.returncode is None}
        pids |= {worker.adapter.name: worker.adapter.pid for worker in bank.workers}
        for _ in range(seconds * 2):
            time.sleep(0.5)
            self.assertEqual(bank.total(), TOTAL)
            for name, pid in pids.items():
                self.samples[name].append(usage(pid))

    def assert_level(self, name, samples):
        """Compares the last quarter of the run with the second. The first is the warm-up."""
        quarter = len(samples) // 4
        memory, descriptors = ((median(row[quarter:2 * quarter]), median(row[-quarter:])) for row in zip(*samples))
        print(f"{name}: {memory[0] / MIB:.1f} to {memory[1] / MIB:.1f} MiB, {descriptors[0]:.0f} to {descriptors[1]:.0f} descriptors")
        self.assertLessEqual(memory[1], 1.1 * memory[0] + 2 * MIB)
        # The connections of the workers move from node to node. A worker has more descriptors while it waits.
        self.assertLessEqual(descriptors[1], descriptors[0] + (2 * len(COMMANDS) if name.startswith("node ") else 4))

    def test_the_total_never_changes(self):
        bank = Bank(self, self.schema)
        cluster, faults, chance = bank.cluster, Counter(), random.Random(1)
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            leader = cluster.leader()
            node = chance.choice([leader, chance.randrange(3)])
            role = "leader" if node == leader else "follower"
            if node != 0 and chance.random() < 0.7:  # The first node is never killed, so that a leak would add up.
                with cluster.crashed(node):
                    self.watch(bank, chance.randint(1, 2 * TTL))
                faults[f"{role} killed"] += 1
            else:
                with cluster.silent(node):
                    self.watch(bank, chance.randint(1, 2 * TTL))
                    commits = len(bank.committed)
                    self.assertTrue(nodes.eventually(lambda: len(bank.committed) > commits), f"no progress without the {role}")
                faults[f"{role} cut off"] += 1
            self.watch(bank, 2 * TTL)
        bank.stop()
        self.assertEqual(bank.total(), TOTAL)
        print(dict(faults))
        for worker in bank.workers:
            with self.subTest(worker.adapter.name):
                print(f"{worker.adapter.name}: {dict(worker.counts)}")
                self.assertTrue(worker.counts["committed"] and worker.counts["rejected"])
        for name, samples in self.samples.items():
            with self.subTest(name):
                self.assert_level(name, samples)
        self.assertTrue(faults["leader killed"] and faults["leader cut off"])

    def test_the_total_changes_without_the_fence(self):
        bank = Bank(self, page.changed(self.schema, "newest > own", "false"))
        end = time.monotonic() + 5 * nodes.TIMEOUT
        while (total := bank.total()) == TOTAL:
            self.assertLess(time.monotonic(), end, "the pauses did no damage")
            time.sleep(0.5)
        bank.stop()
        print(f"without the fence, the total went from {TOTAL} to {total}")


enter_own_network()
# With their default heaps, these runtimes would hardly collect garbage during the test, which looks like a leak.
os.environ |= {"JAVA_TOOL_OPTIONS": "-Xmx32m -Xmn2m", "GOGC": "25",
               "NODE_OPTIONS": "--max-semi-space-size=1 --expose-gc --import=data:text/javascript,setInterval(gc,15000).unref()"}
unittest.main(argv=sys.argv[:1])
