"""Runs the code of docs/fencing.md with real tokens against real servers.

    page_test.py [CLASS...]      by default all but the MySql and S3 tests, whose servers the job `fencing` installs
"""
import functools
import itertools
import math
import os
import re
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import lockd
import page
import servers
import stores
from nodes import BIN, TIMEOUT, eventually, shared_cluster


def new_client():
    return lockd.Client(shared_cluster().endpoints, ttl=TIMEOUT)


@functools.cache
def tokens():
    """Returns the tokens of three successive holders, which are equal as floating-point numbers."""
    seen = []
    with new_client() as client:
        for _ in range(100):
            with client.lock("lock") as lock:
                seen.append(lock.token)
            if len(seen) >= 3 and float(seen[-3]) == float(seen[-1]):
                return seen[-3:]
    raise AssertionError(f"no three tokens are close: {seen}")


def no_pause():
    pass


class Holder:
    """A thread that appends its letter to the store's data, and takes only the steps that `advance` allows."""

    def __init__(self, store, who, token):
        self._store, self._who = store, who
        self._changed = threading.Condition()
        self._allowed = self._reached = 0
        self._outcome = None
        threading.Thread(target=self._run, args=(token,), daemon=True).start()

    def advance(self, steps=math.inf):
        """Returns when the holder has taken these steps, has ended, or waits for the other holder."""
        end = time.monotonic() + TIMEOUT
        with self._changed:
            self._allowed += steps
            self._changed.notify_all()
            while not self._changed.wait_for(lambda: self._outcome or self._reached > self._allowed, 0.002):
                if self._store.is_blocked(self._who):
                    return
                assert time.monotonic() < end, f"holder {self._who} hangs in step {self._reached}"

    def outcome(self):
        """Returns "written" or "rejected", or raises the holder's error."""
        with self._changed:
            assert self._changed.wait_for(lambda: self._outcome, TIMEOUT), f"holder {self._who} does not end"
        if isinstance(self._outcome, Exception):
            raise self._outcome
        return self._outcome

    def _pause(self):
        with self._changed:
            self._reached += 1
            self._changed.notify_all()
            self._changed.wait_for(lambda: self._reached <= self._allowed)

    def _run(self, token):
        outcome = "written"
        try:
            self._store.append(self._who, token, self._pause)
        except Exception as error:
            outcome = "rejected" if page.STALE in str(error) else error
        with self._changed:
            self._outcome = outcome
            self._changed.notify_all()


def wrong_results(store):
    """Pauses the old holder at each step, resumes it at each step of the new one, and yields what goes wrong."""
    first_token, old_token, new_token = tokens()
    counter = itertools.count()
    store.append("a", first_token, counter.__next__)
    steps = range(next(counter) + 1)
    for before, old_steps, new_steps in itertools.product(("", "a"), steps, reversed(steps)):
        store.reset()
        if before:
            store.append(before, first_token, no_pause)
        old, new = Holder(store, "a", old_token), Holder(store, "b", new_token)
        old.advance(old_steps)
        new.advance(new_steps)
        old.advance()
        if new_steps == 0:
            assert old.outcome() == "written", "the old holder was rejected before the new one began"
        new.advance()
        result = (old.outcome(), new.outcome(), store.data())
        if result not in (("written", "written", before + "ab"), ("rejected", "written", before + "b")):
            yield f"data {before!r}, {old_steps} steps of the old holder, {new_steps} of the new: {result}"


class StoreTests:
    def open(self, change=None, level=None):
        store = self.STORE(self, lambda code: page.changed(code, *change) if change else code, level or self.STORE.LEVELS[-1])
        store.reset()
        return store

    def assert_caught(self, *change, level=None):
        self.assertTrue(any(wrong_results(self.open(change, level))))

    def test_no_pause_lets_a_late_write_pass(self):
        for level in self.STORE.LEVELS:
            with self.subTest(level):
                self.assertEqual(list(wrong_results(self.open(level=level))), [])

    def test_the_unfenced_version_is_caught(self):
        for level in self.STORE.LEVELS:
            with self.subTest(level):
                self.assert_caught(*self.STORE.CHECK, level=level)

    def test_a_token_passes_repeatedly_until_a_larger_one_arrives(self):
        store = self.open()
        for older, newer in itertools.pairwise([9, 10, *tokens(), 2**63 - 2, 2**63 - 1]):
            store.append("b", newer, no_pause)
            store.append("b", newer, no_pause)
            self.assertRaisesRegex(store.ERROR, page.STALE, store.append, "a", older, no_pause)
        self.assertEqual(store.data(), "b" * 12)

    def test_a_missing_token_neither_passes_nor_spoils_the_fence(self):
        store = self.open()
        store.append("b", tokens()[1], no_pause)
        for token in (None, "", "null", "undefined" * 3, 0):
            self.assertRaises(store.ERROR, store.append, "a", token, no_pause)
        store.append("b", tokens()[1], no_pause)
        self.assertEqual(store.data(), "bb")


class SqlTests(StoreTests):
    def test_similar_names_have_separate_fences(self):
        store = self.open()
        names = ["a", "A", "a ", "ä", "x" * 1023 + "1", "x" * 1023 + "2"]
        store.execute("a", "BEGIN")
        for number, name in enumerate(names):
            store.execute("a", store.FENCE, name, tokens()[0] - number)
        store.execute("a", "COMMIT")
        self.assertEqual(store.execute("admin", "SELECT count(*) FROM fences"), [len(names)])

    def test_a_token_may_be_a_decimal_string(self):
        store = self.open()
        store.append("b", str(tokens()[1]), no_pause)
        self.assertRaisesRegex(store.ERROR, page.STALE, store.append, "a", str(tokens()[0]), no_pause)


class SqlServerTests(SqlTests):
    def test_the_idle_timeout_frees_the_successor(self):
        store = self.open()
        store.execute("a", "BEGIN")
        store.execute("a", store.FENCE, "lock", tokens()[0])
        store.execute("a", "INSERT INTO copies VALUES (1, 'a')")
        store.shorten_idle_timeout("a")
        new = Holder(store, "b", tokens()[1])
        new.advance()
        self.assertEqual(new.outcome(), "written")
        self.assertRaises(store.ERROR, store.execute, "a", "COMMIT")
        self.assertEqual(store.data(), "b")


class PostgresTest(SqlServerTests, unittest.TestCase):
    STORE = stores.Postgres

    def open_accounts(self):
        store = self.open()
        example = (page.ROOT / "client/examples/fenced_postgres.cc").read_text()
        store.execute("admin", "".join(re.findall(r"(?m)^//   (.*;)$", example)))
        return store

    def run_program(self, *command, **variables):
        login = {f"PG{name.upper().replace('DBNAME', 'DATABASE')}": str(value) for name, value in servers.postgres().items()}
        return servers.run(*command, LOCKD_ENDPOINTS=shared_cluster().endpoints[0], **login, **variables)

    def test_the_python_program(self):
        store = self.open_accounts()
        program = (sys.executable, "-c", page.blocks("PostgreSQL")[1])
        self.run_program(*program)
        store.execute("admin", store.FENCE, "accounts", 2**63 - 1)
        self.assertRaisesRegex(AssertionError, page.STALE, self.run_program, *program)
        self.assertEqual(store.execute("admin", "SELECT balance FROM accounts ORDER BY id"), [90, 110])

    def test_the_cpp_example_repeats_after_a_conflict_and_rejects_the_late_transfer(self):
        store = self.open_accounts()
        store.execute("a", "BEGIN")
        store.execute("a", store.FENCE, "accounts", tokens()[0])
        with ThreadPoolExecutor() as threads:
            output = threads.submit(self.run_program, BIN / "example_fenced_postgres", "--lock", "accounts",
                                    PGOPTIONS="-c default_transaction_isolation=serializable")
            self.assertTrue(eventually(lambda: output.done() or store.execute("admin", "SELECT 1 FROM pg_locks WHERE NOT granted")))
            store.execute("a", "COMMIT")
        self.assertIn("the late transfer was rejected", output.result())
        self.assertEqual(store.execute("admin", "SELECT balance FROM accounts ORDER BY id"), [70, 130])


class SharedLocksTest(StoreTests, unittest.TestCase):
    STORE = stores.PostgresWithReaders

    def test_a_holder_is_rejected_once_a_successor_has_passed(self):
        with new_client() as one, new_client() as two:
            with one.lock("shared") as lock:
                holders = [(0, lock.token, None)]  # Those with the same first number held the lock together.
            with one.lock("shared", shared=True) as first, two.lock("shared", shared=True) as second:
                holders += [(1, lock.token, lock.fence_floor) for lock in (first, second)]
            with one.lock("shared") as lock:
                holders.append((2, lock.token, None))
            with one.lock("shared", shared=True) as lock:
                holders.append((3, lock.token, lock.fence_floor))
        store = self.open()
        for order in itertools.product(holders, repeat=3):
            store.reset()
            latest = 0
            for turn, token, floor in order:
                call = ("a", "CALL fence('shared', %s, %s)", token, floor)
                if turn < latest:
                    self.assertRaisesRegex(store.ERROR, page.STALE, store.execute, *call)
                else:
                    store.execute(*call)
                    latest = turn


class MariaDbTest(SqlServerTests, unittest.TestCase):
    STORE = stores.MariaDb

    def test_a_column_of_32_bits_is_caught(self):
        self.assert_caught("token BIGINT", "token INTEGER")

    def test_autocommit_is_refused(self):
        store = self.open()
        self.assertRaisesRegex(store.ERROR, "SAVEPOINT fence", store.execute, "a", store.FENCE, "lock", tokens()[0])
        self.assertIn("`SAVEPOINT fence does not exist`", page.section(store.SECTION))


class MySqlTest(MariaDbTest):
    STORE = stores.MySql


class MariaDbOrmTest(StoreTests, unittest.TestCase):
    STORE = stores.MariaDbWithOrm

    def open_released(self):
        store = self.STORE(self, lambda _: (page.ROOT / "tests/client/compat/577785c/fence.sql").read_text(), "REPEATABLE READ")
        store.reset()
        return store

    def test_a_snapshot_from_before_the_lock_is_refused(self):
        store = self.open(level="REPEATABLE READ")
        store.append("a", tokens()[0], no_pause)
        store.read_something("b")
        store.append("a", tokens()[0], no_pause)
        with new_client() as client, client.lock("lock") as lock:
            self.assertRaisesRegex(store.ERROR, "snapshot", store.fence, "b", lock.token)
            store.sessions["b"].rollback()
            store.append("b", lock.token, no_pause)
        self.assertEqual(store.data(), "aab")

    def test_the_procedure_of_0_4_0_is_caught(self):
        self.assertTrue(any(wrong_results(self.open_released())))

    def test_the_upgrade_from_0_4_0_while_writers_run(self):
        store = self.open_released()
        first, second, third = tokens()
        add_column, drop_procedure = re.findall(r"(?m)^ *((?:ALTER TABLE fences|DROP PROCEDURE fence).*;)$",
                                                (page.ROOT / "docs/operations/upgrades.md").read_text())
        store.append("a", first, no_pause)
        store.run_script(f"USE test; {add_column}")
        store.read_something("b")
        store.append("a", second, no_pause)  # with the old procedure
        store.run_script(f"USE test; {drop_procedure}\n" + page.blocks(store.SECTION)[0].partition("\n\n")[2])
        store.append("b", third, no_pause)
        self.assertRaisesRegex(store.ERROR, page.STALE, store.append, "a", second, no_pause)
        self.assertEqual(store.data(), "aab")
        store.reset()
        self.assertEqual(list(wrong_results(store)), [])


class MySqlOrmTest(MariaDbOrmTest):
    STORE = stores.MySqlWithOrm


class SqliteTest(SqlTests, unittest.TestCase):
    STORE = stores.Sqlite

    def test_the_cpp_example_has_the_same_sql(self):
        example = (page.ROOT / "client/examples/fenced_sqlite.cc").read_text()
        for block in page.blocks("SQLite"):
            self.assertIn(" ".join(block.split()), " ".join(example.split()))


class RedisTest(StoreTests, unittest.TestCase):
    STORE = stores.Redis

    def test_comparing_numbers_is_caught(self):
        self.assert_caught(self.STORE.CHECK[0], "(tonumber(newest) or 0) > tonumber(own)")

    def test_the_command_line(self):
        store, folder = self.open(), stores.folder_in_memory(self)
        script, line = page.blocks("Redis")
        (folder / "fence.lua").write_text(script)
        line = page.changed(line, "redis-cli", "redis-cli -h {host} -p {port}".format(**servers.redis_server()))
        run = functools.partial(servers.run, "sh", "-c", f"cd {folder} && {line}", PATH=f"{BIN}:{os.environ['PATH']}",
                                LOCKD_ENDPOINTS=shared_cluster().endpoints[0])
        run()
        self.assertEqual(store.db.get("{stock}:apples"), "12")
        store.db.set("{stock}:fence", 2**63 - 1)
        self.assertRaisesRegex(AssertionError, page.STALE, run)


class FileTest(StoreTests, unittest.TestCase):
    STORE = stores.File

    def trace_write(self, path, *strace_flags):
        program = page.blocks("Files")[0] + f"fenced(Path('{path}'), {tokens()[0]}, b'new')"
        return servers.run("strace", "-y", f"-P{path.parent}", f"-P{path}", f"-P{path}.new", *strace_flags, sys.executable, "-c", program)

    def test_a_missing_flock_is_caught(self):
        def edit(code):
            return page.changed(page.changed(code, "fcntl.flock(mutex, fcntl.LOCK_EX)", "pass"), "{path}.new", "{path}.{token}")

        self.assertTrue(any(wrong_results(stores.File(self, edit, None))))

    def test_a_write_is_durable_before_it_is_confirmed(self):
        path = self.open().path
        self.assertEqual(re.findall(r"(?m)^(write|fsync|rename)\w*\((?:\d+<(.*?)>)?", self.trace_write(path)),
                         [("write", f"{path}.new"), ("fsync", f"{path}.new"), ("rename", ""), ("fsync", str(path.parent))])

    def test_an_io_error_admits_no_write(self):
        store = self.open()
        store.access(1, "old")
        for call in ("openat", "read", "write", "fsync"):
            self.assertRaisesRegex(AssertionError, "OSError", self.trace_write, store.path, f"--inject={call}:error=EIO:when=1")
            self.assertEqual(store.data(), "old")

    def test_a_file_without_a_whole_token_admits_no_write(self):
        store = self.open()
        for content in ("", "\0" * 30, "21588", "21x\ntext", "\ntext"):
            store.path.write_text(content)
            self.assertRaises(ValueError, store.access, tokens()[0], "new")
            self.assertEqual(store.path.read_text(), content)

    def test_the_cpp_example_uses_the_same_format(self):
        store = self.open()
        store.access(tokens()[0], "old")
        servers.run(BIN / "example_fenced_file", "--endpoints", shared_cluster().endpoints[0], store.path)
        self.assertRaisesRegex(RuntimeError, page.STALE, store.access, tokens()[0])
        self.assertEqual(store.access(2**63 - 1), "by the second")


class S3Test(StoreTests, unittest.TestCase):
    STORE = stores.S3

    def test_each_missing_condition_is_caught(self):
        self.assert_caught('{"IfMatch": found["ETag"]}', "{}")
        self.assert_caught('{"IfNoneMatch": "*"}', "{}")


class PageTest(unittest.TestCase):
    def test_the_page_has_only_the_blocks_that_run_here(self):
        titles = re.findall(r"(?m)^## (.*)", page.PAGE.read_text())
        self.assertEqual({title: len(page.blocks(title)) for title in titles if page.blocks(title)},
                         {"PostgreSQL": 2, "MySQL and MariaDB": 1, "SQLite": 2, "Redis": 2, "S3": 1, "Files": 1, "Shared locks": 1})


unittest.main(defaultTest=[name for name in dir() if name.endswith("Test") and not name.startswith(("MySql", "S3"))])
