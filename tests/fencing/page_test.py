"""Runs the code of docs/fencing.md with real tokens against real servers.

    page_test.py [CLASS...]      by default all but the MySql, S3 and PgBouncerPauses tests, which the job `fencing` runs
"""
import functools
import itertools
import math
import os
import re
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import django.db
import lockd
import orms
import page
import pymysql
import servers
import sqlalchemy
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


class Fixture:
    def open(self, change=None, level=None):
        store = self.STORE(self, lambda code: page.changed(code, *change) if change else code, level or self.STORE.LEVELS[-1])
        store.reset()
        return store

    def open_accounts(self):
        store = self.open()
        for statement in re.findall(r"(?m)^//   (.*;)$", (page.ROOT / "client/examples/fenced_postgres.cc").read_text()):
            store.execute("admin", statement)
        return store


class StoreTests(Fixture):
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


class CallerTests(Fixture):
    """How programs call the procedure: directly, and through ORMs with their default settings."""

    def assert_balance(self, store, balance):
        self.assertEqual(store.execute("admin", "SELECT balance FROM accounts WHERE id = 1"), [balance])

    def test_the_idle_timeout_frees_the_successor(self):
        store = self.open()
        store.shorten_idle_timeout("a")
        store.execute("a", "BEGIN")
        store.execute("a", store.FENCE, "lock", tokens()[0])
        store.execute("a", "INSERT INTO copies VALUES (1, 'a')")
        store.append("b", tokens()[1], no_pause)
        self.assertRaises(store.ERROR, store.execute, "a", "COMMIT")
        self.assertEqual(store.data(), "b")

    def test_autocommit_is_refused(self):
        store = self.open()
        self.assertRaisesRegex(store.ERROR, page.NO_TRANSACTION, store.execute, "a", store.FENCE, "lock", tokens()[0])
        self.assertEqual(store.execute("admin", "SELECT token FROM fences"), [])

    def test_the_sqlalchemy_example(self):
        store, client = self.open_accounts(), self.enterContext(new_client())
        new_session = orms.sqlalchemy_sessions(self, store.login())
        session = new_session()
        orms.run_example(client, session)
        orms.run_example(client, new_session())
        orms.run_example(client, session)
        store.pass_fence("admin", "accounts", 2**63 - 1)
        self.assertRaisesRegex(sqlalchemy.exc.DBAPIError, page.STALE, orms.run_example, client, session)
        self.assert_balance(store, 70)

    def test_the_sqlalchemy_example_uses_no_object_from_before_the_lock(self):
        store, client = self.open_accounts(), self.enterContext(new_client())
        new_session = orms.sqlalchemy_sessions(self, store.login())
        session = new_session()
        account = session.get(orms.Account, 1)
        orms.run_example(client, new_session())
        self.assertRaisesRegex(sqlalchemy.exc.InvalidRequestError, "already begun", orms.run_example, client, session)
        session.commit()
        orms.run_example(client, session)
        self.assertEqual(account.balance, 80)
        self.assert_balance(store, 80)

    def test_the_sqlalchemy_example_reloads_objects_that_a_commit_does_not_expire(self) -> None:
        store, client = self.open_accounts(), self.enterContext(new_client())
        new_session = orms.sqlalchemy_sessions(self, store.login())
        session = new_session()
        session.expire_on_commit = False
        account = session.get(orms.Account, 1)
        session.commit()
        orms.run_example(client, new_session())
        orms.run_example(client, session)
        self.assert_balance(store, 80)
        self.assertEqual(account.balance, 80)

    def test_django_must_use_atomic(self):
        store = self.open_accounts()
        orms.connect_django(self, store.login())
        old, new = (orms.DjangoAccount.objects.get(id=1) for _ in range(2))
        withdraw = django.db.transaction.atomic(orms.withdraw_with_django)
        self.assertRaisesRegex(django.db.Error, page.NO_TRANSACTION, orms.withdraw_with_django, old, tokens()[0])
        withdraw(old, tokens()[0])
        withdraw(new, tokens()[1])
        self.assertRaisesRegex(django.db.Error, page.STALE, withdraw, old, tokens()[0])
        self.assert_balance(store, 80)


class PostgresCallerTests(CallerTests):
    def test_the_idle_timeout_ends_with_the_transaction(self):
        store, show = self.open(), "SHOW idle_in_transaction_session_timeout"
        store.execute("a", "BEGIN")
        store.execute("a", store.FENCE, "lock", tokens()[0])
        self.assertEqual(store.execute("a", show), ["10s"])
        store.execute("a", "COMMIT")
        self.assertEqual([store.execute(who, show) for who in "ab"], [["0"], ["0"]])

    def test_every_kind_of_transaction_is_accepted(self):
        store = self.open()
        for number, script in enumerate(["BEGIN; {}; COMMIT", "{}; SELECT 1", "BEGIN; SAVEPOINT s; {}; COMMIT"], 1):
            store.execute("a", script.format(store.FENCE), "lock", number)
            self.assertEqual(store.execute("admin", "SELECT token FROM fences"), [number])

    def run_program(self, *command, **variables):
        login = {f"PG{name.upper().replace('DBNAME', 'DATABASE')}": str(value) for name, value in self.STORE.login().items()}
        return servers.run(*command, LOCKD_ENDPOINTS=shared_cluster().endpoints[0], **login, **variables)


class PgBouncerTest(PostgresCallerTests, unittest.TestCase):
    STORE = stores.PgBouncer

    def test_the_cpp_example_changes_no_setting_of_the_pool(self):
        store = self.open_accounts()
        self.assertIn("the late transfer was rejected", self.run_program(BIN / "example_fenced_postgres"))
        self.assertEqual(store.execute("a", "SHOW idle_in_transaction_session_timeout"), ["0"])


class PgBouncerPausesTest(SqlTests, unittest.TestCase):
    STORE = stores.PgBouncer


class PostgresTest(SqlTests, PostgresCallerTests, unittest.TestCase):
    STORE = stores.Postgres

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
                call = ("a", "shared", token, floor)
                if turn < latest:
                    self.assertRaisesRegex(store.ERROR, page.STALE, store.pass_fence, *call)
                else:
                    store.pass_fence(*call)
                    latest = turn


class MariaDbTest(SqlTests, CallerTests, unittest.TestCase):
    STORE = stores.MariaDb

    def test_a_column_of_32_bits_is_caught(self):
        self.assert_caught("token BIGINT", "token INTEGER")

    def test_truncate_ends_the_fenced_transaction_and_needs_the_drop_privilege(self):
        store = self.open()
        store.execute("a", "BEGIN")
        store.execute("a", store.FENCE, "lock", tokens()[0])
        store.execute("a", "TRUNCATE copies")
        store.append("b", tokens()[1], no_pause)  # It does not wait for `a`.

        privileges, = re.findall(r"`(GRANT [A-Z, ]+)`", page.section(store.SECTION))
        store.run_script(f"CREATE USER writer@localhost; {privileges} ON test.* TO writer@localhost")
        self.addCleanup(store.run_script, "DROP USER writer@localhost")
        store.connections["a"] = self.enterContext(pymysql.connect(**store.login() | {"user": "writer"}, database="test"))
        store.execute("a", store.FENCE, "lock", tokens()[2])
        self.assertRaisesRegex(store.ERROR, "denied", store.execute, "a", "TRUNCATE copies")
        store.append("a", tokens()[2], no_pause)
        self.assertEqual(store.data(), "ba")


class MySqlTest(MariaDbTest):
    STORE = stores.MySql


class MariaDbOrmTest(StoreTests, unittest.TestCase):
    STORE = stores.MariaDbWithOrm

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

    def test_a_procedure_that_accepts_an_old_snapshot_is_caught(self):
        self.assert_caught("IF NOT seen <=> latest THEN", "IF FALSE THEN", level="REPEATABLE READ")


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
        for login in store.logins():
            store.reset()
            command = page.changed(line, "redis-cli", "redis-cli -h {host} -p {port}".format(**login))
            run = functools.partial(servers.run, "sh", "-c", f"cd {folder} && {command}", PATH=f"{BIN}:{os.environ['PATH']}",
                                    LOCKD_ENDPOINTS=shared_cluster().endpoints[0])
            run()
            self.assertEqual(store.db.get("{stock}:apples"), "12")
            store.db.set("{stock}:fence", 2**63 - 1)
            self.assertRaisesRegex(AssertionError, page.STALE, run)

    def test_a_fence_that_may_have_been_evicted_admits_no_write(self):
        store = self.open()
        self.addCleanup(store.set_eviction_policy, "noeviction")
        store.set_eviction_policy("volatile-lru")
        store.append("b", tokens()[1], no_pause)
        store.set_eviction_policy("allkeys-lru")
        store.db.delete(store.KEYS[0])
        self.assertRaisesRegex(store.ERROR, "maxmemory-policy", store.append, "a", tokens()[0], no_pause)
        self.assertEqual(store.data(), "b")


class RedisClusterTest(RedisTest):
    STORE = stores.RedisCluster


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

    def test_a_write_keeps_the_owner_the_mode_and_a_link(self):
        store = self.open()
        link = store.path.with_name("link")
        owner = (65534, 65534) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
        writers = {"Python": lambda: store.fenced(link, tokens()[0], b"new"),
                   "C++": lambda: servers.run(BIN / "example_fenced_file", "--endpoints", shared_cluster().endpoints[0], link)}
        for (language, write), mode in itertools.product(writers.items(), (0o600, 0o664)):
            with self.subTest(language, mode=mode):
                link.unlink(missing_ok=True)
                link.symlink_to(store.path)
                store.path.write_text("1\nold")
                os.chown(store.path, *owner)
                store.path.chmod(mode)
                write()
                found = store.path.stat()
                self.assertEqual((found.st_uid, found.st_gid, found.st_mode & 0o777), (*owner, mode))
                self.assertNotEqual(store.data(), "old")
                self.assertTrue(link.is_symlink())

    @unittest.skipUnless(os.geteuid() == 0, "it writes as several users")
    def test_a_write_by_one_user_does_not_lock_out_another(self) -> None:
        owner, colleague, group = 65534, 65533, 65534
        for first, leaves_temporary_file in ((colleague, False), (0, False), (0, True)):
            with self.subTest(first=first, leaves_temporary_file=leaves_temporary_file):
                store = self.open()
                store.path.write_text("1\nold")
                for path, mode in ((store.path.parent, 0o770), (store.path, 0o660)):
                    os.chown(path, owner, group)
                    path.chmod(mode)
                for user in (first, owner):
                    program = page.blocks("Files")[0] + f"fenced(Path('{store.path}'), 2, b'{user}')"
                    subprocess.run([sys.executable, "-I", "-c", program], user=user, group=group, umask=0o022, check=True)
                    self.assertEqual((store.data(), store.path.stat().st_mode & 0o777), (str(user), 0o660))
                    if leaves_temporary_file:
                        store.path.with_suffix(".new").touch(0o600)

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
                         {"SQL databases": 1, "PostgreSQL": 1, "MySQL and MariaDB": 1, "SQLite": 2, "Redis": 2, "S3": 1, "Files": 1})


unittest.main(defaultTest=[name for name in dir() if name.endswith("Test") and not name.startswith(("MySql", "S3", "PgBouncerPauses"))])
