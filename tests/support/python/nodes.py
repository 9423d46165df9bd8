"""Real nodes on loopback, for tests in Python. LOCKD_BIN is the folder with lockd and lockctl."""
import functools
import http.client
import json
import logging
import os
import random
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

import lockd
from environment import remove_lockd_variables

remove_lockd_variables()
BIN = Path(os.environ["LOCKD_BIN"])
TIMEOUT = 60.0


def eventually(is_so: Callable[[], object]) -> bool:
    end = time.monotonic() + TIMEOUT
    while not is_so():
        if time.monotonic() > end:
            return False
        time.sleep(0.02)
    return True


def capture_log(test: unittest.TestCase) -> list[str]:
    """Returns a list that receives the client's log messages until the end of the test."""
    messages: list[str] = []

    class Handler(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            messages.append(record.getMessage())

    logging.getLogger("lockd").addHandler(handler := Handler())
    test.addCleanup(logging.getLogger("lockd").removeHandler, handler)
    return messages


class TidyClient(lockd.Client):
    """A client for tests that leave locks held as part of their set-up. Its `close` releases them."""

    def close(self) -> None:
        for hold in list(self._driver._holds):
            if not hold.block:  # `close` completes started releases. Unlike `release`, it waits little for a stopped cluster.
                hold.is_given_up = hold.is_release_started = True
        super().close()


def free_address(test: unittest.TestCase) -> str:
    """Returns a port below the ephemeral range and that of the C++ tests. A UDP socket reserves its number."""
    while True:
        address = ("127.0.0.1", random.randrange(8000, 10000))
        reservation = test.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        try:
            reservation.bind(address)
            socket.create_server(address).close()
        except OSError:
            continue
        return "%s:%d" % address


class Node(subprocess.Popen[bytes]):
    """Runs a command that starts lockd in `folder`, until the end of the test. Its errors are appended to the file `log`.

    Most tests need only a Cluster. This class is for those that write the whole command line. `options` go to Popen.
    """

    def __init__(self, test: unittest.TestCase, folder: Path, *command: str | Path, log: str = "log", **options: Any) -> None:
        self._test = test
        self._log = folder / log
        with open(self._log, "ab") as errors:
            self._log_start = errors.tell()
            options.setdefault("stderr", errors)
            super().__init__(command, cwd=folder, **options)
        test.addCleanup(self.wait)
        test.addCleanup(self.kill)

    def log(self) -> str:
        """Returns the log since the start of this process."""
        return self._log.read_bytes()[self._log_start:].decode()

    def await_log(self, text: str) -> Self:
        eventually(lambda: text in self.log() or self.poll() is not None)
        self._test.assertIn(text, self.log())
        return self

    def exits(self, status: int) -> Self:
        self._test.assertEqual(self.wait(TIMEOUT), status, self.log())
        return self

    def stop(self) -> Self:
        self.terminate()
        return self.exits(0)


class Cluster:
    """Nodes and lockctl run in `folder`."""

    def __init__(self, test: unittest.TestCase, size: int, *flags: str) -> None:
        self._test = test
        self._flags = flags
        self.folder = Path(test.enterContext(tempfile.TemporaryDirectory()))
        self.endpoints, self.peers, self.sites = ([free_address(test) for _ in range(size)] for _ in range(3))
        self.nodes: dict[int, Node] = {}
        self.prepare()
        for node in range(size):
            self.start(node)
        self.leader()

    def prepare(self) -> None:
        """A hook that runs before the nodes start."""

    def command(self, *words: str) -> list[str]:
        """A hook that can wrap the command line of a node."""
        return list(words)

    def identity(self, who: str) -> dict[str, str]:
        return {}

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        """Starts a node. Each of `flags` overrides an earlier flag with the same name, and "--peers=" omits that flag."""
        words = [f"--node-id={node + 1}", f"--data-dir={node}", f"--client-listen={self.endpoints[node]}",
                 f"--peer-listen={self.peers[node]}", f"--http-listen={self.sites[node]}", f"--audit=audit{node}",
                 "--peers=" + ",".join(f"{k + 1}={peer}" for k, peer in enumerate(self.peers)), *self._flags, *flags]
        by_name = {word.split("=")[0]: word for word in words}
        if "--join" in by_name or "--peers=" in flags:
            del by_name["--peers"]
        with open(self.folder / f"output{node}", "ab") as output:
            self.nodes[node] = Node(self._test, self.folder, *self.command(str((programs or BIN) / "lockd"), *by_name.values()),
                                    log=f"log{node}", stdout=output)

    def stop(self, node: int) -> None:
        self.nodes[node].stop()

    def kill(self, node: int) -> None:
        self.nodes[node].kill()
        self.nodes[node].wait()

    def restore(self, node: int, backup: str) -> str:
        """Replaces a single node with a restored one, and returns the report of the restore."""
        self.stop(node)
        shutil.rmtree(self.folder / str(node))
        report = subprocess.run([BIN / "lockd", "restore", backup, f"--data-dir={node}", f"--peer-listen={self.peers[node]}",
                                 "--segment-bytes=1MiB"], cwd=self.folder, capture_output=True, text=True, check=True).stdout
        self.start(node)
        self.leader()
        return report

    def log(self, node: int) -> str:
        """Returns the log of all runs of the node."""
        return (self.folder / f"log{node}").read_text()

    def newest_segment(self, node: int) -> Path:
        """Returns the last file of the node's write-ahead log whose head has the number in its name."""
        return max(path for path in (self.folder / f"{node}/wal").glob("wal-*")
                   if int.from_bytes(path.read_bytes()[16:24], "little") == int(path.name[4:]))

    def audit(self, event: str) -> list[dict[str, str]]:
        """Returns the complete audit lines of all nodes for this event."""
        lines = [line for node in self.nodes for line in (self.folder / f"audit{node}").read_text().split("\n")[:-1]]
        return [line for line in map(json.loads, lines) if line["event"] == event]

    def lockctl(self, *words: str, who: str = "admin") -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "LOCKD_ENDPOINTS": ",".join(self.endpoints), **self.identity(who)}
        return subprocess.run([BIN / "lockctl", "--timeout=30s", *words], env=environment, cwd=self.folder,
                              capture_output=True, text=True, check=False, timeout=2 * TIMEOUT)

    def ask(self, *words: str, who: str = "admin") -> str:
        done = self.lockctl(*words, who=who)
        self._test.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def leader(self) -> int:
        """Returns the leader, once it serves, and all running nodes follow it and have its committed entries."""
        seen: list[dict[str, str]] = []

        def is_settled() -> bool:
            seen[:] = [node for node in json.loads(self.lockctl("status", "--json").stdout or "[]") if "error" not in node]
            running = sum(node.poll() is None for node in self.nodes.values())
            return (sorted(node["role"] for node in seen) == ["follower"] * (running - 1) + ["leader"]
                    and len({(node["leader_id"], node["applied_index"]) for node in seen}) == 1
                    and f"serving as leader of term {seen[0]['term']} " in self.nodes[int(seen[0]["leader_id"]) - 1].log())

        self._test.assertTrue(eventually(is_settled), self.log(0))
        return int(seen[0]["leader_id"]) - 1

    def waiters(self, name: str) -> int:
        return int(json.loads(self.ask("get", name, "--json"))["waiters"])

    def get(self, node: int, path: str, tls: ssl.SSLContext | None = None, authorization: str = "") -> tuple[int, str]:
        site = (http.client.HTTPSConnection(self.sites[node], context=tls, timeout=TIMEOUT) if tls
                else http.client.HTTPConnection(self.sites[node], timeout=TIMEOUT))
        try:
            site.request("GET", path, headers={"Authorization": authorization} if authorization else {})
            response = site.getresponse()
            return response.status, response.read().decode()
        finally:
            site.close()

    def metric(self, node: int, name: str) -> float:
        lines = self.get(node, "/metrics")[1].splitlines()
        return next((float(line.split()[1]) for line in lines if line.startswith(f"lockd_{name} ")), -1)


@functools.cache
def shared_cluster() -> Cluster:
    """Returns one node that all tests of the program share. Each test must leave its locks free."""
    owner = unittest.TestCase()
    unittest.addModuleCleanup(owner.doCleanups)
    return Cluster(owner, 1, "--segment-bytes=1MiB")


class ApiCluster(Cluster):
    """A cluster that serves the HTTP API at `apis`."""

    def __init__(self, test: unittest.TestCase, size: int, *flags: str) -> None:
        self.apis = [free_address(test) for _ in range(size)]
        super().__init__(test, size, *flags)

    def start(self, node: int, *flags: str, programs: Path | None = None) -> None:
        super().start(node, f"--api-listen={self.apis[node]}", *flags, programs=programs)


class SecureCluster(Cluster):
    """A cluster with TLS. A principal without a certificate in `folder` uses its token file, or is anonymous."""

    has_tls = True  # If a subclass turns it off, all identities are empty.

    def __init__(self, test: unittest.TestCase, size: int, *flags: str) -> None:
        tls = ["--certificate=node.crt", "--key=node.key", "--authority=authority.crt", "--client-certificates=optional"]
        super().__init__(test, size, *(tls if self.has_tls else []), *flags)

    def prepare(self) -> None:
        if self.has_tls:
            subprocess.run([BIN / "lockd", "certificates", self.folder, "--clients=admin,billing-1,billing-2,shop"],
                           check=True, capture_output=True)

    def identity(self, who: str) -> dict[str, str]:
        files = {"AUTHORITY": "authority.crt", "CERTIFICATE": f"{who}.crt", "KEY": f"{who}.key", "TOKEN_FILE": f"{who}.token"}
        return {f"LOCKD_{name}": str(self.folder / file) for name, file in files.items() if (self.folder / file).exists()}

    def tls(self, who: str) -> ssl.SSLContext:
        files = self.identity(who)
        return lockd.tls_context(files["LOCKD_AUTHORITY"], files.get("LOCKD_CERTIFICATE"), files.get("LOCKD_KEY"))

    def client(self, who: str, node: int = 0) -> lockd.Client:
        """Returns a client that tries this node first."""
        return self._test.enterContext(TidyClient(self.endpoints[node:] + self.endpoints[:node], ttl=TIMEOUT,
                                                  tls=self.tls(who), token_file=self.identity(who).get("LOCKD_TOKEN_FILE")))

    def set_policy(self, more: str = "") -> None:
        """Sets the example policy of the manual, with an access token for billing-cron."""
        manual = (Path(__file__).parents[3] / "docs/operations/security.md").read_text()
        token = self.ask("policy", "token", "billing-cron", "billing-cron.token")
        (self.folder / "policy.toml").write_text(more + manual.split("```toml\n")[1].split("```")[0] + token)
        self.ask("policy", "set", "policy.toml")
        self.leader()

    def token(self) -> str:
        return (self.folder / "billing-cron.token").read_text().strip()
