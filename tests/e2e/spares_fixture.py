"""The fixture of the tests of spare connections. Each test has three nodes with mutual TLS in a network namespace, which needs root."""
import contextlib
import ctypes
import os
import subprocess
import time
import unittest
from pathlib import Path

import pki
from lockctl_runs import SMALL_LOG
from nodes import BIN, TIMEOUT, Node, SecureCluster

CLONE_NEWNET = 0x40000000
HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
PORTS = [7420, 7430, 7440]
ESTABLISHED = 1  # a state in /proc/net/tcp


def run(*words):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}).stdout


def tcp_sockets():
    """Returns the local port, remote port, state and inode of each socket in this thread's namespace."""
    rows = [line.split() for line in Path("/proc/thread-self/net/tcp").read_text().splitlines()[1:]]
    return [(int(row[1][-4:], 16), int(row[2][-4:], 16), int(row[3], 16), row[9]) for row in rows]


class Hosts(SecureCluster):
    """Each node has an address other than loopback. Its leader stays on a loaded machine."""

    def __init__(self, test):
        self.ca = pki.Authority()
        super().__init__(test, 3, SMALL_LOG, "--client-certificates=required", "--slow-disk-threshold=10m", "--hello-timeout=10m",
                         "--heartbeat=250ms", "--election-timeout-min=1500ms", "--election-timeout-max=2s")

    def prepare(self):
        self.endpoints, self.peers, self.sites = ([f"{host}:{port + k}" for host, port in zip(HOSTS, PORTS)] for k in range(3))
        pki.write(self.folder / "authority.crt", self.ca.pem)
        self.ca.node(hosts=["localhost", "127.0.0.1", *HOSTS]).save(self.folder, "node")
        self.ca.client("admin").save(self.folder, "admin")
        self.ca.client("app").save(self.folder, "app")

    def start(self, node, *flags, programs=None):
        super().start(node, f"--client-listen=0.0.0.0:{PORTS[node]}", f"--client-advertise={self.endpoints[node]}",
                      *flags, programs=programs)


class Client(Node):
    """A program with the certificate `app`. Its log has its stderr."""

    def __init__(self, test, *command):
        name = f"client{time.monotonic_ns()}"
        hosts = test.hosts
        self._out = hosts.folder / f"{name}.out"
        with open(self._out, "wb") as out:
            super().__init__(test, hosts.folder, *command, log=name, stdin=subprocess.PIPE, stdout=out, bufsize=0,
                             env={**os.environ, "LOCKD_ENDPOINTS": ",".join(hosts.endpoints), **hosts.identity("app")},
                             start_new_session=True)
        test.addCleanup(self.stdin.close)

    def line(self, number):
        """Waits for this line of stdout, and returns it."""
        def lines():
            return self._out.read_text().split("\n")[:-1]

        self._test.wait_for(lambda: self.poll() is not None or len(lines()) > number)
        self._test.assertGreater(len(lines()), number, self.log())
        return lines()[number]

    def ask(self, command):
        """Returns the reply of e2e_crowd."""
        number = self._out.read_text().count("\n")
        self.stdin.write(f"{command}\n".encode())
        return self.line(number)

    def ports(self, node):
        """Returns the local ports of the connections to this node."""
        self._test.assertIsNone(self.poll(), self.log())
        files = set()
        for descriptor in Path(f"/proc/{self.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                files.add(os.readlink(descriptor))
        return {local for local, remote, actual, inode in tcp_sockets()
                if (remote, actual) == (PORTS[node], ESTABLISHED) and f"socket:[{inode}]" in files}

    def finish(self):
        """Closes the input. The program must succeed, and must never have warned."""
        self.stdin.close()
        self._test.assertEqual(self.exits(0).log(), "")


class SparesTestCase(unittest.TestCase):
    def setUp(self):
        self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNET), 0, "no namespaces")  # This affects only the test's thread.
        run("ip", "link", "set", "lo", "up")
        for host in HOSTS:
            run("ip", "address", "add", f"{host}/32", "dev", "lo")
        self.hosts = Hosts(self)
        self.leader = self.hosts.leader()
        self.followers = [node for node in range(3) if node != self.leader]

    def wait_for(self, read, expected=True, timeout=TIMEOUT):
        """Waits until `read` returns `expected`. It polls slowly, because many tests run at once."""
        end = time.monotonic() + timeout
        while (actual := read()) != expected and time.monotonic() < end:
            time.sleep(0.25)
        self.assertEqual(actual, expected)

    # Clients

    def lock(self, *words, prefix=()):
        return Client(self, *prefix, BIN / "lockctl", "lock", "--timeout=30s", *words)

    def crowd(self, sessions):
        """Returns one process with many sessions. Their locks are job0, job1 and so on."""
        crowd = Client(self, BIN / "e2e_crowd", ",".join(self.hosts.endpoints), "job", str(sessions), "alone")
        self.assertEqual(crowd.line(0), "opened")
        return crowd

    # Measurements

    def spares(self):
        return [self.hosts.metric(node, "spare_connections") for node in self.followers]

    def await_spares(self, client, count):
        """Waits until the followers and the client agree on this number of connections to each."""
        self.wait_for(lambda: (self.spares(), [len(client.ports(node)) for node in self.followers]), ([count] * 2, [count] * 2))

    # Changes to the cluster

    def restart(self, node, *flags):
        self.hosts.stop(node)
        self.hosts.start(node, *flags)
        self.assertEqual(self.hosts.leader(), self.leader)

    def set_policy(self, more):
        """Lets `app` use all locks."""
        (self.hosts.folder / "policy.toml").write_text(
            '[[rule]]\nwho = ["admin"]\nmay = ["lock", "watch", "unlock", "members", "policy"]\nnames = [""]\n'
            f'[[rule]]\nwho = ["app"]\nmay = ["lock", "watch"]\nnames = [""]\n{more}')
        self.hosts.ask("policy", "set", "policy.toml")
        self.hosts.leader()
