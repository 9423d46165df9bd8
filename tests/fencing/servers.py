"""Real storage servers on loopback, with their data in temporary folders. They stop when the test program ends.

Each function starts its server once, and returns the keyword arguments for connecting to it.
"""
import functools
import os
import shutil
import signal
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

import psycopg2
import pymysql
import redis
from nodes import TIMEOUT, eventually, free_address
from page import ROOT

HOST = "127.0.0.1"
UNPACKED = ROOT / "build/servers"  # by tools/install_packages
CONDA = ROOT / "build/fencing"  # by the job `fencing`

# libpq's variables could send the tests to another database.
for variable in [name for name in os.environ if name.startswith("PG")]:
    del os.environ[variable]


def run(*command, **variables):
    """Runs a client program that must succeed, and returns its stdout and stderr."""
    done = subprocess.run(command, env=os.environ | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=TIMEOUT)
    assert done.returncode == 0, done.stdout
    return done.stdout


class Server:
    def __init__(self, user=None):
        self._scope = unittest.TestCase()
        unittest.addModuleCleanup(self._scope.doCleanups)
        self.folder = Path(self._scope.enterContext(tempfile.TemporaryDirectory()))
        self.port = self.free_port()
        self._log = self.folder / "log"
        self._options = {"cwd": self.folder, "user": user, "stderr": subprocess.STDOUT,
                         "stdout": self._scope.enterContext(self._log.open("ab"))}
        if user:
            shutil.chown(self.folder, user)

    def free_port(self):
        return int(free_address(self._scope).split(":")[1])

    def prepare(self, *command):
        status = subprocess.call(command, timeout=5 * TIMEOUT, **self._options)
        assert status == 0, self._log.read_text()

    def start(self, command, probe, stop=signal.SIGKILL, **variables):
        process = subprocess.Popen(command, env={"HOME": str(self.folder), **variables}, **self._options)
        self._scope.addCleanup(process.wait)
        self._scope.addCleanup(process.send_signal, stop)

        def answers():
            assert process.poll() is None, self._log.read_text()
            try:
                probe()
            except (OSError, psycopg2.OperationalError, pymysql.OperationalError, redis.ConnectionError):
                return False
            return True

        assert eventually(answers), self._log.read_text()


def _unprivileged_server():
    """For programs that refuse to run as root. Another user may be unable to reach the checkout, so run them from a copy."""
    return Server("nobody" if os.geteuid() == 0 else None)


@functools.cache
def postgres():
    server = _unprivileged_server()
    for part in ("usr/lib/postgresql", "usr/share/postgresql"):
        shutil.copytree(UNPACKED / part, server.folder / part, symlinks=True, ignore=shutil.ignore_patterns("bitcode", "man"))
    for parent in ("usr", "usr/lib", "usr/share"):
        (server.folder / parent).chmod(0o755)
    programs, = server.folder.glob("usr/lib/postgresql/*/bin")
    login = {"host": HOST, "port": server.port, "user": "test", "password": os.urandom(16).hex(), "dbname": "postgres"}
    (server.folder / "password").write_text(login["password"])
    (server.folder / "password").chmod(0o644)
    server.prepare(programs / "initdb", "-Ddata", "-Utest", "--auth=md5", "--pwfile=password", "--no-sync", "--locale=C", "-EUTF8")
    server.start([programs / "postgres", "-Ddata", f"-h{HOST}", f"-p{server.port}", "--unix_socket_directories=", "--fsync=off",
                  "--jit=off", "--shared_buffers=16MB"], lambda: psycopg2.connect(**login).close(), signal.SIGQUIT)
    return login


@functools.cache
def pgbouncer():
    """PgBouncer in front of postgres(). It assigns a server connection to each transaction."""
    server, behind = _unprivileged_server(), postgres()
    files = {"users": f'"{behind["user"]}" "{behind["password"]}"\n',
             "ini": f"[databases]\npostgres = host={HOST} port={behind['port']}\n[pgbouncer]\nlisten_addr = {HOST}\n"
                    f"listen_port = {server.port}\nunix_socket_dir =\nauth_file = users\npool_mode = transaction\n"}
    for name, text in files.items():
        (server.folder / name).write_text(text)
        (server.folder / name).chmod(0o644)
    login = behind | {"port": server.port}
    server.start([shutil.copy(UNPACKED / "usr/sbin/pgbouncer", server.folder), "ini"], lambda: psycopg2.connect(**login).close())
    return login


def _innodb(program, initialize, *more):
    server = Server()
    flags = ["--no-defaults", f"--datadir={server.folder}/data", "--innodb-flush-log-at-trx-commit=0",
             "--innodb-use-native-aio=0", *more, *(["--user=root"] if os.geteuid() == 0 else [])]
    server.prepare(initialize[0], *flags, *initialize[1:])
    # Its root has no password, so it listens only on a socket in the private folder.
    login = {"unix_socket": f"{server.folder}/socket", "user": "root"}
    server.start([program, *flags, "--skip-networking", f"--socket={login['unix_socket']}"], lambda: pymysql.connect(**login).close())
    return login


@functools.cache
def mariadb():
    return _innodb("/usr/sbin/mariadbd", ["/usr/bin/mariadb-install-db", "--auth-root-authentication-method=normal",
                                          "--skip-test-db", "--skip-name-resolve"], "--innodb-log-file-size=8M")


@functools.cache
def mysql():
    program = CONDA / "bin/mysqld"
    return _innodb(program, [program, "--initialize-insecure"], "--loose-mysqlx=off", "--skip-log-bin")


def _redis(server, *flags):
    # Debian's package redis-server adds only this link and a service to redis-tools.
    (server.folder / "redis-server").symlink_to("/usr/bin/redis-check-rdb")
    login = {"host": HOST, "port": server.port}
    server.start([server.folder / "redis-server", "--bind", HOST, "--port", str(server.port), "--save", "", *flags],
                 lambda: redis.Redis(**login).ping())
    return login


@functools.cache
def redis_server():
    return _redis(Server())


@functools.cache
def redis_cluster():
    """Returns the arguments for each of three primaries."""
    servers = [Server() for _ in range(3)]
    logins = [_redis(server, "--cluster-enabled", "yes", "--cluster-port", str(server.free_port())) for server in servers]
    run("redis-cli", "--cluster", "create", *(f"{HOST}:{server.port}" for server in servers), "--cluster-yes")
    assert eventually(lambda: all(redis.Redis(**login).cluster("info")["cluster_state"] == "ok" for login in logins))
    return logins


@functools.cache
def minio():
    server = Server()
    address, secret = f"{HOST}:{server.port}", os.urandom(16).hex()
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    server.start([CONDA / "bin/minio", "server", "--address", address, "data"],
                 lambda: direct.open(f"http://{address}/minio/health/cluster", timeout=TIMEOUT).close(),
                 MINIO_UPDATE="off", MINIO_BROWSER="off", MINIO_ROOT_USER="test", MINIO_ROOT_PASSWORD=secret)
    return {"endpoint_url": f"http://{address}", "aws_access_key_id": "test", "aws_secret_access_key": secret,
            "region_name": "us-east-1"}
