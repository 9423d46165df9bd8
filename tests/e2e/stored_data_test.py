"""Opens what each format version has stored: the samples in tests/testdata/stored."""
import json
import re
import subprocess
import tarfile
import unittest

from nodes import BIN, Cluster
from stored_data import KEPT, PERIOD, SAMPLES, SampleCluster

LOWEST_SERVED_LEVEL = 6


class Level1Test(unittest.TestCase):
    level = 1

    def setUp(self):
        self.cluster = SampleCluster(self, self.level)
        with tarfile.open(SAMPLES / f"level-{self.level}.tar.xz") as archive:
            archive.extractall(self.cluster.folder)
        self.expected = json.loads((self.cluster.folder / "expected.json").read_text())
        self.last_token = max(int(lock["token"]) for lock in self.expected["locks"].values())

    def test_the_logs_replay_to_the_same_digests(self):
        self.assertEqual([self.cluster.replay(node) for node in KEPT], self.expected["digests"])

    def test_two_of_three_members_serve_everything(self):
        cluster = self.cluster
        for node in KEPT:
            cluster.start(node, cluster.peers_flag(3))  # They have new addresses.
        cluster.leader()
        for node in cluster.json("status"):
            if "error" not in node:
                self.assertEqual(node["feature_level"], max(self.level, LOWEST_SERVED_LEVEL))
        self.assertEqual(cluster.locks(), self.expected["locks"])
        self.assertEqual(cluster.sessions(), self.expected["sessions"])
        self.check_queues()
        if self.level >= 2:
            self.check_policy()
        if self.level >= 3:
            self.check_leases()
        if self.level >= 4:
            self.check_markers()
        if self.level >= 7:
            self.assertEqual([cluster.json("get", f"{folder}/table")["previous"] for folder in ("early", "late")], ["revoked"] * 2)
        for node in KEPT:
            self.assertEqual(cluster.newest_segment(node).read_bytes()[12], 3, "the log format")

    def check_queues(self):
        for folder in "early", "late":
            last_token = self.last_token
            for owner in "first", "second":
                self.cluster.ask("unlock", f"{folder}/queue", "--now")
                lock = self.cluster.json("get", f"{folder}/queue")
                self.assertEqual(lock["owner_id"], f"{folder} {owner}")
                self.assertGreater(int(lock["token"]), last_token)
                last_token = int(lock["token"])

    def check_policy(self):
        cluster = self.cluster
        self.assertEqual(cluster.ask("policy", "get"), self.expected["policy"])
        settings = {"modern_principals": 0} | self.expected["settings"]
        self.assertEqual({key: value for key, value in cluster.json("settings", "get").items() if key in settings}, settings)
        cluster.ask("lock", "shop/a", "--", "true", who="shop")
        self.assertIn("denied", cluster.lockctl("lock", "other", "--", "true", who="shop").stderr)
        self.assertIn("quota.locks", cluster.lockctl("lock", "shop/a", "shop/b", "--try", "--", "true", who="shop").stderr)

    def check_leases(self):
        cluster = self.cluster
        for lease in self.expected["leases"]:
            self.assertEqual(cluster.post("leases", lease["request"])["token"], lease["grant"]["token"], "a retry")
            for route in "renew", "release":
                cluster.post(f"leases/{route}", {"lease": lease["grant"]["lease"]})
        for command in "renew", "release":
            cluster.ask(command, "--lease-file=job.lease")
        self.assertEqual(cluster.json("list", "lease/"), [])

    def check_markers(self):
        cluster = self.cluster
        if self.level >= 5:
            def results(jobs):
                keys = "period", "timestamp", *["owner_id"] * (self.level >= 7)
                return {job["lock_id"]: [run and [run[key] for key in keys] for run in (job["last_success"], job["last_failure"])]
                        for job in jobs}

            self.assertEqual(results(json.loads(cluster.lockctl("jobs", "--json").stdout)), results(self.expected["jobs"]))
        for folder in "early", "late":
            self.assertEqual(cluster.ask("once", f"{folder}/job", *PERIOD, "--", "echo", "again"), "")

    def test_the_backup_is_restored(self):
        cluster, backup = self.cluster, self.expected["backup"]
        self.assertEqual(cluster.json("snapshot", "verify", "backup")["digest"], backup["digest"])
        cluster.endpoints = cluster.endpoints[:1]
        report = subprocess.check_output([BIN / "lockd", "restore", "backup", "--data-dir=restored", "--segment-bytes=1MiB",
                                          f"--peer-listen={cluster.peers[0]}"], cwd=cluster.folder, text=True)
        (cluster.folder / "0").rename(cluster.folder / "replaced")
        (cluster.folder / "restored").rename(cluster.folder / "0")
        cluster.start(0)
        self.assertEqual({name: lock["token"] for name, lock in cluster.locks().items()},
                         {name: lock["token"] for name, lock in backup["locks"].items()})
        self.assertIn("restored", cluster.lockctl("lock", "new", "--try", "--", "true").stderr)
        cluster.ask(*re.search("lockctl (unlock .*)", report)[1].split())
        self.assertGreater(int(cluster.ask("lock", "new", "--", "printenv", "LOCKD_TOKEN")), self.last_token)


class Level2Test(Level1Test):
    level = 2


class Level3Test(Level1Test):
    level = 3


class Level4Test(Level1Test):
    level = 4


class Level5Test(Level1Test):
    level = 5


class Level6Test(Level1Test):
    level = 6


class Level7Test(Level1Test):
    level = 7


class SamplesTest(unittest.TestCase):
    def test_each_served_level_and_each_one_below_has_a_sample(self):
        tested = {test.level for test in (Level1Test, *Level1Test.__subclasses__())}
        self.assertEqual({path.name for path in SAMPLES.glob("*.tar.xz")}, {f"level-{level}.tar.xz" for level in tested})
        self.assertEqual(tested, set(range(1, int(Cluster(self, 1).metric(0, "feature_level")) + 1)))


unittest.main()
