"""How lockctl, the web UI's data and the metrics report scheduled jobs, on real nodes."""
import json
import os
import signal
import subprocess
import time
import unittest

from lockctl_runs import HOLD, STEADY, Run
from nodes import BIN, Cluster, SecureCluster, TidyClient, eventually

FLAGS = ("--segment-bytes=1MiB", r'--metric-jobs=report, billing/never, a"\x2c\xff')
LAST_SUCCESS = 'job_last_success_timestamp_seconds{name="report"}'
FAILED = 'job_failed{name="report"}'


def mark(cluster, name, keep="72h"):
    cluster.ask("lock", name, "--at-least", keep, "--", "true")


def states(jobs):
    return {job["lock_id"]: job["state"] for job in jobs}


def listed(cluster, *words, who="admin"):
    done = cluster.lockctl("jobs", "--json", *words, who=who)
    return done.returncode, states(json.loads(done.stdout))


def overview(cluster, tls=None):
    return json.loads(cluster.get(0, "/overview", tls)[1])["jobs"]


class JobsTest(unittest.TestCase):
    def check_report(self, cluster, state):
        self.assertEqual(listed(cluster, "report"), (0 if state in ("done", "running") else 1, {"report": state}))
        self.assertTrue(eventually(lambda: states(overview(cluster)["listed"]).get("report") == state))
        self.assertGreaterEqual(cluster.metric(0, f'jobs{{state="{state}"}}'), 1)
        self.assertEqual(cluster.metric(0, FAILED), state in ("failed", "lost"))

    def test_a_job_is_missing_then_done_then_failed_also_after_a_restart(self):
        cluster = Cluster(self, 1, *FLAGS)
        self.assertEqual(listed(cluster), (1, {}))
        self.check_report(cluster, "missing")
        self.assertEqual(cluster.metric(0, LAST_SUCCESS), 0)
        self.assertEqual(cluster.metric(0, r'job_failed{name="a\",\\xff"}'), 0)

        started = int(time.time())
        cluster.ask("once", "report", "--period=1", "--keep=72h", "--", "true")
        self.check_report(cluster, "done")
        success = cluster.metric(0, LAST_SUCCESS)
        self.assertTrue(started <= success <= time.time())
        self.assertEqual(listed(cluster, "report", "--within=1ms"), (1, {"report": "missing"}))

        mark(cluster, "report/failed/2", "24h")
        self.check_report(cluster, "failed")
        self.assertRegex(cluster.lockctl("jobs").stdout, r"^JOB +STATE +PERIOD .*\nreport +failed +2( +20\S+Z){3} +\S+\n$")
        self.assertEqual([cluster.metric(0, f'jobs{{state="{state}"}}') for state in ("done", "failed", "missing")], [0, 1, 2])

        cluster.ask("snapshot", "take")
        cluster.stop(0)
        cluster.start(0)
        cluster.leader()
        self.check_report(cluster, "failed")
        self.assertEqual(cluster.metric(0, LAST_SUCCESS), success)
        cluster.ask("once", "report", "--period=2", "--keep=72h", "--", "true")
        self.check_report(cluster, "done")

    def test_a_run_that_is_killed_is_lost_until_another_one_begins(self):
        cluster = Cluster(self, 1, *FLAGS)

        def start(owner, *flags):
            return Run(self, cluster, "once", "report", "--period=2", "--keep=72h", f"--owner={owner}", *flags, *HOLD).expect("up")

        cluster.ask("once", "report", "--period=1", "--keep=72h", "--owner=host-a", "--", "true")
        run = start("host-b", "--ttl=2m")
        self.check_report(cluster, "running")
        self.assertRegex(cluster.ask("jobs"), r"\nreport +running +- .* host-b\n")
        self.assertEqual(listed(cluster, "report", "--within=1ms"), (1, {"report": "missing"}))
        os.killpg(run.process.pid, signal.SIGKILL)
        self.assertTrue(eventually(lambda: "free" in cluster.ask("get", "report")))
        self.check_report(cluster, "lost")
        self.assertEqual(listed(cluster), (1, {"report": "lost"}))
        cluster.ask("lock", "report", "--", "true")
        self.check_report(cluster, "done")
        run = start("host-c", *STEADY)
        self.check_report(cluster, "running")
        run.close_input().exits(0)
        self.check_report(cluster, "done")

    def test_a_marker_keeps_its_owner_after_the_session_is_forgotten(self):
        cluster = Cluster(self, 1, *FLAGS)
        cluster.ask("once", "report", "--period=1", "--keep=72h", "--owner=host-a", "--", "true")
        cluster.ask("settings", "set", "sessions_max=1")  # New sessions now evict ended ones.
        for _ in range(3):
            cluster.ask("lock", "other", "--", "true")
        self.assertRegex(cluster.ask("jobs"), r"\nreport +done +1 .* host-a\n")
        self.check_report(cluster, "done")
        job, = (job for job in overview(cluster)["listed"] if job["lock_id"] == "report")
        self.assertEqual(job["last_success"]["owner_id"], "host-a")

    def test_a_job_stays_missing_after_its_last_marker_has_expired(self):
        cluster = Cluster(self, 1, *FLAGS)
        mark(cluster, "report/done/1", "1s")
        self.assertTrue(eventually(lambda: cluster.ask("list", "--json") == "[]\n"))
        mark(cluster, "later/done/1")
        self.assertTrue(eventually(lambda: "later" in states(overview(cluster)["listed"])))
        self.check_report(cluster, "missing")
        self.assertTrue(eventually(lambda: cluster.metric(0, LAST_SUCCESS) == 0))

    def test_only_the_markers_of_the_selected_jobs_count(self):
        cluster = Cluster(self, 1, *FLAGS)
        for name in ("a/done/1", "a/b/failed/1", "ab/done/1"):
            mark(cluster, name)
        cluster.ask("acquire", "held/done/1", "--ttl=10m", "--lease-file=lease")
        cluster.ask("lock", "shared/done/1", "--shared", "--at-least=1h", "--", "true")
        crashed = Run(self, cluster, "lock", "tasks/done/42", "--lock-delay=50m", *HOLD).expect("up")
        os.killpg(crashed.process.pid, signal.SIGKILL)
        self.assertTrue(eventually(lambda: "delayed" in cluster.ask("get", "tasks/done/42")))
        mark(cluster, "z/done/1")
        everything = {"a": "done", "a/b": "failed", "ab": "done", "z": "done"}
        self.assertEqual(listed(cluster), (1, everything))
        self.assertEqual(listed(cluster, "a"), (0, {"a": "done"}))
        self.assertEqual(listed(cluster, "a/"), (1, {"a": "done", "a/b": "failed"}))
        self.assertEqual(listed(cluster, "a/done/"), (1, {}))
        self.assertTrue(eventually(lambda: "z" in states(overview(cluster)["listed"])))
        self.assertEqual(overview(cluster)["counts"], {"failed": 1, "lost": 0, "missing": 3, "running": 0, "done": 3})
        totals = json.loads(cluster.get(0, "/overview")[1])
        self.assertEqual((totals["node"]["locks"], totals["delayed_locks"]), (7, 6))

    def test_the_policy_hides_jobs_and_the_metrics_name_only_the_configured_ones(self):
        cluster = SecureCluster(self, 1, *FLAGS)
        cluster.set_policy()
        for name in ("billing/invoices/done/1", "secret/failed/1"):
            mark(cluster, name)
        self.assertTrue(eventually(lambda: "secret" in states(overview(cluster, cluster.tls("admin"))["listed"])))
        seen = overview(cluster, cluster.tls("billing-1"))
        self.assertEqual(states(seen["listed"]), {"billing/invoices": "done", "billing/never": "missing"})
        self.assertEqual(seen["counts"], {"failed": 0, "lost": 0, "missing": 1, "running": 0, "done": 1})
        self.assertEqual(listed(cluster, who="billing-1"), (0, {"billing/invoices": "done"}))
        self.assertIn("only what the policy lets you read", cluster.lockctl("jobs", who="billing-1").stderr)
        self.assertEqual(cluster.lockctl("jobs", "secret", who="billing-1").returncode, 4)
        self.assertEqual(cluster.metric(0, FAILED), 0)
        self.assertNotRegex(cluster.get(0, "/metrics")[1], "secret|invoices")

    def test_the_right_to_read_the_markers_does_not_reveal_the_holder(self):
        cluster = SecureCluster(self, 1, *FLAGS)
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["read"]\nnames = ["report/"]\n')
        mark(cluster, "report/done/1")
        cluster.ask("acquire", "report", "--ttl=10m", "--owner=secret-host", "--lease-file=lease")
        self.assertTrue(eventually(lambda: states(overview(cluster, cluster.tls("admin"))["listed"])["report"] == "running"))
        seen = overview(cluster, cluster.tls("shop"))["listed"]
        self.assertEqual([(job["state"], job["running"]) for job in seen], [("done", None)])
        self.assertEqual(listed(cluster, "report", who="shop"), (0, {"report": "done"}))
        self.assertEqual(cluster.lockctl("jobs", "report", who="shop").stderr, "")
        self.assertNotIn("secret-host", cluster.lockctl("jobs", "report", "--json", who="shop").stdout)
        self.assertEqual(cluster.lockctl("whoami", who="shop").returncode, 0)
        self.assertNotIn('"denied"', (cluster.folder / "audit0").read_text())

    def test_the_number_of_requests_does_not_grow_with_the_jobs(self):
        cluster = SecureCluster(self, 1, *FLAGS)
        client = cluster.client("admin")
        for number in range(200):
            client.lock(f"job-{number}/done/1", at_least=3600).release()
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["read"]\nnames = [""]\n[[quota]]\nwho = ["shop"]\nrequests_per_s = 20\n')
        self.assertEqual(len(listed(cluster, who="shop")[1]), 200)
        self.assertEqual(cluster.metric(0, "quota_refusals_total"), 0)

    def test_the_number_of_requests_does_not_grow_with_other_locks(self):
        cluster = SecureCluster(self, 1, *FLAGS)
        client = cluster.client("admin")
        for group in range(300):
            self.addCleanup(client.lock([f"orders/{group}-{number}" for number in range(128)]).release)
        client.lock("report/done/1", at_least=3600).release()
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["read"]\nnames = [""]\n[[quota]]\nwho = ["shop"]\nrequests_per_s = 5\n')
        self.assertEqual(listed(cluster, who="shop")[1]["report"], "done")
        self.assertEqual(cluster.metric(0, "quota_refusals_total"), 0)

    def test_a_crash_with_more_locks_than_the_cluster_remembers_loses_no_other_job(self):
        cluster = Cluster(self, 1, *FLAGS[1:])
        cluster.ask("once", "report", "--period=1", "--keep=72h", "--", "true")
        client = self.enterContext(TidyClient(cluster.endpoints, ttl=600, owner="large"))
        holds = [client.lock([f"{group}/{number}" for number in range(128)]) for group in range(790)]
        session, = json.loads(cluster.ask("get", "0/0", "--json"))["holders"]
        cluster.ask("session", "end", session["session_id"], "--now")
        self.assertTrue(eventually(lambda: json.loads(cluster.ask("get", "report", "--json"))["previous"] == "unknown"), len(holds))
        self.check_report(cluster, "done")

    def test_bad_names_are_refused(self):
        for names, reason in (("jobs/*", "no wildcards"), ("n" * 129, "at most 128"),
                              (",".join(map(str, range(501))), "at most 500")):
            done = subprocess.run([BIN / "lockd", "--check-config", f"--metric-jobs={names}"], capture_output=True,
                                  text=True, check=False)
            self.assertEqual(done.returncode, 2)
            self.assertRegex(done.stderr, f"--metric-jobs: .*{reason}")


unittest.main()
