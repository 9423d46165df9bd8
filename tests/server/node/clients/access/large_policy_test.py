"""Tests large policies with real processes."""
import hashlib
import json
import subprocess
import unittest

import lockd
from nodes import BIN, SecureCluster, eventually

ADMIN = '[[rule]]\nwho = ["admin"]\nmay = ["lock", "read", "members", "snapshot", "policy"]\nnames = [""]\n'


def teams(cluster, count, locks=1):
    """Writes teams.toml with a rule, a quota and a token for each team, and the token file of the last one."""
    text = ADMIN
    for team in (f"team.{n}.example.org" for n in range(count)):
        secret = f"the-secret-of-{team}"
        text += (f'[[rule]]\nwho = ["{team}"]\nmay = ["lock", "read"]\nnames = ["{team}/"]\n'
                 f'[[quota]]\nwho = ["{team}"]\nlocks = {locks}\nvalue_bytes = 4\n'
                 f'[[token]]\nwho = "{team}"\nsha256 = "{hashlib.sha256(secret.encode()).hexdigest()}"\n')
    (cluster.folder / "teams.toml").write_text(text)
    (cluster.folder / "last.token").write_text(secret)
    return team


def setting(cluster, name):
    return json.loads(cluster.ask("settings", "get", "--json"))[name]


class LargePolicyTest(unittest.TestCase):
    def test_two_thousand_teams_through_a_restore_and_an_override(self):
        cluster = SecureCluster(self, 1)
        self.assertEqual(setting(cluster, "modern_principals"), 1)
        team = teams(cluster, 2000)
        cluster.ask("policy", "set", "teams.toml")
        cluster.ask("snapshot", "save", "backup")
        self.assertEqual(len(cluster.audit("set-policy")), 1)
        cluster.stop(0)
        subprocess.run([BIN / "lockd", "restore", "backup", "--data-dir=restored", f"--peers=1={cluster.peers[0]}",
                        f"--peer-listen={cluster.peers[0]}"], cwd=cluster.folder, check=True, capture_output=True)
        cluster.start(0, "--data-dir=restored")
        self.assertEqual(cluster.ask("policy", "diff", "teams.toml"), "# no changes\n")
        self.assertEqual(setting(cluster, "modern_principals"), 1)
        with cluster.client("last") as client:
            with self.assertRaises(lockd.Denied):
                client.lock("team.0.example.org/a")
            with self.assertRaisesRegex(lockd.LockdError, "value_bytes"):
                client.lock(f"{team}/a", value=b"12345")
            with client.lock(f"{team}/a"), self.assertRaisesRegex(lockd.LockdError, "quota.locks"):
                client.lock(f"{team}/b")

        teams(cluster, 200, locks=2)
        cluster.stop(0)
        cluster.start(0, "--data-dir=restored", "--policy-override=teams.toml")
        self.assertTrue(eventually(lambda: "is the cluster's policy now" in cluster.log(0)), cluster.log(0))
        cluster.ask("policy", "diff", "teams.toml")

    def test_ended_sessions_keep_no_session_out(self):
        cluster = SecureCluster(self, 1)
        cluster.set_policy('[[quota]]\nwho = ["billing-1"]\nsessions = 2\n')
        cluster.ask("settings", "set", "sessions_max=3")
        for _ in range(8):
            cluster.ask("lock", "billing/x", "--", "true", who="billing-1")
        cluster.ask("lock", "y", "--", "true")

    def test_validate_and_diff(self):
        cluster = SecureCluster(self, 1)

        def run(command, text, *flags):
            (cluster.folder / "new.toml").write_text(text)
            return cluster.lockctl("policy", command, "new.toml", *flags)

        def quota(who, limit):
            return f'[[quota]]\nwho = ["{who}"]\n{limit} = 5\n'

        shop = '[[rule]]\nwho = ["shop-*"]\nmay = ["lock"]\nnames = ["shop/"]\n'
        group, exception = quota("shop-*", "locks"), quota("shop-1", "locks")
        for text, warning in [
            ("quota = []\ntoken = []\n" + ADMIN, ""),
            (ADMIN + "# a.b.c.d.e\n" * 5000, ""),
            (ADMIN + shop + exception + group + quota("*", "locks") + quota("shop-1", "waiters"), ""),
            (ADMIN + shop + group + exception, "quota 2 (shop-1): earlier quotas already set locks"),
            (ADMIN + quota("shpo", "locks"), 'no rule names "shpo"'),
            (ADMIN + f'[[token]]\nwho = "cron"\nsha256 = "{"0" * 64}"\n', "token 1 (cron): no rule names"),
            (ADMIN + shop.replace("shop-*", "shop-1,shop-2"), "is one principal"),
            (shop, "no rule has the verb policy"),
            (ADMIN.replace("admin", "*"), "gain every permission"),
            (ADMIN + shop.replace("lock", "snapshot"), "names has no effect"),
        ]:
            with self.subTest(warning):
                done = run("validate", text, "--endpoints=" + cluster.sites[0])
                self.assertEqual((done.returncode, len(done.stderr.splitlines())), (0, int(bool(warning))), done.stderr)
                self.assertIn(warning, done.stderr)
        self.assertEqual(json.loads(run("validate", ADMIN + quota("admin", "connections"), "--json").stdout)["feature_level"], 3)
        for text in (ADMIN + "[[quota]]\n", '["x".' + "a." * 100_000 + "b]\n"):
            self.assertEqual(run("validate", text).returncode, 2)

        self.assertEqual(run("set", ADMIN + shop + group + exception).returncode, 0)
        for text, status, output in [
            (shop + ADMIN + group + exception, 0, "# no changes\n"),
            (ADMIN + shop + exception + group, 1, "# the order of the quotas changes\n"),
            (ADMIN + shop + group + quota("shop-1", "waiters"), 1,
             '- [[quota]]\n- who = ["shop-1"]\n- locks = 5\n+ [[quota]]\n+ who = ["shop-1"]\n+ waiters = 5\n'),
        ]:
            done = run("diff", text)
            self.assertEqual((done.returncode, done.stdout), (status, output), done.stderr)
        self.assertEqual(json.loads(run("diff", ADMIN + group + exception, "--json").stdout)["removed"]["rule"][0]["who"], ["shop-*"])


if __name__ == "__main__":
    unittest.main()
