"""Rolls three nodes with TLS from the previous release to today's version and back, under clients of both.
Does the same under a crowd that reaches only HAProxy. Also upgrades one node of a cluster that is below the lowest feature
level of today's version.

LOCKD_PREVIOUS_TREE is the source of that release, with its programs in build/release. `.ci/run --full upgrades` runs it.
"""
import os

PREVIOUS_TREE = os.environ["LOCKD_PREVIOUS_TREE"]  # Importing `nodes` removes the variable.

import collections
import concurrent.futures
import contextlib
import itertools
import json
import signal
import socket
import subprocess
import threading
import time
import unittest
from pathlib import Path
from typing import NamedTuple

import pki
from http_api import Caller
from http_proxies import TcpBalancer
from lockd import lock_pb2 as pb
from lockd.core import wire
from nodes import BIN, TIMEOUT, ApiCluster, SecureCluster, eventually, free_address
from raw_connection import RawConnection


class Version(NamedTuple):
    name: str
    programs: Path
    python: Path


OLD = Version("old", Path(PREVIOUS_TREE) / "build/release/bin", Path(PREVIOUS_TREE) / "client/python")
NEW = Version("new", BIN, Path(__file__).resolve().parents[2] / "client/python")
CLIENTS = list(itertools.product((OLD, NEW), ("lockctl", "python")))

# The work of every holder. It lasts until its input is closed, and notes its start and end in the journal of its lock.
WORK = 'echo "start $OWNER $LOCKD_TOKEN $LOCKD_PREVIOUS" >>$JOURNAL; cat; sleep 0.02; echo "end $OWNER" >>$JOURNAL'
PYTHON_HOLDER = """import lockd, os, subprocess, sys
with lockd.Client(owner=os.environ["OWNER"], ttl=60, timeout=30) as client, client.lock(sys.argv[1]) as lock:
    os.environ.update(LOCKD_TOKEN=str(lock.token), LOCKD_PREVIOUS=lock.previous)
    subprocess.run(["sh", "-c", sys.argv[2]], check=True)"""


class MixedCluster(SecureCluster):
    def prepare(self):
        super().prepare()
        self.versions = [OLD] * 3

    def start(self, node, *flags):
        super().start(node, *flags, programs=self.versions[node].programs)

    def restart(self, node, version, *flags):
        self.stop(node)
        self.versions[node] = version
        self.start(node, *flags)

    def make_leader(self, node):
        def leads():
            self.lockctl("transfer-leadership", f"--to={node + 1}")
            return self.leader() == node

        self._test.assertTrue(eventually(leads), self.log(node))


class Job(NamedTuple):
    owner: str
    client: tuple[Version, str]
    process: subprocess.Popen


class RollingUpgradeTest(unittest.TestCase):
    def setUp(self):
        self.cluster = MixedCluster(self, 3, "--segment-bytes=1MiB", "--client-certificates=required")
        self.numbers = itertools.count()
        self.queues = collections.defaultdict(list)  # the holder of each lock, and then its waiters

    def start_job(self, name, client):
        version, interface = client
        owner = f"{version.name}-{interface}-{next(self.numbers)}"
        command = (["/usr/bin/python3", "-B", "-c", PYTHON_HOLDER, name, WORK] if interface == "python" else
                   [version.programs / "lockctl", "lock", name, f"--owner={owner}", "--ttl=1m", "--grace=1m", "--timeout=30s",
                    "--", "sh", "-c", WORK])
        environment = {**os.environ, **self.cluster.identity("admin"), "LOCKD_ENDPOINTS": ",".join(self.cluster.endpoints),
                       "PYTHONPATH": str(version.python), "OWNER": owner, "JOURNAL": f"{name}.journal"}
        process = self.enterContext(subprocess.Popen(command, cwd=self.cluster.folder, env=environment, stdin=subprocess.PIPE))
        self.addCleanup(process.kill)
        return Job(owner, client, process)

    def finish(self, job):
        job.process.stdin.close()
        self.assertEqual(job.process.wait(TIMEOUT), 0, f"{job.owner} has failed, or lost its lock")

    def journal(self, name):
        path = self.cluster.folder / f"{name}.journal"
        return [line.split() for line in path.read_text().split("\n")[:-1]] if path.exists() else []

    def expect_queue(self, name):
        """The cluster has the expected holder and waiters in their order, and the holder works."""
        owners = [job.owner for job in self.queues[name]]

        def seen():
            lock = json.loads(self.cluster.ask("explain", name, "--json"))
            present = lock["holders"] + [waiter for waiter in lock["queue"] if not waiter["is_absent"]]
            return [entry["owner_id"] for entry in present], [line[:2] for line in self.journal(name)[-1:]]

        expected = owners, [["start", owners[0]]]
        eventually(lambda: seen() == expected)
        self.assertEqual(seen(), expected, f"the queue of {name}")

    def queue_up(self, name, client):
        self.queues[name].append(self.start_job(name, client))
        self.expect_queue(name)

    def pass_on(self, name):
        """The holder finishes, and its client joins the end of the queue."""
        self.expect_queue(name)
        holder = self.queues[name].pop(0)
        self.finish(holder)
        self.queue_up(name, holder.client)

    @contextlib.contextmanager
    def competition(self):
        """All clients take turns at one lock, so that requests are in flight. Each also has a turn before and after the block."""
        is_over = threading.Event()

        def take_turn(client):
            self.finish(self.start_job("busy", client))

        def compete(client):
            while not is_over.is_set():
                take_turn(client)
            take_turn(client)

        with concurrent.futures.ThreadPoolExecutor(len(CLIENTS)) as pool:
            list(pool.map(take_turn, CLIENTS))
            competitors = pool.map(compete, CLIENTS)
            try:
                yield
            finally:
                is_over.set()
            list(competitors)

    def replace(self, node, version):
        cluster = self.cluster
        cluster.ask("snapshot", "take", f"--endpoints={cluster.endpoints[node]}")  # The other version must load it.
        with self.competition():
            cluster.restart(node, version)
            self.expect_health(f"--endpoint={cluster.endpoints[node]}")
        cluster.leader()
        self.expect_health()

    def expect_health(self, *flags):
        """The lockctl of both versions finds the node healthy, or all voters up."""
        for version in (OLD, NEW):
            command = [version.programs / "lockctl", "health", "--timeout=30s", *(flags or [f"--endpoints={','.join(self.cluster.endpoints)}"])]

            def health():
                return subprocess.run(command, env=self.cluster.identity("admin"), capture_output=True, text=True, check=False).stdout

            self.assertTrue(eventually(lambda: (line := health()).startswith("healthy") and "missing" not in line),
                            "".join(map(self.cluster.log, range(3))))

    def expect_orderly_journal(self, name):
        lines = self.journal(name)
        starts = [line for line in lines if line[0] == "start"]
        self.assertEqual([line[:2] for line in lines], [[event, line[1]] for line in starts for event in ("start", "end")],
                         f"holders of {name} have overlapped")
        tokens = [int(line[2]) for line in starts]
        self.assertEqual(tokens, sorted(set(tokens)), f"the tokens of {name} do not increase")
        self.assertLessEqual({line[3] for line in starts[1:]}, {"released"}, f"a holder of {name} has lost it")

    def test_forward_and_back(self):
        # Each client keeps one lock throughout. Each is also the holder of one queue, and waits in the three others.
        for first, client in enumerate(CLIENTS):
            self.queue_up(f"kept{first}", client)
            for waiter in CLIENTS[first:] + CLIENTS[:first]:
                self.queue_up(f"queue{first}", waiter)

        for version, node in itertools.product((NEW, OLD), range(3)):
            print(f"node {node + 1} gets the {version.name} version", flush=True)
            self.replace(node, version)
            for leader in (node, (node + 1) % 3):  # While the versions differ, each of them leads once.
                self.cluster.make_leader(leader)
                for number in range(len(CLIENTS)):
                    self.expect_queue(f"kept{number}")
                    self.pass_on(f"queue{number}")

        for queue in self.queues.values():
            for job in queue:
                self.finish(job)
        for name in (*self.queues, "busy"):
            self.expect_orderly_journal(name)


class HiddenCluster(MixedCluster):
    """The nodes advertise client addresses that never reply."""

    def prepare(self):
        super().prepare()
        self._silent = [self._test.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0)) for _ in self.endpoints]

    def start(self, node, *flags):
        super().start(node, "--client-advertise=%s:%d" % self._silent[node].getsockname(), *flags)


class RelayedClientsTest(unittest.TestCase):
    JOBS = 40
    CHECK_INTERVAL = 1  # of HAProxy, in seconds

    def test_a_crowd_behind_haproxy_keeps_its_locks_forward_and_back(self):
        """The jobs have the default TTL and grace."""
        cluster = HiddenCluster(self, 3, "--segment-bytes=1MiB", "--client-certificates=required")
        balancer = TcpBalancer(self, free_address(self), free_address(self), cluster.endpoints, cluster.endpoints, cluster.sites)
        environment = {**os.environ, **cluster.identity("admin"), "LOCKD_ENDPOINTS": balancer.address}
        jobs = []
        for number in range(self.JOBS):
            jobs.append(self.enterContext(subprocess.Popen(
                [OLD.programs / "lockctl", "lock", f"job{number}", "--", "sh", "-c", "echo $LOCKD_TOKEN; exec cat"],
                env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)))
            self.addCleanup(jobs[-1].kill)
        tokens = {f"job{number}": job.stdout.readline().strip() for number, job in enumerate(jobs)}
        channels = {}  # the most that a leader had, by the versions of the nodes

        def expect_crowd():
            def is_attached():
                self.assertEqual([job.poll() for job in jobs], [None] * self.JOBS, "a job has lost its lock")
                return sum(bool(it.get("address")) for it in json.loads(cluster.ask("sessions", "--json"))) == self.JOBS

            self.assertTrue(eventually(is_attached))
            time.sleep(2 * self.CHECK_INTERVAL)
            self.assertEqual({lock["lock_id"]: lock["token"] for lock in json.loads(cluster.ask("list", "--json"))}, tokens)
            versions = tuple(version.name for version in cluster.versions)
            channels[versions] = max(channels.get(versions, 0), cluster.metric(cluster.leader(), "trunk_channels_in"))

        for version, node in itertools.product((NEW, OLD), range(3)):
            print(f"node {node + 1} behind HAProxy gets the {version.name} version", flush=True)
            cluster.restart(node, version)
            self.assertTrue(eventually(lambda: cluster.lockctl("health", f"--endpoint={cluster.endpoints[node]}").returncode == 0))
            expect_crowd()
            for leader in (node, (node + 1) % 3):  # The second one is restarted next, so both versions also stop as the leader.
                cluster.make_leader(leader)
                expect_crowd()

        self.assertGreater(channels["new", "new", "new"], 0, "no job was relayed over a trunk")
        for job in jobs:
            job.stdin.close()
        self.assertEqual([job.wait(TIMEOUT) for job in jobs], [0] * self.JOBS)

    def test_a_resumed_relay_to_a_leader_without_trunks_is_verified_like_a_new_one(self):
        cluster = MixedCluster(self, 3, "--segment-bytes=1MiB", "--election-timeout-min=2s", "--election-timeout-max=3s")
        root = pki.Authority()
        team = root.intermediate("team")
        team.node("third").save(cluster.folder, "third")
        with open(cluster.folder / "authority.crt", "ab") as trusted:
            trusted.write(root.pem)
        pki.write(cluster.folder / "authority.crl", root.crl())
        cluster.restart(0, NEW, "--crl=authority.crl")
        cluster.restart(1, OLD)
        cluster.restart(2, OLD, "--certificate=third.crt", "--key=third.key")
        cluster.make_leader(2)
        host, port = cluster.endpoints[0].split(":")
        for _ in range(2):
            resumed = cluster.metric(0, "tls_resumptions_total")
            client = RawConnection(self.enterContext(socket.create_connection((host, int(port)), TIMEOUT)), cluster.tls("admin"))
            self.addCleanup(client.close)
            self.assertIsInstance(client.call(wire.GET, pb.GetLockRequest(name=b"a")), pb.GetLockReply)
        self.assertTrue(eventually(lambda: cluster.metric(0, "tls_resumptions_total") > resumed))

        for revoked, logged in (root.client("other"), "and closed 0"), (team, "and closed 4"):  # both links, and both relays
            pki.write(cluster.folder / "authority.crl", root.crl(revoked))
            cluster.nodes[0].send_signal(signal.SIGHUP)
            cluster.nodes[0].await_log(logged)


class LowCluster(ApiCluster):
    """Nodes of the previous release, with a limit on their feature level."""

    def __init__(self, test, level):
        self.versions, self.limits = [OLD] * 3, [[f"--feature-level-max={level}"]] * 3
        super().__init__(test, 3, "--segment-bytes=1MiB")

    def start(self, node):
        super().start(node, *self.limits[node], programs=self.versions[node].programs)

    def restart_without_limit(self, node, version):
        self.stop(node)
        self.versions[node], self.limits[node] = version, []
        self.start(node)

    def problem(self, node, code):
        """Waits for the problem. Returns the status of /health, and the message."""
        found = []

        def is_reported():
            with contextlib.suppress(OSError):
                status, body = self.get(node, "/health")
                found.extend((status, it["message"]) for it in json.loads(body)["problems"] if it["code"] == code)
            return found

        self._test.assertTrue(eventually(is_reported), self.log(node))
        return found[0]

    def levels(self):
        return {node["feature_level"] for node in json.loads(self.ask("status", "--json"))}


class LowLevelTest(unittest.TestCase):
    def start(self, level):
        """Returns a cluster in which a lockctl of the previous release holds a lock until the end of the test."""
        self.cluster = LowCluster(self, level)
        self.holder = self.enterContext(subprocess.Popen(
            [OLD.programs / "lockctl", "lock", "kept", f"--endpoints={','.join(self.cluster.endpoints)}", "--ttl=1m", "--grace=1m",
             "--", "sh", "-c", "echo $LOCKD_TOKEN; cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.token = self.holder.stdout.readline().strip()
        return self.cluster

    def tearDown(self):
        self.assertEqual(json.loads(self.cluster.ask("get", "kept", "--json"))["token"], self.token)
        self.holder.stdin.close()
        self.assertEqual(self.holder.wait(TIMEOUT), 0, "the holder has lost its lock")

    def start_unraised(self, level):
        cluster = self.start(level)
        for node in range(3):
            cluster.restart_without_limit(node, OLD)
            cluster.leader()
        return cluster

    def test_jobs_are_listed_by_an_old_leader(self):
        cluster = self.start(6)
        cluster.ask("once", "report", "--period=1", "--keep=72h", "--", "true")
        self.assertEqual([job["lock_id"] for job in json.loads(cluster.ask("jobs", "--json"))], ["report"])

    def test_a_node_beside_limited_ones_stays_out_and_names_the_flag(self):
        cluster = self.start(5)
        node = (cluster.leader() + 1) % 3
        cluster.restart_without_limit(node, NEW)
        status, message = cluster.problem(node, "peer_rejected")
        self.assertEqual(status, 503)
        self.assertRegex(message, f"first reinstall the previous version on node {node + 1}; then .* without --feature-level-max")
        self.assertIn("without --feature-level-max", cluster.problem((node + 1) % 3, "peer_rejected")[1])
        cluster.ask("lock", "a", "--", "true")
        cluster.restart_without_limit(node, OLD)
        cluster.leader()
        self.assertEqual(cluster.levels(), {5})
        for other in {0, 1, 2} - {node}:
            cluster.stop(other)
            cluster.ask("lock", "a", "--", "true")
            cluster.limits[other] = []
            cluster.start(other)
            cluster.leader()
        self.assertTrue(eventually(lambda: cluster.lockctl("raise-feature-level").returncode == 0))
        cluster.restart_without_limit(node, NEW)
        self.assertTrue(eventually(lambda: cluster.lockctl("health").returncode == 0))

    def test_a_follower_keeps_the_leases_and_asks_for_the_raise(self):
        cluster = self.start_unraised(3)
        node = (cluster.leader() + 1) % 3
        lease = Caller(self, cluster.apis[node]).hold(name="leased")
        cluster.restart_without_limit(node, NEW)
        status, message = cluster.problem(node, "level_too_low")
        self.assertEqual(status, 503)
        self.assertIn("lockctl raise-feature-level", message)
        caller = Caller(self, cluster.apis[node])
        self.assertEqual(caller.renew(lease).outcome, "200")
        for response in caller.acquire(name="a"), caller.release(lease):
            self.assertEqual(response.outcome, "503 unavailable")
            self.assertIn("lockctl raise-feature-level", response.text)
        for level in 4, 5, 6:
            self.assertEqual(json.loads(cluster.ask("raise-feature-level", "--json"))["feature_level"], level)
        self.assertTrue(eventually(lambda: cluster.get(node, "/health")[0] == 200))
        self.assertEqual(caller.release(lease).outcome, "200")

    def test_a_leader_raises_the_level_and_can_roll_back(self):
        cluster = self.start_unraised(1)
        node = (cluster.leader() + 1) % 3
        cluster.restart_without_limit(node, NEW)
        cluster.problem(node, "level_too_low")
        self.assertTrue(eventually(lambda: cluster.lockctl("transfer-leadership", f"--to={node + 1}").returncode == 0))
        cluster.leader()
        cluster.restart_without_limit(node, OLD)
        cluster.leader()
        self.assertEqual(cluster.levels(), {6})
        self.assertTrue(eventually(lambda: len({it["digest"] for it in json.loads(cluster.ask("status", "--json"))}) == 1))


unittest.main()
