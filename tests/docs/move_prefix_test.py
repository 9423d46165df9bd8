"""Moves a prefix between two clusters under load with the commands of docs/operations/several-clusters.md."""
import json
import os
import re
import shutil
import subprocess
import textwrap
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lockd
from nodes import BIN, TIMEOUT, SecureCluster, eventually

PAGE = (Path(__file__).resolve().parents[2] / "docs/operations/several-clusters.md").read_text()
DELAY = 2.0


def blocks(language):
    return [textwrap.dedent(text) for _, text in re.findall(rf"(?ms)^( *)```{language}\n(.*?)^\1```$", PAGE)]


class ClusterWithSameAuthority(SecureCluster):
    def __init__(self, test, size, other):
        self.other = other
        super().__init__(test, size)

    def prepare(self):
        for pattern in ("*.crt", "*.key"):
            for file in self.other.folder.glob(pattern):
                shutil.copy(file, self.folder)


class Resource:
    """Fails if it has two users at once, or if a token is not higher than the one before."""

    def __init__(self):
        self.in_use = threading.Lock()
        self.token = 0
        self.uses = {"source": 0, "target": 0}

    def use(self, cluster, token, until=lambda: time.sleep(0.02)):
        assert self.in_use.acquire(blocking=False), f"the {cluster} granted a lock that is in use"
        assert token > self.token, f"the {cluster} granted token {token} after {self.token}"
        self.token = token
        self.uses[cluster] += 1
        until()
        self.in_use.release()


class MovePrefixTest(unittest.TestCase):
    def paste(self, script, status=0):
        variables = {"SOURCE": ",".join(self.source.endpoints), "TARGET": ",".join(self.target.endpoints),
                     "PATH": f"{BIN}:{os.environ['PATH']}", **self.source.identity("admin")}
        done = subprocess.run(["sh", "-c", script], env={**os.environ, **variables}, cwd=self.source.folder,
                              capture_output=True, text=True, check=False, timeout=2 * TIMEOUT)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stderr

    def work(self, clients, name, resource):
        """Asks both clusters in turn, as applications with old and new endpoints would."""
        while not self.is_over.is_set():
            for cluster, client in clients.items():
                try:
                    with client.lock(name, wait=TIMEOUT) as lock:
                        resource.use(cluster, lock.token)
                except lockd.Denied:
                    time.sleep(0.05)

    def hold(self, client, name, resource, release):
        with client.lock(name) as lock:
            resource.use("source", lock.token, until=lambda: release.wait(2 * TIMEOUT))

    def test_a_filtered_list_does_not_count_as_drained(self):
        self.source = self.target = cluster = SecureCluster(self, 1)
        (cluster.folder / "policy.toml").write_text(blocks("toml")[0].replace('names = [""]', 'names = ["billing/eu/"]'))
        cluster.ask("policy", "set", "policy.toml")
        with cluster.client("billing-1").lock("billing/us/1") as lock:
            self.assertIn("only a part of this list", self.paste(blocks("sh")[2], status=1))
            for command in ("sessions --complete", "list billing/ --json", f"unlock --now --through-token {lock.token}"):
                done = cluster.lockctl(*command.split())
                self.assertEqual((done.returncode, done.stdout), (4, ""), done.stderr)
            self.assertEqual(cluster.ask("list", "billing/eu/", "--json"), "[]\n")
            admin = cluster.client("admin")
            self.assertRaisesRegex(lockd.Denied, "only a part of the prefix 'billing/'", admin.list, "billing/")
            self.assertEqual([admin.list("billing/eu/"), admin.list()], [[], []])

    def test_never_two_holders_and_never_a_lower_token(self):
        self.target = SecureCluster(self, 3)  # The older cluster has the lower tokens.
        self.source = ClusterWithSameAuthority(self, 3, self.target)
        admin, shop, billing = (rule + "\n" for rule in blocks("toml")[0].split("\n\n"))
        for cluster, policy in ((self.source, admin + shop + billing), (self.target, admin)):
            (cluster.folder / "policy.toml").write_text(policy)
            cluster.ask("policy", "set", "policy.toml")
        (self.source.folder / "source.toml").write_text(admin + shop)
        (self.source.folder / "target.toml").write_text(admin + billing)
        self.assertLess(int(self.target.ask("token-floor")), int(self.source.ask("token-floor")))
        variables, deny, drain, raise_floor, admit = blocks("sh")
        self.assertRegex(variables, r"^SOURCE=\S+\nTARGET=\S+\n$")

        resources = {name: Resource() for name in ("billing/1", "billing/2", "billing/slow", "shop/1")}
        self.is_over, release = threading.Event(), threading.Event()
        names = ["billing/1"] * 3 + ["billing/2", "shop/1", "billing/slow"]
        clients = [{"source": self.source.client(who), "target": self.target.client(who)}
                   for who in ("shop" if name == "shop/1" else "billing-1" for name in names)]
        holder = self.source.client("billing-2")
        pool = self.enterContext(ThreadPoolExecutor(len(names) + 2))
        self.addCleanup(self.is_over.set)
        self.addCleanup(release.set)
        jobs = [pool.submit(self.hold, holder, "billing/slow", resources["billing/slow"], release)]

        def wait_until(condition):
            self.assertTrue(eventually(lambda: condition() or any(job.done() and job.result() for job in jobs)))

        wait_until(lambda: resources["billing/slow"].uses["source"])
        jobs += [pool.submit(self.work, pair, name, resources[name]) for pair, name in zip(clients, names)]
        wait_until(lambda: resources["billing/2"].uses["source"] > 5 and self.source.waiters("billing/slow") == 1)
        delayed_at = time.monotonic()
        holder.lock("billing/delayed", at_least=DELAY).release()

        self.paste(deny)
        draining = pool.submit(self.paste, drain)
        leader = self.source.leader()
        self.source.ask("transfer-leadership", str((leader + 1) % 3 + 1))
        shop_uses = resources["shop/1"].uses["source"]
        wait_until(lambda: resources["shop/1"].uses["source"] > shop_uses + 5)
        self.assertFalse(draining.done(), "billing/slow is still held")
        release.set()
        draining.result()
        self.assertEqual(resources["billing/slow"].uses, {"source": 2, "target": 0}, "the waiter had its turn")
        self.assertGreaterEqual(time.monotonic() - delayed_at, DELAY)
        self.paste(raise_floor)
        self.target.stop(self.target.leader())
        self.target.leader()
        self.paste(admit)
        wait_until(lambda: all(resources[name].uses["target"] > 5 for name in names if name != "shop/1"))
        self.is_over.set()
        for job in jobs:
            job.result()
        self.assertEqual(resources["shop/1"].uses["target"], 0)


class TokenFloorTest(unittest.TestCase):
    def assert_refused(self, done, message):
        self.assertEqual((done.returncode, done.stdout), (4, ""), done.stderr)
        self.assertRegex(done.stderr, message)

    def test_rights_audit_and_the_bound(self):
        cluster = SecureCluster(self, 1)
        cluster.set_policy()
        floor = int(cluster.ask("token-floor"))
        self.assertEqual(cluster.ask("raise-token-floor", "1"), f"{floor}\n")
        higher = str(floor + 1000)
        self.assertTrue(eventually(lambda: cluster.lockctl("raise-token-floor", higher).returncode == 0 or time.sleep(0.2)))
        self.assertEqual(json.loads(cluster.ask("token-floor", "--json")), {"token_floor": higher})
        self.assert_refused(cluster.lockctl("raise-token-floor", str(floor + (60 << 37))), "ahead of the leader's clock")
        self.assert_refused(cluster.lockctl("raise-token-floor", higher, who="billing-1"), "needs the verb members")
        for words in ([], ["-1"], ["many"], [str(1 << 63)]):
            self.assertEqual(cluster.lockctl("raise-token-floor", *words).returncode, 2, words)
        self.assertTrue(eventually(lambda: ("admin", higher, higher, "done") in [
            (line["principal"], line.get("token"), line.get("token_floor"), line["result"])
            for line in cluster.audit("raise-token-floor")]))
        cluster.stop(0)
        cluster.start(0)
        self.assertEqual(cluster.ask("token-floor"), f"{higher}\n")


unittest.main()
