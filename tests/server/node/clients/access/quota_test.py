"""Tests what users see of quotas and principals in lockctl and Python, with real processes, TLS and a policy."""
import json
import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import lockd
from nodes import BIN, TIMEOUT, SecureCluster, eventually


class QuotaTest(unittest.TestCase):
    def limited(self, quota: str, size: int = 1) -> SecureCluster:
        cluster = SecureCluster(self, size)
        cluster.set_policy(f'[[quota]]\nwho = ["billing-1"]\n{quota}\n')
        return cluster

    def fails(self, cluster: SecureCluster, command: str, status: int, why: str) -> None:
        name, *words = command.split()
        done = cluster.lockctl(name, "--timeout=1h", *words, who="billing-1")  # Only a prompt error ends it in time.
        self.assertEqual(done.returncode, status, done.stderr)
        self.assertIn(why, done.stderr)
        self.assertNotIn("no leader", done.stderr)

    def usage(self, cluster: SecureCluster, quota: str) -> Any:
        return json.loads(cluster.ask("usage", "billing-1", "--json"))[0]["quotas"][quota]

    def test_a_reached_quota_is_reported_with_principal_and_value(self) -> None:
        cluster = self.limited("sessions = 2\nlocks = 1\nwaiters = 0\nvalue_bytes = 4")
        client = cluster.client("billing-1")
        lock = client.lock("billing/a")
        reached = "billing-1 has reached its quota."
        with self.assertRaisesRegex(lockd.Unavailable, reached + "value_bytes of 4"):
            lock.set_value(b"12345")
        with self.assertRaisesRegex(lockd.Unavailable, reached + "locks of 1"):
            client.lock("billing/b")
        self.fails(cluster, "lock billing/b -- true", 123, reached + "locks of 1")
        self.fails(cluster, "lock billing/a -- true", 123, reached + "waiters of 0")
        self.assertEqual(self.usage(cluster, "locks"), {"used": 1, "limit": 1, "refusals": 2})
        self.assertEqual(cluster.metric(0, "quota_refusals_total"), 4)
        self.assertTrue(eventually(lambda: {line["quota"] for line in cluster.audit("quota")} == {"value_bytes", "locks", "waiters"}))

    def once(self, cluster: SecureCluster, job: str, command: str, who: str = "billing-1") -> int:
        return cluster.lockctl("once", f"billing/{job}", "--period=p", "--keep=1h", "--", command, who=who).returncode

    def names(self, cluster: SecureCluster) -> list[str]:
        return [lock["lock_id"].removeprefix("billing/") for lock in json.loads(cluster.ask("list", "--json"))]

    def test_jobs_that_fail_first_need_no_more_locks_than_jobs_that_succeed(self) -> None:
        # A capital letter is a run of that job that succeeds, and a small letter one that fails.
        for quota, runs in ((4, "abAB"), (3, "abBA"), (5, "aAbBcdDC")):
            with self.subTest(runs):
                cluster = self.limited(f"locks = {quota}")
                for run in runs:
                    self.assertEqual(self.once(cluster, run.lower(), "true" if run.isupper() else "false"), run.islower(), run)
                self.assertEqual(self.names(cluster), [f"{job}/done/p" for job in sorted(set(runs.lower()))])

    def test_a_failure_marker_gives_way_only_to_a_run_of_its_principal_that_needs_the_room(self) -> None:
        cluster = self.limited("locks = 5")
        client = cluster.client("billing-1")
        self.assertEqual([self.once(cluster, "a", "false"), self.once(cluster, "b", "false", "billing-2")], [1, 1])
        with client.lock("billing/a"), client.lock("billing/a/done/p", shared=True):
            pass
        client.lock("billing/a/done/p", at_least=3600).release()  # without the job's lock
        self.assertEqual(self.once(cluster, "b", "true"), 0)
        self.assertEqual(self.names(cluster), ["a/done/p", "a/failed/p", "b/done/p", "b/failed/p"])
        self.assertEqual(self.usage(cluster, "locks")["used"], 3)

    def test_a_refused_session_is_not_reported_as_a_missing_leader(self) -> None:
        cluster = self.limited("sessions = 1")
        cluster.client("billing-1").lock("billing/a")
        for why in ("billing-1 has reached its quota.sessions of 1", "the cluster has reached its limit sessions_max of 1"):
            self.fails(cluster, "lock billing/b --try -- true", 123, why)
            with self.assertRaisesRegex(lockd.Unavailable, why):
                cluster.client("billing-1").lock("billing/b", wait=0)
            cluster.ask("settings", "set", "sessions_max=1")

    def test_a_caller_that_waits_is_told_of_the_quota_and_outlasts_it(self) -> None:
        cluster = self.limited("sessions = 1")
        why = "billing-1 has reached its quota.sessions of 1"
        first, second = cluster.client("billing-1"), cluster.client("billing-1")
        held = first.lock("billing/a")
        with self.assertRaisesRegex(lockd.Unavailable, why):
            cluster.client("billing-1").lock("billing/b", wait=1)
        done = cluster.lockctl("lock", "--timeout=2s", "billing/b", "--", "true", who="billing-1")
        self.assertEqual(done.returncode, 123, done.stderr)
        with ThreadPoolExecutor() as pool, second, first:
            with self.assertLogs("lockd", "WARNING") as logs:
                waiting = pool.submit(second.lock, "billing/b")
                self.assertTrue(eventually(lambda: waiting.done() or any(why in line for line in logs.output)))
            held.release()
            first.close()
            with waiting.result(TIMEOUT) as lock:
                self.assertTrue(lock.token)

            environment = {**os.environ, "LOCKD_ENDPOINTS": cluster.endpoints[0], **cluster.identity("billing-1")}
            with subprocess.Popen([BIN / "lockctl", "lock", "--timeout=1m", "billing/c", "--", "true"], env=environment,
                                  cwd=cluster.folder, stderr=subprocess.PIPE, text=True) as lockctl:
                self.assertRegex(lockctl.stderr.readline(), why + ".*; trying again")
                second.close()
                self.assertEqual(lockctl.wait(TIMEOUT), 0)

    def test_above_the_rate_reads_are_slowed_and_acquires_refused(self) -> None:
        cluster = self.limited("requests_per_s = 5")
        client = cluster.client("billing-1")
        held = client.lock("billing/held")
        with self.assertRaisesRegex(lockd.Unavailable, "billing-1 has reached its quota.requests_per_s of 5"):
            for _ in range(10_000):
                client.lock("billing/a").release()
        for _ in range(3):
            self.assertEqual(client.get("billing/held").status, "held")
            cluster.ask("get", "billing/held", who="billing-1")
        held.release()
        self.assertEqual(client.get("billing/held").status, "free")
        self.assertGreater(self.usage(cluster, "requests_per_s")["refusals"], 0)

    def test_locks_survive_a_failover_when_both_quotas_are_zero(self) -> None:
        cluster = self.limited("locks = 9", 3)
        lock = cluster.client("billing-1").lock("billing/a")
        policy = cluster.folder / "policy.toml"
        policy.write_text(policy.read_text().replace("locks = 9", "connections = 0\nrequests_per_s = 0"))
        cluster.ask("policy", "set", "policy.toml")
        self.fails(cluster, "get billing/a", 4, "billing-1 has reached its quota.connections of 0")
        self.fails(cluster, "lock billing/b --try -- true", 123, "billing-1 has reached its quota.connections of 0")
        cluster.nodes[cluster.leader()].kill()
        self.assertTrue(eventually(lambda: json.loads(cluster.ask("sessions", "--json"))[0]["tls"]))
        self.assertEqual(json.loads(cluster.ask("get", "billing/a", "--json"))["token"], str(lock.token))
        lock.release()
        self.assertEqual(json.loads(cluster.ask("get", "billing/a", "--json"))["status"], "free")

    def test_whoami_and_usage_show_what_the_caller_may_see(self) -> None:
        cluster = self.limited("locks = 7")
        seen = {who: json.loads(cluster.ask("whoami", "--json", who=who)) for who in ("billing-1", "billing-cron", "shop", "anonymous")}
        self.assertEqual([(each["principal"], each["authentication"], bool(each["rights"])) for each in seen.values()],
                         [("billing-1", "certificate", True), ("billing-cron", "token", True), ("shop", "certificate", False),
                          ("anonymous", "none", False)])
        self.assertIn({"verb": "lock", "names": ["billing/"], "names_omitted": 0}, seen["billing-1"]["rights"])
        self.assertRegex(cluster.ask("whoami", who="billing-1"), r"(?s)principal +billing-1\n.*lock +billing/.*locks +0 +7 +0")
        self.assertRegex(cluster.ask("whoami", who="shop"), "rights +none")
        self.assertEqual([each["principal"] for each in json.loads(cluster.ask("usage", "--json", who="shop"))], ["shop"])
        self.assertLessEqual({"admin", *seen}, {each["principal"] for each in json.loads(cluster.ask("usage", "--json"))})
        self.fails(cluster, "usage admin", 4, "needs the verb policy")
        client = cluster.client("billing-2")

        def has_rate() -> bool:
            client.get("billing/a")
            return bool(json.loads(cluster.ask("usage", "billing-2", "--json"))[0]["quotas"]["requests_per_s"]["used"])

        self.assertTrue(eventually(has_rate))

    def test_the_sessions_of_a_principal_are_found_and_ended(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["read"]\nnames = [""]\n')
        for number, who in enumerate(("billing-1", "billing-1", "billing-2")):
            cluster.client(who).lock(f"billing/{number}")

        def sessions(who: str, *flags: str) -> list[tuple[str, bool, bool]]:
            listed = json.loads(cluster.ask("sessions", "--json", *flags, who=who))
            return [(each["principal"], each["address"] is not None, each["tls"]) for each in listed]

        self.assertEqual(sessions("admin", "--principal=billing-1"), [("billing-1", True, True)] * 2)
        self.assertEqual(sessions("shop", "--principal=billing-2"), [("billing-2", False, True)])
        self.assertEqual(sessions("billing-2"), [("billing-2", True, True)])
        self.assertRegex(cluster.ask("sessions"), r"billing-2 +127\.0\.0\.1:\d+ +yes")
        ended = json.loads(cluster.ask("session", "end", "--principal=billing-1", "--now", "--json"))
        self.assertEqual([each["result"] for each in ended], ["ended"] * 2)
        self.assertEqual(sessions("admin"), [("billing-2", True, True)])
        self.assertEqual(cluster.ask("sessions", "--principal=billing-1"), "billing-1 has no session\n")
        self.assertEqual(cluster.lockctl("session", "end", "--principal=billing-1").returncode, 1)
        self.assertEqual(cluster.lockctl("session", "end", "7", "--principal=billing-1").returncode, 2)

    def test_plain_clients_are_found_under_optional_tls(self) -> None:
        cluster = SecureCluster(self, 1, "--tls=optional")
        cluster.client("shop").lock("a")
        with lockd.Client(cluster.endpoints, ttl=TIMEOUT) as plain, plain.lock("b"):
            listed = json.loads(cluster.ask("sessions", "--json"))
            self.assertEqual([(each["principal"], each["tls"]) for each in listed], [("shop", True), ("anonymous", False)])
            self.assertEqual(cluster.metric(0, "plain_connections"), 1)
        self.assertTrue(eventually(lambda: cluster.metric(0, "plain_connections") == 0))


unittest.main()
