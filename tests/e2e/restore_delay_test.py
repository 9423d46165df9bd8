"""A restored cluster grants nothing while holders that its backup lacks may still work."""
import http.client
import json
import re
import unittest

import lockd
from lockctl_runs import SMALL_LOG, STEADY, Run, run_side_by_side
from nodes import TIMEOUT, ApiCluster, eventually


class RestoreDelayTest(unittest.TestCase):
    def restore(self, ttl, *flags):
        """Restores a backup without holds. One lease has ended before it, and another has begun after it."""
        cluster = self.cluster = ApiCluster(self, 1, SMALL_LOG, *flags)
        cluster.ask("lock", "earlier", f"--ttl={ttl}", "--", "true")
        cluster.ask("snapshot", "save", "backup")
        cluster.ask("acquire", "later", f"--ttl={ttl}", "--lease-file=lease")
        return cluster.restore(0, "backup")

    def post(self, body):
        api = http.client.HTTPConnection(self.cluster.apis[0], timeout=TIMEOUT)
        self.addCleanup(api.close)
        api.request("POST", "/v1/leases", json.dumps(body), {"Content-Type": "application/json"})
        response = api.getresponse()
        return response.status, json.loads(response.read())

    def test_every_interface_fails_as_a_limit_and_names_the_command(self):
        report = self.restore("15m")
        cluster = self.cluster
        for words in ("lock later --try -E 0 -- true", "lock later --wait 200ms -E 0 -- true",
                      "lock later --until-done --at-least 1h --try -E 0 -- true", "once later --every 1h --wait 200ms -E 0 -- true",
                      "acquire later --wait 200ms --lease-file=other"):
            done = cluster.lockctl(*words.split())
            self.assertEqual(done.returncode, 123, words)
            self.assertIn(re.search("lockctl unlock .*", report)[0], done.stderr)
        for wait in 0, 0.2:
            with lockd.Client(cluster.endpoints) as client, self.assertRaisesRegex(lockd.Unavailable, "--through-token"):
                with client.lock("later", wait=wait):
                    pass
            status, body = self.post({"name": "later", "wait_ms": int(1000 * wait)})
            self.assertEqual(status, 429, body)
            self.assertIn("--through-token", body["message"])

    def test_the_printed_command_ends_the_delay(self):
        report = self.restore("15m")
        cluster = self.cluster
        self.assertRegex(report, "No lock can be acquired for 910s")
        command = re.search("lockctl (unlock .*)", report)[1]
        self.assertIn(command, cluster.ask("health"))
        self.assertEqual(cluster.lockctl("health", "--strict").returncode, 3)
        self.assertEqual(cluster.get(0, "/health")[0], 200)
        self.assertIn("A restore delays all locks", cluster.ask("get", "later"))
        waiter = Run(self, cluster, "lock", "later", *STEADY, "--verbose", "--", "echo", "granted").expect("by a restore")

        wrong = cluster.lockctl("unlock", "--now", "--through-token=1")
        self.assertEqual((wrong.returncode, waiter.out), (4, ""), wrong.stderr)
        cluster.ask("snapshot", "take")
        cluster.stop(0)
        cluster.start(0)
        self.assertEqual(cluster.lockctl("lock", "other", "--try", "--", "true").returncode, 123)
        for _ in range(2):
            ended = cluster.lockctl(*command.split())
            self.assertEqual((ended.returncode, ended.stderr), (0, "lockctl: the restore no longer delays any lock\n"))
        waiter.expect("granted").exits(0)
        self.assertNotIn("restore", cluster.ask("health"))
        self.assertIn("an operator ends the delay after the restore", cluster.log(0))

    def test_the_delay_ends_by_itself_in_an_idle_cluster(self):
        self.restore("5s")
        self.assertTrue(eventually(lambda: "restore" not in self.cluster.ask("health")))
        self.cluster.ask("lock", "later", "--try", "--", "true")

    def test_below_level_7_only_the_holds_of_the_backup_are_delayed(self):
        self.restore("15m", "--feature-level-max=6")
        self.cluster.ask("lock", "later", "--try", "--", "true")


run_side_by_side(RestoreDelayTest)
