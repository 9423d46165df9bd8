"""The page's code for each store, behind one interface.

    reset()                        removes the data and the fence
    append(who, token, pause)      reads the data, and writes it back with the letter `who` ("a" or "b") appended.
                                   It calls pause() before each step, and raises the store's error for a stale token.
    data()                         returns the data, without touching the fence
    is_blocked(who)                returns whether that holder waits for the other inside the store

Each constructor takes `edit`, a function that may change the page's code. CHECK is the text of the comparison in that
code, with a replacement that never rejects.
"""
import fcntl
import json
import logging
import os
import re
import sqlite3
import sys
import tempfile
import time
from contextlib import closing
from pathlib import Path

import page
import psycopg2
import pymysql
import redis
import servers
import sqlalchemy.orm

logging.getLogger("redis.cluster").disabled = True  # It logs each error that it raises.


def folder_in_memory(test):
    return Path(test.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm")))


class Sql:
    """The data is stored twice, in rows that each write deletes and inserts."""

    LEVELS = ("READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
    CHECK = ("newest > own", "false")
    FENCE = "CALL fence(%s, %s)"
    begin = "BEGIN"

    def __init__(self, test, edit, level):
        self.connections = {who: test.enterContext(closing(self.connect(who, level))) for who in ("a", "b", "admin")}
        self.create(edit(page.blocks(self.SECTION)[0]))
        self.execute("admin", "CREATE TABLE copies (id INTEGER PRIMARY KEY, data TEXT)")

    def execute(self, who, statement, *values):
        with closing(self.connections[who].cursor()) as cursor:
            cursor.execute(statement, values)
            return [row[0] for row in cursor.fetchall()] if cursor.description else []

    def pass_fence(self, who, *arguments):
        """Calls the procedure in a transaction of its own."""
        self.execute(who, self.begin)
        try:
            self.execute(who, f"CALL fence({', '.join(['%s'] * len(arguments))})", *arguments)
        finally:
            self.execute(who, "COMMIT")

    def reset(self):
        self.execute("admin", "DELETE FROM fences")
        self.execute("admin", "DELETE FROM copies")

    def append(self, who, token, pause):
        def step(*statement):
            pause()
            return self.execute(who, *statement)

        while True:
            try:
                step(self.begin)
                step(self.FENCE, "lock", token)
                data = "".join(step("SELECT data FROM copies WHERE id = 1")) + who
                step("DELETE FROM copies")
                step(f"INSERT INTO copies VALUES (1, '{data}'), (2, '{data}')")
                step("COMMIT")
                return
            except self.ERROR as error:
                self.roll_back(who)
                if not self.should_repeat(error):
                    raise

    def roll_back(self, who):
        self.execute(who, "ROLLBACK")

    def data(self):
        return "|".join(set(self.execute("admin", "SELECT data FROM copies")))


class Postgres(Sql):
    SECTION = "PostgreSQL"
    ERROR = psycopg2.Error
    login = staticmethod(servers.postgres)

    def connect(self, who, level):
        db = psycopg2.connect(**self.login(), application_name=who)
        db.autocommit = True
        self.begin = f"BEGIN ISOLATION LEVEL {level}"
        return db

    def create(self, schema):
        self.execute("admin", "DROP SCHEMA public CASCADE; CREATE SCHEMA public;" + schema)

    def should_repeat(self, error):
        return error.pgcode == "40001"

    def is_blocked(self, who):
        return any(self.execute("admin", "SELECT pg_blocking_pids(pid) FROM pg_stat_activity WHERE application_name = %s", who))

    def shorten_idle_timeout(self, who):
        self.execute("admin", page.changed(page.blocks(self.SECTION)[0].partition("\n\n")[2], "'10s'", "'1s'"))


class PgBouncer(Postgres):
    login = staticmethod(servers.pgbouncer)


class MariaDb(Sql):
    SECTION = "MySQL and MariaDB"
    ERROR = pymysql.Error
    IDLE_TIMEOUT = "idle_transaction_timeout"
    login = staticmethod(servers.mariadb)

    def connect(self, who, level):
        # Without strict mode, a value that does not fit is cut in silence.
        return pymysql.connect(**self.login(), autocommit=True, sql_mode="",
                               init_command=f"SET SESSION TRANSACTION ISOLATION LEVEL {level}")

    def run_script(self, script):
        servers.run("mariadb", "--no-defaults", "--host=localhost", "--protocol=socket", "--user=root",
                    f"--socket={self.login()['unix_socket']}", f"--execute=SET sql_mode = ''; {script}")

    def create(self, schema):
        self.run_script("DROP DATABASE IF EXISTS test; CREATE DATABASE test; USE test;\n" + schema)
        for db in self.connections.values():
            db.select_db("test")

    def should_repeat(self, error):
        return error.args[0] == 1213  # SQLSTATE 40001

    def is_blocked(self, who):
        # The tables of information_schema are cached for 100 ms.
        with self.connections["admin"].cursor() as cursor:
            cursor.execute("SHOW ENGINE INNODB STATUS")
            transactions = cursor.fetchone()[2].split("---TRANSACTION")[1:]
        return any("LOCK WAIT" in each and f"thread id {self.connections[who].thread_id()}," in each for each in transactions)

    def shorten_idle_timeout(self, who):
        assert f"`SET {self.IDLE_TIMEOUT} = 10`" in page.section(self.SECTION)
        self.execute(who, f"SET {self.IDLE_TIMEOUT} = 1")


class MySql(MariaDb):
    IDLE_TIMEOUT = "wait_timeout"
    login = staticmethod(servers.mysql)


class MariaDbWithOrm(MariaDb):
    """Each holder is a SQLAlchemy session that has read another table before it calls the fence."""

    ERROR = sqlalchemy.exc.DBAPIError

    class Copy(sqlalchemy.orm.declarative_base()):
        __tablename__ = "copies"
        id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        data = sqlalchemy.Column(sqlalchemy.Text)

    def __init__(self, test, edit, level):
        super().__init__(test, edit, level)
        self.execute("admin", "CREATE TABLE users (id INTEGER PRIMARY KEY)")
        self.sessions = {}
        for who in "ab":
            self.connections[who].autocommit(False)
            engine = sqlalchemy.create_engine("mysql+pymysql://", creator=lambda db=self.connections[who]: db, future=True,
                                              poolclass=sqlalchemy.pool.StaticPool)
            self.sessions[who] = test.enterContext(sqlalchemy.orm.Session(engine))

    def reset(self):
        super().reset()
        self.execute("admin", "INSERT INTO copies VALUES (1, '')")

    def read_something(self, who):
        self.sessions[who].execute(sqlalchemy.text("SELECT * FROM users"))

    def fence(self, who, token):
        self.sessions[who].execute(sqlalchemy.text("CALL fence('lock', :token)"), {"token": token})

    def write(self, who, pause):
        pause()
        copy = self.sessions[who].get(self.Copy, 1)
        pause()
        copy.data += who
        self.sessions[who].flush()
        pause()
        self.sessions[who].commit()

    def append(self, who, token, pause):
        while True:
            try:
                pause()
                self.read_something(who)
                pause()
                self.fence(who, token)
                return self.write(who, pause)
            except self.ERROR as error:
                self.sessions[who].rollback()
                if not self.should_repeat(error.orig):
                    raise


class MySqlWithOrm(MariaDbWithOrm, MySql):
    pass


class Sqlite(Sql):
    SECTION = "SQLite"
    ERROR = sqlite3.Error
    LEVELS = ("DELETE", "WAL")  # journal modes
    CHECK = ("old.token > new.token", "false")
    FENCE = page.blocks(SECTION)[1]

    def __init__(self, test, edit, level):
        self._file = folder_in_memory(test) / "db"
        self._busy = set()
        super().__init__(test, edit, level)

    def connect(self, who, level):
        db = sqlite3.connect(self._file, timeout=0, isolation_level=None, check_same_thread=False)
        db.execute(f"PRAGMA journal_mode = {level}").fetchall()
        return db

    def create(self, schema):
        self.connections["admin"].executescript(schema)

    def execute(self, who, statement, *values):
        """Waits as SQLite's busy handler does, but visibly."""
        try:
            while True:
                try:
                    return super().execute(who, statement, *values)
                except sqlite3.OperationalError as error:
                    if error.sqlite_errorcode & 0xFF != sqlite3.SQLITE_BUSY:
                        raise
                self._busy.add(who)
                time.sleep(0.001)
        finally:
            self._busy.discard(who)

    def roll_back(self, who):
        self.connections[who].rollback()

    def should_repeat(self, error):
        return False

    def is_blocked(self, who):
        return who in self._busy and self.connections["b" if who == "a" else "a"].in_transaction


class Redis:
    LEVELS = (None,)
    CHECK = ("#newest > #own or (#newest == #own and newest > own)", "false")
    ERROR = redis.ResponseError
    CLIENT = redis.Redis
    KEYS = ("{lock}:fence", "{lock}:data")

    def __init__(self, test, edit, level):
        self.db = test.enterContext(self.CLIENT(**self.logins()[0], decode_responses=True))
        self._script = edit(page.blocks("Redis")[0])

    def logins(self):
        return [servers.redis_server()]

    def set_eviction_policy(self, policy):
        for login in self.logins():
            with redis.Redis(**login) as node:
                node.config_set("maxmemory-policy", policy)

    def reset(self):
        self.db.flushall()

    def append(self, who, token, pause):
        pause()
        data = self.db.eval(self._script, 2, *self.KEYS, str(token), "GET") or ""
        pause()
        self.db.eval(self._script, 2, *self.KEYS, str(token), "SET", data + who)

    def data(self):
        return self.db.get(self.KEYS[1])

    def is_blocked(self, who):
        return False


class RedisCluster(Redis):
    CLIENT = redis.RedisCluster

    def logins(self):
        return servers.redis_cluster()


class PythonFunction:
    """A store whose code is a Python function. Each of its lines that matches STEP is a step."""

    LEVELS = (None,)
    CHECK = ("> token:", "> token and False:")
    ERROR = (RuntimeError, TypeError)

    def __init__(self, edit):
        code = edit(page.blocks(self.SECTION)[0])
        self.fenced = page.function(code)
        self.current_line = {}
        self._lines = code.split("\n")

    def append(self, who, token, pause):
        def trace(frame, event, _):
            if frame.f_code is not self.fenced.__code__:
                return None
            line = self._lines[frame.f_lineno - 1]
            if event == "line" and re.search(self.STEP, line):
                pause()
            self.current_line[who] = line
            return trace

        sys.settrace(trace)
        try:
            self.access(token, self.access(token) + who)
        finally:
            sys.settrace(None)


class File(PythonFunction):
    SECTION = "Files"
    STEP = r"with open|flock|read_bytes|flush|replace"

    def __init__(self, test, edit, level):
        super().__init__(edit)
        self.path = folder_in_memory(test) / "data"

    def reset(self):
        self.path.unlink(missing_ok=True)

    def access(self, token, data=None):
        return self.fenced(self.path, token, data and data.encode()).decode()

    def data(self):
        return self.path.read_text().split("\n")[1]

    def is_blocked(self, who):
        if "flock" not in self.current_line.get(who, ""):
            return False
        with open(f"{self.path}.turn") as mutex:
            try:
                fcntl.flock(mutex, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False


class S3(PythonFunction):
    SECTION = "S3"
    STEP = r"_object\("
    ROOT = {"Bucket": "bucket", "Key": "root"}

    def __init__(self, test, edit, level):
        import boto3  # Only the job `fencing` installs it.

        super().__init__(edit)
        os.environ |= {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull,
                       "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "no_proxy": servers.HOST}
        self._s3 = test.enterContext(closing(boto3.client("s3", **servers.minio())))
        if not self._s3.list_buckets()["Buckets"]:
            self._s3.create_bucket(Bucket=self.ROOT["Bucket"])

    def reset(self):
        self._s3.delete_object(**self.ROOT)

    def access(self, token, data=None):
        return self.fenced(self._s3, *self.ROOT.values(), token, data)

    def data(self):
        return json.load(self._s3.get_object(**self.ROOT)["Body"])["data"]

    def is_blocked(self, who):
        return False
