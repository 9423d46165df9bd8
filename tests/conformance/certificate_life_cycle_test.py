"""A loaded cluster runs on certificates that live for seconds, and no client loses a lock.

All certificates are renewed again and again, the CA is replaced as the manual describes, and the nodes restart. The
clients are those of the conformance suite, whose oracle checks every grant.
"""
import json
import os
import signal
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import nodes
import pki
from runner.adapter import Adapter
from runner.clients import Client, Oracle
from runner.clusters import Cluster
from runner.locks import Lock

ADAPTERS = Path(__file__).parent / "adapters"
COMMANDS = {"cpp": [str(nodes.BIN / "conformance_cpp_blocking")], "lockctl": [sys.executable, str(ADAPTERS / "lockctl.py")],
            "python": [sys.executable, str(ADAPTERS / "python_blocking.py")],
            "asyncio": [sys.executable, str(ADAPTERS / "python_asyncio.py")]}
LIFETIME, RENEW_EVERY = 6.0, 1.5
# An overloaded machine can let the certificates expire between two renewals. A session outlasts that.
TTL = 120.0


class RenewingCluster(Cluster):
    """Three nodes. A thread renews the certificates of the nodes and of the clients."""

    has_tls = True

    def __init__(self, scope: unittest.TestCase) -> None:
        self._mutex = threading.Lock()
        self.issuer = pki.Authority("first")
        self._trusted = [self.issuer]
        self._started: set[int] = set()  # SIGHUP would kill a node that has not installed its handler yet.
        self._expiry = 0.0
        super().__init__(scope, 3)

    def prepare(self) -> None:
        """Clients start with lasting certificates, because a TLS error before their first session is final."""
        self._renew(pki.DAY)

    def start_renewing(self) -> None:
        self._started = {0, 1, 2}
        self._renew()
        stopped = threading.Event()

        def keep_renewing() -> None:
            while not stopped.wait(RENEW_EVERY):
                self._renew()

        thread = threading.Thread(target=keep_renewing)
        thread.start()
        self.scope.addCleanup(thread.join)
        self.scope.addCleanup(stopped.set)

    def _renew(self, seconds: float = LIFETIME) -> None:
        with self._mutex:
            pki.write(self.folder / "authority.crt", b"".join(each.pem for each in self._trusted))
            self.issuer.node(seconds=seconds).save(self.folder, "node")
            self._expiry = self.issuer.client("billing-1", seconds=seconds).save(self.folder, "billing-1").expiry
            for node in self._started:
                self.nodes[node].send_signal(signal.SIGHUP)

    def use(self, issuer: pki.Authority, *trusted: pki.Authority) -> None:
        """Changes the CAs, and waits until all certificates from before have expired."""
        with self._mutex:
            self.issuer, self._trusted, expiry = issuer, list(trusted), self._expiry
        self._renew()
        time.sleep(max(0.0, expiry + 1 - time.time()))

    def restart(self, node: int) -> None:
        with self._mutex:
            self._started.remove(node)
        super().restart(node)
        self.scope.assertTrue(nodes.eventually(lambda: self._is_live(node)), self.log(node))
        with self._mutex:
            self._started.add(node)
        self.leader()

    def _is_live(self, node: int) -> bool:
        try:
            return self.get(node, "/health/live")[0] == 200
        except OSError:
            return False


class CertificateLifeCycleTest(unittest.TestCase):
    def test_no_client_loses_a_lock(self) -> None:
        adapters = [Adapter(name, command) for name, command in COMMANDS.items()]
        for adapter in adapters:
            self.addCleanup(adapter.stop)
        cluster, oracle = RenewingCluster(self), Oracle()
        identity = cluster.identity("billing-1")
        clients = [Client(each, oracle, cluster.addresses(), TTL, TTL, identity, 0) for each in adapters]
        holds = [client.acquire(Lock((f"held/{client.adapter.name}",))) for client in clients]
        load = self.start_load(cluster, identity)
        cluster.start_renewing()

        def contend() -> None:
            """A grant needs an attached session, so this shows that each library has reconnected."""
            def cycle(client: Client) -> None:
                for _ in range(3):
                    client.acquire(Lock(("contended",))).release()

            with ThreadPoolExecutor() as threads:
                list(threads.map(cycle, [client for client in clients if client.adapter.name != "lockctl"]))
            for hold in holds:
                hold.expect_held()

        old, new = cluster.issuer, pki.Authority("second")
        for issuer, trusted, restarts in ((old, [old], 3), (old, [old, new], 1), (new, [old, new], 1), (new, [new], 3)):
            cluster.use(issuer, *trusted)
            contend()
            leader = cluster.leader()
            for node in range(leader, leader + restarts):
                cluster.restart(node % 3)
                contend()

        self.assertIsNone(load.poll(), "lockbench has ended")
        load.send_signal(signal.SIGINT)
        self.assertGreater(json.loads(load.communicate(timeout=nodes.TIMEOUT)[0])["cycles_per_s"], 0)
        # The TTL is far from over, so only a release frees a lock. That shows that lockctl has reconnected too.
        for hold in holds:
            hold.release()
            self.assertTrue(nodes.eventually(lambda: not cluster.explain(hold.lock.names[0])["holders"]), hold)
        for client in clients:
            client.close()

    def start_load(self, cluster: Cluster, identity: dict[str, str]) -> "subprocess.Popen[bytes]":
        load = self.enterContext(subprocess.Popen(
            [nodes.BIN / "lockbench", f"--endpoints={','.join(cluster.endpoints)}", "--rate=50", "--connections=4", "--standby",
             "--seconds=280", "--json"], env=os.environ | identity, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(load.kill)
        self.assertTrue(nodes.eventually(lambda: cluster.metric(cluster.leader(), "sessions") >= len(COMMANDS) + 4))
        return load


unittest.main()
