"""Provokes problems on real nodes, and checks that /health, /metrics and lockctl report each of them.

Problems that need control of a node's disk or state are in tests/server/node/health/health_monitor_test.cc.
"""
import json
import resource
import signal
import socket
import subprocess
import unittest

import lockd
import pki
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually, free_address

SMALL = "--segment-bytes=1MiB"
HUGE_RESERVE = "--disk-reserve=1024GiB"


def problems(cluster, node):
    """Returns the HTTP status of /health and the messages by code. The status is 0 while the port is closed."""
    try:
        status, body = cluster.get(node, "/health")
    except ConnectionError:
        return 0, {}
    return status, {problem["code"]: problem["message"] for problem in json.loads(body)["problems"]}


def connect(test, address):
    host, port = address.split(":")
    return test.enterContext(socket.create_connection((host, int(port)), TIMEOUT))


class ProblemTestCase(unittest.TestCase):
    def expect(self, cluster, node, code, http_status, asks_lockctl=True):
        """Waits until the node reports the problem everywhere, and returns its message."""
        seen = {}

        def is_reported():
            status, seen["problems"] = problems(cluster, node)
            return status == http_status and code in seen["problems"]

        self.assertTrue(eventually(is_reported), seen)
        self.assertTrue(eventually(lambda: cluster.metric(node, f'problem{{code="{code}"}}') == 1))
        self.assertEqual(cluster.get(node, "/health/live")[0], 200)

        def lockctl_agrees():
            seen["lockctl"] = done = cluster.lockctl("health", "--json", "--endpoint", cluster.endpoints[node])
            return (code in [problem["code"] for problem in json.loads(done.stdout)["problems"]]
                    and done.returncode == (0 if http_status == 200 else 3))

        if asks_lockctl:
            self.assertTrue(eventually(lockctl_agrees), seen)
        return seen["problems"][code]

    def expect_none(self, cluster, node):
        self.assertTrue(eventually(lambda: problems(cluster, node) == (200, {})), problems(cluster, node))
        self.assertNotRegex(cluster.get(node, "/metrics")[1], r"(?m)^lockd_problem\S+ 1$")

    def expect_cluster(self, cluster, exit_status, text):
        for command in (["health"], ["status", "--check"]):
            done = cluster.lockctl(*command)
            self.assertEqual(done.returncode, exit_status, done.stdout)
            self.assertIn(text, done.stdout)
        strict = cluster.lockctl("health", "--strict")
        self.assertEqual((strict.returncode, strict.stdout.split(":")[0]), (3, "NOT healthy"))


class MembersTest(ProblemTestCase):
    def alive(self, cluster, node, member):
        # lockctl status would wait for the frozen member.
        return json.loads(cluster.get(node, "/overview")[1])["node"]["members"][member]["alive"]

    def test_nodes_die_one_by_one(self):
        cluster = Cluster(self, 3, SMALL)
        for node in range(3):
            self.expect_none(cluster, node)
        self.assertTrue(eventually(lambda: cluster.lockctl("health", "--strict").returncode == 0))
        leader = cluster.leader()
        first, second = (node for node in range(3) if node != leader)

        cluster.stop(first)
        for node in (leader, second):
            self.assertIn(f"node {first + 1} at {cluster.peers[first]}", self.expect(cluster, node, "member_down", 200))
        cluster.leader()
        self.expect_cluster(cluster, 0, f"2 of 3 voters are up; missing: node {first + 1} (")

        cluster.stop(second)
        self.assertIn(cluster.peers[second], self.expect(cluster, leader, "no_majority", 503))
        self.expect_cluster(cluster, 3, "NOT healthy: no node leads, 1 of 3 voters are up")

        cluster.stop(leader)
        done = cluster.lockctl("health")
        self.assertEqual(done.returncode, 3)
        self.assertIn("no node answers", done.stdout)

    def test_all_client_addresses_are_wrong(self):
        cluster = Cluster(self, 2, SMALL)
        wrong = [free_address(self), free_address(self)]
        for node in range(2):
            cluster.stop(node)
        for node in range(2):
            cluster.start(node, f"--client-advertise={wrong[node]}")
        for node in range(2):
            self.assertIn(wrong[1 - node], self.expect(cluster, node, "address_unreachable", 200))

    def test_a_follower_knows_that_another_follower_is_frozen(self):
        cluster = Cluster(self, 3, SMALL)
        leader = cluster.leader()
        frozen, observer = (node for node in range(3) if node != leader)
        self.assertTrue(eventually(lambda: self.alive(cluster, observer, frozen) is True))
        cluster.nodes[frozen].send_signal(signal.SIGSTOP)
        self.expect(cluster, observer, "member_down", 200)
        self.assertTrue(eventually(lambda: self.alive(cluster, observer, frozen) is False))
        cluster.nodes[frozen].send_signal(signal.SIGCONT)
        self.expect_none(cluster, observer)

    def test_a_node_of_another_cluster_is_at_a_members_address(self):
        cluster = Cluster(self, 3, SMALL)
        cluster.stop(2)
        cluster.start(2, "--data-dir=other", "--cluster-name=other")
        self.assertIn("a cluster named 'other'", self.expect(cluster, 0, "cluster_mismatch", 200))
        self.expect(cluster, 2, "not_joined", 503)

    def test_nodes_are_restored_from_different_backups(self):
        old = Cluster(self, 1, SMALL)
        cluster = Cluster(self, 2, SMALL)
        peers = ",".join(f"{node + 1}={peer}" for node, peer in enumerate(cluster.peers))
        for node in range(2):
            cluster.stop(node)
        for node in range(2):
            old.ask("lock", "a", "--", "true")
            old.ask("snapshot", "save", f"backup{node}")
            subprocess.run([BIN / "lockd", "restore", old.folder / f"backup{node}", f"--data-dir=restored{node}",
                            f"--node-id={node + 1}", "--cluster-name=again", f"--peers={peers}"],
                           cwd=cluster.folder, check=True, capture_output=True)
            cluster.start(node, f"--data-dir=restored{node}", "--cluster-name=again")
        self.assertIn("run lockd restore with the same file", self.expect(cluster, 0, "cluster_mismatch", 503))
        self.expect_cluster(cluster, 3, "cluster_mismatch on node 1")


class ResourcesTest(ProblemTestCase):
    def test_a_full_leader_fails_lockctl_health_but_stays_in_the_load_balancer(self):
        cluster = Cluster(self, 1, SMALL, HUGE_RESERVE)
        self.expect(cluster, 0, "disk_full", 200)
        self.expect_cluster(cluster, 3, "node 1 leads, but cannot grant locks")

    def test_one_low_disk_is_only_reported(self):
        cluster = Cluster(self, 3, SMALL)
        cluster.stop(2)
        cluster.start(2, HUGE_RESERVE)
        self.expect(cluster, 2, "disk_low", 200)
        cluster.leader()
        self.expect_cluster(cluster, 0, "disk_low on node 3")

    def test_a_snapshot_fails(self):
        cluster = Cluster(self, 1, SMALL)
        snapshots = cluster.folder / "0/snapshots"
        snapshots.rename(cluster.folder / "away")
        self.assertNotEqual(cluster.lockctl("snapshot", "save", "backup", "--timeout=2s").returncode, 0)
        self.expect(cluster, 0, "snapshot_failed", 200)

    def test_the_limits_of_the_cluster(self):
        cluster = Cluster(self, 1, SMALL, "--locks-max=10")
        client = self.enterContext(lockd.Client(cluster.endpoints, ttl=TIMEOUT))
        for number in range(9):
            self.enterContext(client.lock(f"lock/{number}"))
        self.assertIn("locks_max (9 of 10)", self.expect(cluster, 0, "limit_near", 200))
        with client.lock("last"):
            self.assertIn("locks_max (10 of 10)", self.expect(cluster, 0, "limit_reached", 200))
            self.expect_cluster(cluster, 0, "limit_reached on node 1")

        cluster.ask("settings", "set", "locks_max=100", "waiters_max=1", "sessions_max=2")
        self.expect_none(cluster, 0)
        waiter = self.enterContext(subprocess.Popen(
            [BIN / "lockctl", "--endpoints", cluster.endpoints[0], "lock", "lock/0", "--", "true"],
            stderr=subprocess.DEVNULL))
        self.addCleanup(waiter.kill)
        self.assertTrue(eventually(lambda: cluster.waiters("lock/0") == 1))
        message = self.expect(cluster, 0, "limit_reached", 200)
        self.assertIn("sessions_max (2 of 2)", message)
        self.assertIn("waiters_max (1 of 1)", message)

    def test_the_connection_limit(self):
        cluster = Cluster(self, 1, SMALL, "--client-connections-max=20", "--hello-timeout=60s")
        connections = [connect(self, cluster.endpoints[0]) for _ in range(18)]
        self.expect(cluster, 0, "connection_limit_near", 200)
        connections += [connect(self, cluster.endpoints[0]) for _ in range(3)]
        self.expect(cluster, 0, "connection_limit_reached", 200)
        done = cluster.lockctl("lock", "a", "--timeout=3s", "--", "true")
        self.assertEqual(done.returncode, 123)
        self.assertIn("at most 20 client connections", done.stderr)
        for connection in connections:
            connection.close()
        self.expect_none(cluster, 0)

    def test_the_process_runs_out_of_descriptors(self):
        cluster = Cluster(self, 1, SMALL)
        pid = cluster.nodes[0].pid
        limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)

        def is_reported_after_a_shortage():
            resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
            cluster.lockctl("health", "--timeout=300ms")
            resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
            return "accept_failed" in problems(cluster, 0)[1]

        self.assertTrue(eventually(is_reported_after_a_shortage))
        self.assertIn("Too many open files", self.expect(cluster, 0, "accept_failed", 200))


class SecurityTest(ProblemTestCase):
    def test_the_audit_log_cannot_be_written_and_recovers(self):
        cluster = Cluster(self, 1, SMALL)
        cluster.stop(0)
        (cluster.folder / "link").symlink_to("/dev/full")
        cluster.start(0, "--audit=link")
        cluster.ask("settings", "set", "locks_max=100")
        self.expect(cluster, 0, "audit_failing", 200)
        (cluster.folder / "link").unlink()
        cluster.nodes[0].send_signal(signal.SIGHUP)
        self.assertTrue(eventually(lambda: cluster.ask("settings", "set", "locks_max=101") and not problems(cluster, 0)[1]))

    def test_the_ca_certificate_expires(self):
        cluster = SecureCluster(self, 1, SMALL)
        cluster.stop(0)
        ca = pki.Authority(seconds=8, age=3600)
        ca.node().save(cluster.folder, "node")
        ca.client("admin").save(cluster.folder, "admin")
        pki.write(cluster.folder / "authority.crt", ca.pem)
        cluster.start(0)
        self.expect(cluster, 0, "authority_expired", 503, asks_lockctl=False)
        done = cluster.lockctl("health", "--timeout=3s")
        self.assertEqual(done.returncode, 3)
        self.assertIn("expired", done.stdout)

    def test_a_node_runs_with_a_policy_override(self):
        cluster = SecureCluster(self, 1, SMALL)
        cluster.set_policy()
        cluster.stop(0)
        cluster.start(0, "--policy-override=policy.toml")
        self.expect(cluster, 0, "policy_override", 200)


if __name__ == "__main__":
    unittest.main()
