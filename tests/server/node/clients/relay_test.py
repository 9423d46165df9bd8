"""Tests lockctl against real nodes of which it can reach only some."""
import contextlib
import json
import os
import select
import signal
import socket
import struct
import subprocess
import unittest
from pathlib import Path

from forwarder import Forwarder
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, TidyClient, eventually

NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, INODE_OFFSET = 4, 20, 1, 84
PATIENT = ["--timeout=30s", "--ttl=60s", "--grace=40s"]


class Link(Forwarder):
    """Counts round trips, and recognizes the connections of nodes even with TLS."""

    def __init__(self, test, cluster, targets):
        self.cluster = cluster
        self.exchanges = 0  # the first reply after each request
        self.after_long_reply = []  # functions to call before a request that follows a long reply
        super().__init__(targets)
        test.addCleanup(self.close)

    @property
    def round_trips(self):
        return self.accepted + self.exchanges

    def is_from_node(self, first_data, port):
        # See sock_diag(7). Reading /proc/net/tcp instead is too slow on a busy machine.
        host = socket.inet_aton("127.0.0.1")
        query = (struct.pack("=BBxxi", socket.AF_INET, socket.IPPROTO_TCP, -1)
                 + struct.pack("!HH16s16sIq", port, int(self.address.split(":")[1]), host, host, 0, -1))
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_SOCK_DIAG) as kernel:
            kernel.send(struct.pack("=IHH8x", 16 + len(query), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST) + query)
            [inode] = struct.unpack_from("=I", kernel.recv(4096), INODE_OFFSET)
        for node in list(self.cluster.nodes.values()):
            for descriptor in Path(f"/proc/{node.pid}/fd").glob("*"):
                with contextlib.suppress(OSError):
                    if os.readlink(descriptor) == f"socket:[{inode}]":
                        return True
        return False

    def intercept(self, requests, replies):
        replied, is_asked = 0, False

        def pass_requests():
            nonlocal is_asked
            for data in requests:
                is_asked = True
                if replied > 10_000 and self.after_long_reply:
                    self.after_long_reply.pop()()
                yield data

        def pass_replies():
            nonlocal replied, is_asked
            for data in replies:
                self.exchanges += is_asked
                replied, is_asked = replied + len(data), False
                yield data

        return pass_requests(), pass_replies()


class Forwarded(Cluster):
    """Each node advertises a forwarder. `endpoints` bypass them."""

    def prepare(self):
        super().prepare()
        self.forwarders = [Link(self._test, self, [endpoint]) for endpoint in self.endpoints]

    def start(self, node, *flags, programs=None):
        super().start(node, f"--client-advertise={self.forwarders[node].address}", *flags, programs=programs)


class SecureForwarded(Forwarded, SecureCluster):
    pass


def through(*forwarders):
    return "--endpoints=" + ",".join(forwarder.address for forwarder in forwarders)


class RelayTest(unittest.TestCase):
    def job(self, cluster, *words, who="admin"):
        """Starts a job that prints a line, and runs until its input is closed."""
        job = self.enterContext(subprocess.Popen(
            [BIN / "lockctl", "lock", *words, "--", "sh", "-c", "echo started; exec cat"], text=True,
            env={**os.environ, **cluster.identity(who)}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(job.kill)
        return job

    def await_start(self, job):
        self.assertTrue(select.select([job.stdout], [], [], TIMEOUT)[0])
        if job.stdout.readline() != "started\n":
            self.fail(job.stderr.read())

    def finish(self, job):
        errors = job.communicate(timeout=TIMEOUT)[1]
        self.assertEqual(job.returncode, 0, errors)

    def test_health_passes_if_only_a_follower_is_reachable(self):
        cluster = Forwarded(self, 3)
        follower = cluster.forwarders[(cluster.leader() + 1) % 3]
        for forwarder in cluster.forwarders:
            if forwarder is not follower:
                forwarder.hide(drops=True)
        health = cluster.lockctl(through(follower), "health", "--timeout=5s")
        self.assertEqual(health.returncode, 0, health.stdout + health.stderr)

    def test_a_hidden_leader_with_tls_and_a_policy(self):
        cluster = SecureForwarded(self, 3)
        cluster.set_policy()
        endpoints = through(*cluster.forwarders)
        holder = self.job(cluster, endpoints, *PATIENT, "billing/a", who="billing-1")
        self.await_start(holder)
        first = self.job(cluster, endpoints, *PATIENT, "billing/a", who="billing-cron")
        self.assertTrue(eventually(lambda: cluster.waiters("billing/a") == 1))
        second = self.job(cluster, endpoints, *PATIENT, "billing/a", who="billing-2")
        self.assertTrue(eventually(lambda: cluster.waiters("billing/a") == 2))

        hidden = cluster.forwarders[cluster.leader()]
        hidden.hide(drops=True)
        denied = cluster.lockctl(endpoints, "lock", "secret", "--", "true", who="billing-1")
        self.assertIn('billing-1 may not lock "secret"', denied.stderr)
        self.finish(holder)
        self.await_start(first)
        cluster.ask(endpoints, "unlock", "billing/a")
        self.await_start(second)
        self.assertNotEqual(first.wait(TIMEOUT), 0)

        hidden.restore()
        spares = [int(node != cluster.leader()) for node in range(3)]
        self.assertTrue(eventually(lambda: [len(each.clients) for each in cluster.forwarders] == [1, 1, 1]
                                   and [cluster.metric(node, "spare_connections") for node in range(3)] == spares))
        self.finish(second)

    def test_a_load_balancer_is_the_only_endpoint(self):
        cluster = Forwarded(self, 3)
        leader = cluster.leader()
        followers = [node for node in range(3) if node != leader]
        balancer = through(Link(self, cluster, [cluster.endpoints[node] for node in followers]))
        for forwarder in cluster.forwarders:
            forwarder.hide(drops=True)
        holder = self.job(cluster, balancer, *PATIENT, "a")
        self.await_start(holder)
        cluster.ask(balancer, "transfer-leadership", str(followers[0] + 1))
        self.assertEqual(len(json.loads(cluster.ask(balancer, "list", "--json"))), 1)
        cluster.ask(balancer, "snapshot", "save", "backup")
        self.finish(holder)

    def test_a_list_is_complete_if_its_node_stops_leading_between_two_pages(self):
        cluster = Cluster(self, 3)
        leader = cluster.leader()
        successor = (leader + 1) % 3
        with TidyClient(cluster.endpoints, ttl=TIMEOUT) as client:
            locks = [client.lock(f"{number:04}") for number in range(1500)]
            for lock in locks[:300]:
                lock.release()
            # A node that starts from a snapshot closes the gaps in its table, so its cursors differ.
            cluster.ask(f"--endpoints={cluster.endpoints[successor]}", "snapshot", "save", "--stale", "backup")
            cluster.stop(successor)
            cluster.start(successor)
            forwarder = Link(self, cluster, [cluster.endpoints[cluster.leader()]])
            forwarder.after_long_reply.append(lambda: cluster.ask("transfer-leadership", str(successor + 1)))
            self.assertEqual(len(cluster.ask(through(forwarder), "list").splitlines()[1:]), 1200)
            self.assertEqual(forwarder.after_long_reply, [])

    def test_a_removal_is_not_relayed_by_the_node_that_it_removes(self):
        cluster = Forwarded(self, 3)
        leader = cluster.leader()
        removed = (leader + 1) % 3
        balancer = Link(self, cluster, [cluster.endpoints[node] for node in (removed, removed, removed, leader)])
        for forwarder in cluster.forwarders:
            forwarder.hide(drops=True)
        cluster.ask(through(balancer), "member", "remove", str(removed + 1))

    def test_only_the_probe_dials_a_frozen_follower(self):
        cluster = Cluster(self, 3)
        frozen = (cluster.leader() + 1) % 3
        forwarders = [Link(self, cluster, [endpoint]) for endpoint in cluster.endpoints]
        cluster.nodes[frozen].send_signal(signal.SIGSTOP)
        # A random start passes one round in 26. On a busy machine, an election can spoil a round.
        for _ in range(3):
            before = forwarders[frozen].accepted
            for _ in range(8):
                cluster.ask(through(*forwarders), "lock", "a", "--", "true")
            if forwarders[frozen].accepted <= before + 8:
                return
        self.fail("sessions have dialled the frozen follower")

    def cost_of(self, cluster, status, *words):
        """Returns the round trips to the leader and the commits of the cheapest run. A slow run also has pings."""
        leader = cluster.leader()
        costs = []
        for _ in range(5):
            forwarders = [Link(self, cluster, [endpoint]) for endpoint in cluster.endpoints]
            before = json.loads(cluster.ask("status", "--json"))[leader]["applied_index"]
            done = cluster.lockctl(through(*forwarders), *words)
            self.assertEqual(done.returncode, status, done.stderr)
            after = json.loads(cluster.ask("status", "--json"))[leader]["applied_index"]
            costs.append((forwarders[leader].round_trips, int(after) - int(before)))
        return min(trips for trips, _ in costs), min(commits for _, commits in costs)

    def test_the_round_trips_and_commits_of_one_lock(self):
        self.assertEqual(self.cost_of(SecureCluster(self, 3), 0, "lock", "a", "--", "true"), (5, 2))
        cluster = Cluster(self, 3)
        self.assertEqual(self.cost_of(cluster, 0, "lock", "a", "--", "true"), (4, 2))
        cluster.ask("acquire", "a", "--lease-file=lease", "--ttl=10m")
        self.assertEqual(self.cost_of(cluster, 124, "lock", "a", "--try", "--quiet", "--", "true"), (3, 1))
        self.assertEqual(cluster.metric(cluster.leader(), "sessions"), 1)

    def test_a_wait_fails_if_the_endpoints_lead_to_another_cluster(self):
        old, new = Cluster(self, 1), Cluster(self, 1)
        forwarder = Link(self, old, old.endpoints)
        self.await_start(self.job(old, f"--endpoints={old.endpoints[0]}", *PATIENT, "a"))
        waiter = self.job(old, through(forwarder), "--ttl=2s", "--timeout=3s", "a")
        self.assertTrue(eventually(lambda: old.waiters("a") == 1))
        forwarder.balance(new.endpoints)
        old.stop(0)
        self.assertNotEqual(waiter.wait(TIMEOUT), 0)
        self.assertIn("all endpoints lead to another cluster", waiter.stderr.read())


if __name__ == "__main__":
    unittest.main()
