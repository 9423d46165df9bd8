"""Nodes that have bootstrapped alone by mistake grant nothing once their --peers name each other."""
import json
import re
import shutil
import subprocess
import time
import unittest

import lockd
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually, free_address

SMALL = "--segment-bytes=1MiB"


class Machines(Cluster):
    """Three machines, of which only the first runs a node, without peers."""

    def __init__(self, test):
        super().__init__(test, 1, SMALL)
        for addresses in (self.endpoints, self.peers, self.sites):
            addresses += [free_address(test), free_address(test)]

    def at(self, node, *words):
        return self.ask("--endpoints", self.endpoints[node], *words)

    def restart(self, node, *flags):
        if node in self.nodes:
            self.stop(node)
        self.start(node, *flags)
        self.at(node, "get", "job")

    def join(self, node, member, node_id):
        self.at(member, "member", "add", self.peers[node])
        self.start(node, f"--node-id={node_id}", f"--join={self.peers[member]}")
        self._test.assertTrue(eventually(lambda: all(
            each["role"] == "voter" for each in json.loads(self.at(member, "member", "list", "--json")))))

    def lockd(self, *words):
        return subprocess.run([BIN / "lockd", SMALL, *words], cwd=self.folder, capture_output=True, text=True, check=False,
                              timeout=TIMEOUT)

    def check_config(self, node):
        done = self.lockd(*(word for word in self.nodes[node].args[1:] if word != SMALL), "--check-config")
        self._test.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr


class SoleVoterTest(unittest.TestCase):
    def setUp(self):
        self.machines = Machines(self)

    def assert_refuses(self, node, ids):
        machines, reason = self.machines, f"never members ({ids})"
        status, body = machines.get(node, "/health")
        self.assertEqual(status, 503)
        self.assertIn(reason, body)
        self.assertTrue(eventually(lambda: reason in machines.log(node)))
        self.assertEqual(machines.lockctl("health", "--endpoints", machines.endpoints[node]).returncode, 3)

        def reports_the_reason():
            done = machines.lockctl("lock", "free", "--try", "--timeout=300ms", "--endpoints", machines.endpoints[node], "--", "true")
            self.assertEqual(done.returncode, 123, done.stderr)
            return reason in done.stderr

        self.assertTrue(eventually(reports_the_reason))
        self.assertIn(f"grants no locks: it is the only voter of its cluster, but --peers names nodes that were {reason}",
                      machines.check_config(node))

    def assert_grants(self, node):
        self.machines.at(node, "lock", "free", "--", "true")
        self.assertEqual(self.machines.get(node, "/health")[0], 200)
        self.assertNotIn("grants no locks", self.machines.check_config(node))

    def test_the_member_list_after_a_restart_is_complete_or_marked_as_unconfirmed(self):
        machines = self.machines
        with lockd.Client(machines.endpoints[:1], ttl=TIMEOUT) as client:  # A long log takes a while to replay.
            for _ in range(300):
                client.lock([f"{i:0100}" for i in range(128)]).release()
        machines.join(1, 0, 2)
        for node in (1, 0):
            machines.stop(node)
        machines.start(0, "--peers=")
        machines.start(1, "--peers=")

        def is_confirmed():
            done = machines.lockctl("member", "list", "--json", "--endpoints", machines.endpoints[0])
            if not done.stderr:
                self.assertEqual([each["role"] for each in json.loads(done.stdout)], ["voter", "voter"])
            return not done.stderr

        self.assertTrue(eventually(is_confirmed))
        machines.stop(1)
        done = machines.lockctl("member", "list", "--endpoints", machines.endpoints[0])
        self.assertEqual(done.returncode, 0)
        self.assertIn("may be out of date", done.stderr)

    def test_three_clusters_of_one_become_one_cluster(self):
        machines = self.machines
        for node, others in enumerate(("2, 3", "1, 3", "1, 2")):
            machines.restart(node, "--peers=")
            if node == 2:
                machines.at(node, "snapshot", "take")
            machines.restart(node)
            self.assert_refuses(node, others)
        for node in range(3):
            machines.stop(node)
            shutil.rmtree(machines.folder / str(node))
        for node in range(3):
            machines.start(node)
        self.assert_grants(machines.leader())

    def test_a_holder_cannot_renew_until_the_peers_are_corrected(self):
        machines = self.machines
        machines.at(0, "acquire", "job", "--ttl=1h", "--lease-file=lease")
        machines.restart(0)
        done = machines.lockctl("renew", "--lease-file=lease", "--timeout=300ms", "--endpoints", machines.endpoints[0])
        self.assertEqual(done.returncode, 123, done.stderr)
        machines.restart(0, f"--peers=1={machines.peers[0]}")
        machines.at(0, "renew", "--lease-file=lease")

    def test_a_restore_without_peers(self):
        machines = self.machines
        machines.at(0, "snapshot", "save", "backup")
        self.assertEqual(machines.lockd("restore", "backup", "--node-id=3", "--data-dir=2").returncode, 0)
        machines.restart(2)
        self.assert_refuses(2, "1, 2")

    def test_growing_and_shrinking(self):
        machines = self.machines
        machines.restart(0)
        machines.at(0, "member", "add", machines.peers[1])
        self.assert_refuses(0, "3")  # A learner is no second voter.
        machines.join(1, 0, 2)
        self.assert_grants(0)
        machines.at(0, "member", "remove", "2")
        self.assert_refuses(0, "3")
        machines.join(2, 0, 3)
        machines.at(0, "member", "remove", "3")
        self.assert_grants(0)
        warnings = machines.log(0).count("never members")
        for _ in ("from the log", "from a snapshot"):
            machines.restart(0)
            self.assert_grants(0)
            machines.at(0, "snapshot", "take")
        self.assertEqual(machines.log(0).count("never members"), warnings)

    def test_former_initial_members_stop_nothing_and_each_node_logs_their_removal(self):
        cluster = Cluster(self, 3, SMALL)
        first, second = free_address(self), free_address(self)
        cluster.ask("member", "add", first)
        cluster.ask("member", "update", "4", "--peer", second)
        cluster.leader()
        cluster.ask("member", "remove", "4")
        changes = [f"node 4 at {first} was added with the role learner", f"node 4 at {first} is now at {second}",
                   f"node 4 at {second} was removed"]
        self.assertTrue(eventually(lambda: all(change in cluster.log(node) for node in range(3) for change in changes)),
                        cluster.log(0))
        cluster.ask("transfer-leadership", "2")
        for node_id in "13":
            cluster.ask("member", "remove", node_id)
        cluster.stop(1)
        cluster.start(1)
        cluster.ask("lock", "free", "--", "true")
        cluster.stop(1)
        for change in (*changes, f"node 1 at {cluster.peers[0]} was removed"):
            self.assertEqual(cluster.log(1).count(change), 1, change)

    def test_no_member_gets_an_id_with_which_it_cannot_start(self):
        machines = self.machines
        machines.at(0, "member", "add", machines.peers[1], "--node-id=1000000")
        done = machines.lockctl("member", "add", machines.peers[2])
        self.assertEqual(done.returncode, 4, done.stdout)
        self.assertIn("above the limit", done.stderr)

    def test_peers_in_a_file(self):
        machines = self.machines
        for value, status, message in (("", 0, "peers is empty"), ("1=a:1 ; 2=b:1 ; 3=c:1", 2, "separate the nodes with commas"),
                                       ('"1=a:1"; 2=b:1', 2, "with commas"), ("1=a:1;2=b:1", 2, "not host:port"),
                                       ("1=a:1 ; 1=Paris", 0, "is ignored"), ("1=a:1 # 2=b:1", 0, "")):
            (machines.folder / "conf").write_text(f"peers = {value}\n")
            done = machines.lockd("--check-config", "--config=conf", f"--client-listen={machines.endpoints[1]}",
                                  f"--peer-listen={machines.peers[1]}")
            self.assertEqual(done.returncode, status, f"{value}: {done.stderr}")
            self.assertIn(message, done.stderr)


class ForgottenJoinTest(unittest.TestCase):
    def start_alone(self, cluster, *flags):
        """Adds node 2 to a single node, but starts it without --join. Returns when the member has dialled it."""
        peer = free_address(self)
        cluster.ask("member", "add", peer)
        cluster.peers.append(peer)
        for addresses in (cluster.endpoints, cluster.sites):
            addresses.append(free_address(self))
        cluster.start(1, "--peers=", *flags)
        self.assertTrue(eventually(lambda: re.search("node 2 belongs to (a )?cluster", cluster.log(0))), cluster.log(0))

    def lock(self, cluster, timeout="30s"):
        return cluster.lockctl("lock", "job", "--try", f"--timeout={timeout}", "--endpoints", cluster.endpoints[1], "--", "true")

    def test_the_node_grants_nothing_once_its_cluster_has_dialled_it(self):
        cluster = Cluster(self, 1, SMALL)
        self.start_alone(cluster)
        self.assertEqual(self.lock(cluster, "300ms").returncode, 123)
        self.assertTrue(eventually(lambda: "--join is missing" in cluster.get(1, "/health")[1]))
        self.assertEqual(cluster.get(1, "/health")[0], 503)
        cluster.ask("lock", "job", "--endpoints", cluster.endpoints[0], "--", "true")
        self.assertIn("forms a new cluster alone", cluster.log(1))
        cluster.ask("member", "remove", "2")
        time.sleep(11)
        self.assertEqual(self.lock(cluster, "300ms").returncode, 123)

    def test_with_tls(self):
        cluster = SecureCluster(self, 1, SMALL)
        self.start_alone(cluster)
        self.assertEqual(self.lock(cluster, "300ms").returncode, 123)
        cluster.nodes[1].await_log("--join is missing")

    def test_a_dial_without_a_certificate_stops_no_node_that_has_tls(self):
        cluster = Cluster(self, 1, SMALL)
        subprocess.run([BIN / "lockd", "certificates", cluster.folder], check=True, capture_output=True)
        self.start_alone(cluster, "--certificate=node.crt", "--key=node.key", "--authority=authority.crt", "--tls=optional")
        self.assertEqual(self.lock(cluster).returncode, 0)

    def test_a_cluster_of_another_name_stops_no_node(self):
        cluster = Cluster(self, 1, SMALL)
        self.start_alone(cluster, "--cluster-name=other")
        self.assertEqual(self.lock(cluster).returncode, 0)


class FirstNodeTest(unittest.TestCase):
    def setUp(self):
        self.machines = Machines(self)
        self.join = f"--join={self.machines.peers[1]}"

    def grow(self):
        for node in 1, 2:
            self.machines.join(node, 0, node + 1)

    def lose_disk(self, *flags):
        self.machines.kill(0)
        shutil.rmtree(self.machines.folder / "0")
        self.machines.start(0, *(flags or ["--peers="]))

    def assert_stray(self, reason):
        machines = self.machines
        machines.nodes[0].await_log(reason)
        status, body = machines.get(0, "/health")
        self.assertEqual((status, reason in body, machines.get(0, "/health/live")[0]), (503, True, 200))
        for words in "lock job -- true", "get job --stale", "snapshot save backup", "member add 127.0.0.1:1":
            done = machines.lockctl("--timeout=2s", "--endpoints", machines.endpoints[0], *words.split())
            self.assertIn(done.returncode, (3, 123), words)
            self.assertIn("grants no locks", done.stderr)

    def test_after_losing_its_disk_it_serves_nothing_and_clients_skip_it(self):
        machines = self.machines
        self.grow()
        with lockd.Client(machines.endpoints, ttl=TIMEOUT) as holder, holder.lock("job") as job:
            self.lose_disk()
            self.assert_stray("another cluster of this name dials it")
            for _ in range(5):
                self.assertIn(str(job.token), machines.ask("get", "job"))
                self.assertEqual(machines.lockctl("lock", "job", "--try", "--", "true").returncode, 124)
                with lockd.Client(machines.endpoints) as client:
                    self.assertRaises(lockd.TimedOut, client.lock, "job", wait=0)
            self.assertRegex(machines.ask("health"), "2 of 3 voters are up.*not_joined on node 1")
            machines.ask("snapshot", "save", "backup")
            machines.ask("member", "remove", "1")

    def test_on_a_network_it_forms_no_cluster_while_members_dial_it(self):
        machines = self.machines
        self.grow()
        machines.nodes[0].await_log("neither --join nor --peers")
        peer = machines.peers[0]
        flags = f"--peer-listen=0.0.0.0:{peer.split(':')[1]}", f"--peer-advertise={peer}", "--tls=optional"
        alone = f"--peers=1={peer}"
        machines.stop(0)
        (machines.folder / "log0").unlink()
        self.lose_disk(alone, *flags)
        self.assert_stray("another cluster of this name dials it")
        self.assertNotIn("serving as leader", machines.log(0))
        self.assertNotIn("neither --join", machines.log(1))
        for node in 1, 2:
            machines.stop(node)
        machines.restart(0, alone, *flags)
        machines.at(0, "lock", "job", "--", "true")

    def test_with_join_it_restarts_as_a_member_and_founds_nothing(self):
        machines = self.machines
        self.grow()
        machines.restart(0, self.join)
        self.assertTrue(eventually(lambda: machines.lockctl("transfer-leadership", "1").returncode == 0))
        machines.at(0, "lock", "job", "--", "true")
        self.lose_disk(self.join)
        self.assertEqual(machines.nodes[0].wait(TIMEOUT), 17)

    def test_join_does_not_stop_a_cluster_that_has_shrunk_or_was_restored(self):
        machines = self.machines
        machines.join(1, 0, 2)
        machines.at(0, "member", "remove", "2")
        machines.at(0, "snapshot", "save", "backup")
        machines.restart(0, self.join)
        self.assertNotIn("grants no locks", machines.check_config(0))
        del machines.peers[1:]
        machines.restore(0, "backup")
        machines.restart(0, self.join)
        self.assertNotIn("grants no locks", machines.check_config(0) + machines.log(0))

    def test_join_stops_a_node_that_was_always_alone(self):
        machines = self.machines
        machines.stop(0)
        machines.start(0, self.join)
        self.assert_stray("--join names a cluster")
        self.assertIn("--join names a cluster", machines.check_config(0))
        machines.restart(0, "--peers=")
        machines.at(0, "lock", "job", "--", "true")

    def test_check_config_warns_of_founding_alone_with_another_id(self):
        ports = f"--client-listen={self.machines.endpoints[2]}", f"--peer-listen={self.machines.peers[2]}"
        for flags, warns in (["--node-id=4"], True), (["--node-id=4", self.join], False), ([], False):
            done = self.machines.lockd("--check-config", *ports, *flags)
            self.assertEqual((done.returncode, "forms a new cluster alone" in done.stderr), (0, warns), done.stderr)


unittest.main()
