"""One node lists only itself in --peers by mistake. It must harm no other node, and its advice must lead to one healthy cluster.

The nodes use TLS and addresses other than loopback, because loopback has no founding delay. This needs root.
"""
import ctypes
import json
import os
import shutil
import subprocess
import unittest

from nodes import BIN, TIMEOUT, SecureCluster, TidyClient, eventually

CLONE_NEWNET = 0x40000000
MUTE_GROUP = 4242  # Its processes accept connections, but cannot dial.
HOSTS = [f"10.0.0.{number}" for number in range(1, 6)]
STRAY = "another cluster of this name dials it"

# voters, age of the cluster, the node's id, and what has happened to it
CELLS = [(3, "unformed", node_id, past) for node_id in (1, 3) for past in ("new", "wiped")] + [
    (voters, age, node_id, past) for age in ("young", "old") for voters, node_id, past in (
        (3, 4, "new"), (3, 1, "wiped"), (3, 3, "wiped"), (1, 2, "new"), (1, 2, "wiped"))]


def run(*words):
    subprocess.run(words, check=True, env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})


class Hosts(SecureCluster):
    """Nodes are numbered from 0. Only the first `size` are in --peers, and none runs until `form`."""

    def __init__(self, test, size, *flags):
        self.size = size
        super().__init__(test, 0, "--segment-bytes=1MiB", *flags)
        self.endpoints, self.peers, self.sites = ([f"{host}:{port}" for host in HOSTS] for port in (7420, 7421, 7422))
        self.founders = self.peers_flag(size) if size > 1 else "--peers="

    def prepare(self):
        subprocess.run([BIN / "lockd", "certificates", self.folder, "--clients=admin", "--hosts=" + ",".join(HOSTS)],
                       check=True, capture_output=True)

    def leader(self):
        return super().leader() if self.nodes else None

    def peers_flag(self, size):
        return "--peers=" + ",".join(f"{node + 1}={self.peers[node]}" for node in range(size))

    def alone_flag(self, node):
        return f"--peers={node + 1}={self.peers[node]}"

    def found_alone(self):
        """Leaves node 0 stopped. It accepts new members only after a restart without --peers."""
        self.start(0, self.alone_flag(0))
        self.nodes[0].await_log("serving as leader").stop()

    def form(self, age):
        """Returns a lock that is held. The log of an old cluster no longer has its beginning."""
        if self.size == 1:
            self.found_alone()
        for node in range(self.size):
            self.start(node, self.founders)
        self.leader()
        self.holder = self._test.enterContext(TidyClient(self.endpoints[:self.size], ttl=TIMEOUT, tls=self.tls("admin")))
        for _ in range(2 if age == "old" else 0):
            self.write(50)
            for node in range(self.size):
                self.ask("snapshot", "take", "--endpoints", self.endpoints[node])
        return self.holder.lock("job")

    def write(self, cycles, names=1):
        for _ in range(cycles):
            self.holder.lock([f"{i:0100}" for i in range(names)]).release()

    def members(self):
        return json.loads(self.lockctl("member", "list", "--json").stdout or "[]")

    def wipe(self, node):
        self.kill(node)
        shutil.rmtree(self.folder / str(node))

    def replace(self, node):
        """Returns the node's new id."""
        node_id = len(self.members()) + 1
        self.ask("member", "remove", str(node + 1))
        self.ask("member", "add", self.peers[node])
        self.start(node, f"--node-id={node_id}", f"--join={self.peers[1 if node == 0 else 0]}")
        return node_id

    def add_learner(self, node):
        """Adds a node that is registered, but never promoted, because its replies do not arrive."""
        self.ask("member", "add", self.peers[node])
        group = os.getgid()
        os.setgid(MUTE_GROUP)
        try:
            self.start(node, f"--join={self.peers[0]}")
        finally:
            os.setgid(group)
        self.nodes[node].await_log("now an active member")

    def start_alone(self, node):
        """Returns the node's advice. On a busy machine, the first dial may come after the founding delay."""
        for _ in range(5):
            self.start(node, self.alone_flag(node))
            eventually(lambda: STRAY in self.nodes[node].log() or "serving as leader" in self.nodes[node].log())
            if "serving as leader" not in self.nodes[node].log():
                return self.get(node, "/health")[1]
            self.wipe(node)
        return self._test.fail("the node has formed a cluster of its own")


class ForgottenFlagsTest(unittest.TestCase):
    def setUp(self):
        self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNET), 0, "no namespaces")
        run("ip", "link", "set", "lo", "up")
        for host in HOSTS:
            run("ip", "address", "add", f"{host}/32", "dev", "lo")
        run("nft", "add table inet faults; add chain inet faults output { type filter hook output priority 0; }; "
                   f"add rule inet faults output meta skgid {MUTE_GROUP} tcp dport 7421 drop")

    def assert_grants_nothing(self, hosts, node):
        done = hosts.lockctl("lock", "job", "--try", "--timeout=500ms", "--endpoints", hosts.endpoints[node], "--", "true")
        self.assertEqual(done.returncode, 123, done.stderr)

    def assert_serves(self, hosts, job):
        self.assertIn(str(job.token), hosts.ask("get", "job"))
        hosts.ask("lock", "other", "--", "true")

    def assert_healthy_under(self, hosts, node_id, size):
        self.assertTrue(eventually(lambda: [each["role"] for each in hosts.members()] == ["voter"] * size), hosts.members())
        self.assertTrue(eventually(lambda: hosts.lockctl("transfer-leadership", str(node_id)).returncode == 0))
        self.assertTrue(eventually(lambda: f"{size} of {size} voters are up" in hosts.lockctl("health").stdout))
        hosts.ask("lock", "other", "--", "true")

    def check_unformed(self, node, past):
        hosts = Hosts(self, 3)
        first, second = (other for other in range(3) if other != node)
        hosts.start(first, hosts.founders)
        if past == "wiped":
            hosts.start(node, hosts.founders)
            hosts.nodes[first].await_log(f"of the cluster: node {second + 1} at {hosts.peers[second]} has not responded\n")
            hosts.wipe(node)
        hosts.start(second, hosts.founders)
        hosts.nodes[second].await_log("has not responded")
        self.assertIn("with the others' --peers if their cluster has not formed yet", hosts.start_alone(node))
        for each in range(3):
            self.assert_grants_nothing(hosts, each)
        hosts.wipe(node)
        hosts.start(node, hosts.founders)
        node_id = node + 1
        eventually(lambda: hosts.nodes[node].poll() is not None or hosts.lockctl("transfer-leadership", str(node_id)).returncode == 0)
        if past == "wiped" and hosts.nodes[node].poll() is not None:  # The others have registered its first directory.
            hosts.nodes[node].exits(17).await_log("remove the node from the cluster and add it as a new member")
            hosts.wipe(node)
            node_id = hosts.replace(node)
        self.assert_healthy_under(hosts, node_id, 3)

    def check_formed(self, voters, age, node, past):
        hosts = Hosts(self, voters)
        job = hosts.form(age)
        if past == "new":
            hosts.ask("member", "add", hosts.peers[node])
        else:
            if node == voters:
                hosts.add_learner(node)
            hosts.wipe(node)
        before = [(each["node_id"], each["role"]) for each in hosts.members()]
        advice = hosts.start_alone(node)
        self.assert_grants_nothing(hosts, node)
        self.assert_serves(hosts, job)
        self.assertEqual([(each["node_id"], each["role"]) for each in hosts.members()], before)
        hosts.wipe(node)
        self.assert_serves(hosts, job)

        self.assertIn("start it with --join and an empty data directory", advice)
        if past == "wiped":
            self.assertIn("must first be removed, and added with a new id", advice)
            node_id = hosts.replace(node)
        else:
            hosts.start(node, f"--join={hosts.peers[0]}")
            node_id = node + 1
        self.assert_healthy_under(hosts, node_id, len(before))
        self.assert_serves(hosts, job)
        hosts.holder.close()

    def test_the_table(self):
        for voters, age, node_id, past in CELLS:
            with self.subTest(voters=voters, age=age, node_id=node_id, past=past):
                try:
                    if age == "unformed":
                        self.check_unformed(node_id - 1, past)
                    else:
                        self.check_formed(voters, age, node_id - 1, past)
                finally:
                    self.doCleanups()

    def test_the_only_voter_is_wiped_and_restored(self):
        hosts = Hosts(self, 1)
        job = hosts.form("young")
        token = job.token
        hosts.ask("snapshot", "save", "backup")
        hosts.add_learner(1)
        hosts.holder.close()
        hosts.wipe(0)
        run("nft", "flush chain inet faults output")
        self.assertIn("docs/operations/members.md", hosts.start_alone(0))
        self.assert_grants_nothing(hosts, 0)
        for node in 0, 1:
            hosts.wipe(node)
        subprocess.run([BIN / "lockd", "restore", "backup", "--data-dir=0", f"--peer-listen={hosts.peers[0]}",
                        "--segment-bytes=1MiB"], cwd=hosts.folder, capture_output=True, check=True)
        hosts.start(0, "--peers=")
        hosts.ask("member", "add", hosts.peers[1])
        hosts.start(1, f"--join={hosts.peers[0]}")
        self.assert_healthy_under(hosts, 2, 2)
        self.assertGreater(int(hosts.ask("lock", "other", "--", "printenv", "LOCKD_TOKEN")), token)

    def test_a_new_member_has_peers_instead_of_join(self):
        """Few but large entries make it look caught up before it has the entry that added it."""
        for age, names in ("young", 1), ("young", 128), ("old", 1):
            with self.subTest(age=age, names=names):
                try:
                    hosts = Hosts(self, 1, "--election-timeout-min=2s", "--election-timeout-max=3s")  # Its leader must stay.
                    job = hosts.form(age)
                    hosts.write(25, names)
                    hosts.ask("member", "add", hosts.peers[1])
                    hosts.start(1, hosts.peers_flag(2))
                    self.assert_healthy_under(hosts, 2, 2)
                    self.assert_serves(hosts, job)
                    hosts.kill(1)
                    hosts.start(1, hosts.peers_flag(2))
                    self.assert_healthy_under(hosts, 2, 2)
                    hosts.holder.close()
                finally:
                    self.doCleanups()

    def test_an_unrelated_node_at_the_address_of_a_stopped_member(self):
        hosts = Hosts(self, 3)
        job = hosts.form("young")
        hosts.wipe(0)
        advice = hosts.start_alone(0)
        self.assertIn("another --peer-listen, or another --cluster-name and an empty data directory", advice)
        for flag in f"--peer-listen={HOSTS[0]}:7431", "--cluster-name=other":
            hosts.wipe(0)
            hosts.start(0, hosts.alone_flag(0), flag)
            hosts.ask("lock", "job", "--try", "--endpoints", hosts.endpoints[0], "--", "true")
        hosts.kill(0)
        self.assert_serves(hosts, job)
        hosts.holder.close()

    def test_a_single_node_starts_although_a_joining_node_dials_it(self):
        hosts = Hosts(self, 1)
        hosts.start(1, f"--join={hosts.peers[0]}")
        hosts.nodes[1].await_log("waiting to join")
        hosts.found_alone()
        hosts.start(0, "--peers=")
        hosts.ask("member", "add", hosts.peers[1])
        self.assert_healthy_under(hosts, 2, 2)

    def test_the_help_says_that_the_flags_must_stay(self):
        self.assertIn("keep --peers or --join", subprocess.check_output([BIN / "lockd", "--help"], text=True))


unittest.main()
