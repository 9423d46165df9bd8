"""Tests permissions, visibility and recovery from a lockout, with real processes, TLS and a policy."""
import base64
import json
import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import lockd
from nodes import BIN, TIMEOUT, Cluster, SecureCluster, eventually


def only_for(who: str) -> str:
    return f'[[rule]]\nwho = ["{who}"]\nmay = ["policy"]\n'


class PolicyTest(unittest.TestCase):
    def refused(self, done: subprocess.CompletedProcess[str], why: str, status: int = 4) -> None:
        self.assertEqual(done.returncode, status, done.stderr)
        self.assertIn(why, done.stderr)

    def test_each_may_what_its_rules_say(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.ask("lock", "secret", "--", "true", who="shop")
        cluster.set_policy()
        cluster.client("admin").lock("secret")
        for who in ("billing-1", "billing-cron"):
            listed = cluster.ask("lock", "billing/a", "--", str(BIN / "lockctl"), "list", "--json", who=who)
            self.assertEqual([lock["lock_id"] for lock in json.loads(listed)], ["billing/a"])
        cluster.client("admin").lock("billing/a")
        for command, why in {
            "lock billing/a secret -- true": 'lock "secret"', "elect secret -- true": 'lock "secret"',
            "get secret": 'read "secret"', "explain never-used": 'read "never-used"', "watch": "watch all names",
            "list sec": 'read any name beginning with "sec"', "unlock billing/a": 'unlock "billing/a"',
            "session end 1": "unlock all names", "member remove 1": "change-members, which needs the verb members",
            "snapshot save backup": "take-snapshot", "policy get": "get-policy", "policy remove": "set-policy",
        }.items():
            with self.subTest(command):
                self.refused(cluster.lockctl(*command.split(), who="billing-1"), f"billing-1 may not {why}")
        for who in ("shop", "anonymous"):
            self.refused(cluster.lockctl("lock", "billing/a", "--", "true", who=who), f"{who} may not lock")
            cluster.ask("health", who=who)
            self.refused(cluster.lockctl("top", who=who), f"{who} may not read")
        cluster.ask("policy", "remove")
        cluster.ask("get", "secret", who="anonymous")

    def test_what_operators_type(self) -> None:
        cluster = SecureCluster(self, 1)
        self.assertIn("no policy", cluster.ask("policy", "get"))
        cluster.set_policy()
        shown = cluster.ask("policy", "get")
        (cluster.folder / "again.toml").write_text(shown)
        cluster.ask("policy", "set", "again.toml")
        self.assertEqual(json.loads(cluster.ask("policy", "get", "--json"))["token"][0]["who"], "billing-cron")
        self.assertIn("allowed", cluster.ask("policy", "check", "billing-7", "lock", "billing/a"))
        self.assertEqual(cluster.lockctl("policy", "check", "billing-7", "lock", "a", "--file=again.toml").returncode, 4)
        self.refused(cluster.lockctl("policy", "token", "x", "billing-cron.token"), "File exists", 2)
        self.assertEqual((cluster.folder / "billing-cron.token").stat().st_mode & 0o777, 0o600)
        for text, why, status in [(only_for("shop"), "would lock you out", 4), ("\n[rule]", "bad.toml:2: each rule", 2),
                                  (only_for("admin") * 40000, "allowed: 2097152", 2)]:
            (cluster.folder / "bad.toml").write_text(text)
            self.refused(cluster.lockctl("policy", "set", "bad.toml"), why, status)
        self.assertEqual(cluster.ask("policy", "get"), shown)

    def test_needs_tls(self) -> None:
        for cluster in (Cluster(self, 1), SecureCluster(self, 1, "--tls=optional")):
            (cluster.folder / "policy.toml").write_text(only_for("admin"))
            self.refused(cluster.lockctl("policy", "set", "policy.toml"), "node 1 accepts plain connections")

    def test_holds_through_a_follower_and_a_failover(self) -> None:
        cluster = SecureCluster(self, 3)
        cluster.set_policy('[[quota]]\nwho = ["billing-cron"]\nlocks = 1\n')
        leader = cluster.leader()
        client = cluster.client("billing-cron", (leader + 1) % 3)
        with client.lock("billing/a", wait=TIMEOUT):
            cluster.nodes[leader].kill()
            with self.assertRaisesRegex(lockd.Denied, 'billing-cron may not lock "secret"'):
                client.lock("secret", wait=TIMEOUT)
            with self.assertRaisesRegex(lockd.Unavailable, "quota.locks"):
                client.lock("billing/b", wait=TIMEOUT)
        client.lock("billing/b", wait=TIMEOUT)

    def test_a_locked_out_operator_comes_back_once_for_each_file(self) -> None:
        cluster = SecureCluster(self, 3)
        cluster.set_policy()
        node = (cluster.leader() + 1) % 3

        def restart(text: str, says: str) -> None:
            cluster.leader()
            cluster.stop(node)
            known = len(cluster.log(node))
            (cluster.folder / "rescue.toml").write_text(text)
            cluster.start(node, "--policy-override=rescue.toml")
            self.assertTrue(eventually(lambda: says in cluster.log(node)[known:]), cluster.log(node))

        rescue = only_for("shop") + only_for("admin")
        restart(rescue, "is the cluster's policy now")
        self.assertTrue(eventually(lambda: cluster.audit("policy-override")))
        self.assertEqual(cluster.audit("policy-override")[0]["principal"], f"node {node + 1}")
        cluster.ask("policy", "get", who="shop")
        cluster.ask("policy", "set", "policy.toml")
        restart(rescue, "change a comment")
        self.refused(cluster.lockctl("policy", "get", who="shop"), "shop may not")
        restart("# again\n" + rescue, "is the cluster's policy now")
        cluster.ask("policy", "get", who="shop")

    def test_the_restore_drill_gets_into_a_backup_with_a_policy(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.set_policy()
        cluster.ask("snapshot", "save", "backup")
        subprocess.run([Path(__file__).parents[5] / "tools/package/lockd-restore-drill", cluster.folder / "backup"],
                       env={**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}"}, check=True)

    def test_pages_show_what_the_visitor_may_read(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.set_policy()
        threads = self.enterContext(ThreadPoolExecutor())
        admin = cluster.client("admin")
        for team in ("billing", "secret"):
            admin.lock(f"{team}/lost")
            cluster.ask("unlock", f"{team}/lost", "--now")
            admin.lock(f"{team}/wanted")
            threads.submit(admin.lock, f"{team}/wanted")
            self.assertTrue(eventually(lambda: cluster.waiters(f"{team}/wanted")))
        stranger = cluster.tls("anonymous")
        bearer = f"Bearer {cluster.token()}"
        basic = "Basic " + base64.b64encode(f"me:{cluster.token()}".encode()).decode()
        for path in ("/overview", "/locks", "/explain/billing/wanted"):
            self.assertEqual("secret/" in cluster.get(0, path, cluster.tls("admin"))[1], "explain" not in path)
            for visitor in ((cluster.tls("billing-1"), ""), (stranger, bearer), (stranger, basic)):
                status, page = cluster.get(0, path, *visitor)
                self.assertEqual((status, "billing/wanted" in page, "secret" in page), (200, True, False), page)
            self.assertEqual(cluster.get(0, path, stranger)[0], 401)
            self.assertEqual(cluster.get(0, path, cluster.tls("shop"))[0], 403)
            self.assertEqual(cluster.get(0, path, None, bearer)[0], 403)
        self.assertIn("billing/lost", cluster.get(0, "/overview", stranger, bearer)[1])
        self.assertEqual(cluster.get(0, "/overview", stranger, "Bearer wrong")[0], 401)
        self.assertEqual(cluster.get(0, "/explain/secret/wanted", stranger, bearer)[0], 403)
        ends = json.loads(cluster.ask("explain", "billing/lost", "--json", who="billing-1"))["last_ends"]
        self.assertEqual([end["reason"] for end in ends], ["revoked"])
        self.refused(cluster.lockctl("explain", "secret/lost", who="billing-1"), "may not read")
        for path in ("/health", "/health/live", "/metrics"):
            for tls in (None, stranger):
                status, page = cluster.get(0, path, tls)
                self.assertEqual((status, "/wanted" in page), (200, False))
        self.assertEqual(cluster.metric(0, "policy_version"), 1)
        admin.close()
        cluster.stop(0)


unittest.main()
