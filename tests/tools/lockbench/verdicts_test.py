"""lockbench's verdicts on real clusters that are frozen, dead or slow, and on loads that no cluster can serve."""
import json
import signal
import subprocess
import time
import unittest

from forwarder import Forwarder
from nodes import BIN, TIMEOUT, ApiCluster, SecureCluster, free_address


class Verdicts(unittest.TestCase):
    def setUp(self):
        self.cluster = ApiCluster(self, 1, "--segment-bytes=4MiB")
        self.node = self.cluster.nodes[0]

    def start(self, flags):
        """Returns after the first second of the measurement."""
        bench = self.enterContext(subprocess.Popen([BIN / "lockbench", "--endpoints", self.cluster.endpoints[0], "--json", *flags.split()],
                                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        self.addCleanup(bench.kill)
        self.await_second(bench, 1)
        return bench

    def await_second(self, bench, second):
        self.assertTrue(any("cycles/s" in line and int(line.split()[0]) >= second for line in bench.stderr))

    def finish(self, bench, status):
        output, errors = bench.communicate(timeout=TIMEOUT)
        self.assertEqual(bench.returncode, status, output + errors)
        return json.loads(output)

    def unless_starved(self, run):
        """On a busy machine, lockbench can stall itself, and then rightly reports that. Such a run is repeated."""
        for _ in range(4):
            report = run()
            if report["open_loop"]["limit"] != "lockbench":
                break
        return report

    def test_a_freeze_that_is_shorter_than_a_hold(self):
        def run():
            bench = self.start("--rate=100 --hold=5s --seconds=6 --ttl=1m")
            self.node.send_signal(signal.SIGSTOP)
            self.await_second(bench, 5)
            time.sleep(1.5)
            self.node.send_signal(signal.SIGCONT)
            return self.finish(bench, 0)

        report = self.unless_starved(run)
        self.assertEqual((report["open_loop"]["kept"], report["open_loop"]["limit"]), (False, "cluster"))
        self.assertGreater(report["open_requests"], 200)
        self.assertGreater(report["acquire_us"]["p99"], 2_000_000)

    def test_a_freeze_that_outlasts_the_ttl_loses_locks_in_every_workload(self):
        loads = ["--in-flight=2", "--threads=2", "--threads=2 --acquire", "--workload=cached", "--workload=session"]
        benches = [self.start(f"{load} --hold=5m --ttl=3s --warmup=0s --seconds=600 --check") for load in loads]
        benches += [self.start(f"{load} --ttl=3s --warmup=0s --seconds=600 --check")
                    for load in ("--workload=idle --connections=2", "--in-flight=1 --held=7")]
        self.node.send_signal(signal.SIGSTOP)
        time.sleep(8)
        self.node.send_signal(signal.SIGCONT)
        for bench in benches:
            bench.send_signal(signal.SIGINT)
            report = self.finish(bench, 1)
            self.assertEqual(report["ttl_ms"], 3000)
            self.assertGreaterEqual(report["errors"], max(report["lost_locks"], 1), report)
            self.assertIn(f"{report['lost_locks']} locks were lost", report["check"]["failures"], report)

    def test_a_short_ttl_is_named_although_all_holds_end_before_it(self):
        def run():
            bench = self.start("--rate=100 --hold=10ms --ttl=2s --seconds=8 --backlog=500ms --check")
            self.node.send_signal(signal.SIGSTOP)
            time.sleep(5)
            self.node.send_signal(signal.SIGCONT)
            return self.finish(bench, 1)

        report = self.unless_starved(run)
        self.assertEqual(report["open_loop"]["limit"], "ttl")
        self.assertIn(f"{report['lost_sessions']} sessions were lost with a TTL of 2s", report["check"]["failures"])

    def test_a_freeze_that_begins_at_the_end_fails_the_check(self):
        bench = self.start("--rate=100 --ttl=1m --seconds=4 --check")
        self.await_second(bench, 2)
        self.node.send_signal(signal.SIGSTOP)
        time.sleep(8)
        self.node.send_signal(signal.SIGCONT)
        self.assertFalse(self.finish(bench, 1)["available_at_end"])

    def test_a_stall_of_lockbench_is_not_blamed_on_the_cluster(self):
        bench = self.start("--rate=200 --seconds=5 --backlog=100ms --check")
        bench.send_signal(signal.SIGSTOP)
        time.sleep(2)
        bench.send_signal(signal.SIGCONT)
        self.assertEqual(self.finish(bench, 1)["open_loop"]["limit"], "lockbench")

    def test_a_load_on_the_api_needs_no_endpoint(self):
        done = subprocess.run([BIN / "lockbench", "--endpoints", free_address(self), "--workload=http", "--api", self.cluster.apis[0],
                               "--seconds=1"], capture_output=True, text=True, timeout=TIMEOUT, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_dead_cluster_fails_the_run(self):
        plain, checked = self.start("--in-flight=2 --seconds=600"), self.start("--threads=2 --seconds=600 --check")
        self.cluster.kill(0)
        for bench in (plain, checked):
            bench.send_signal(signal.SIGINT)
        self.assertFalse(self.finish(plain, 3)["available_at_end"])
        self.assertIn("the cluster was unavailable at the end", self.finish(checked, 1)["check"]["failures"])

    def test_long_holds_get_enough_clients(self):
        enough, few = (self.start(f"--rate=500 --hold=4s --seconds=10 --check {flags}") for flags in ("", "--in-flight=1024"))
        self.assertTrue(self.finish(enough, 0)["open_loop"]["kept"])
        self.assertEqual(self.finish(few, 1)["open_loop"]["limit"], "clients")

    def test_a_saturated_name_is_not_blamed_on_the_cluster(self):
        report = self.finish(self.start("--zipf=0.99 --keys=100000 --rate=100 --hold=2s --seconds=4 --check"), 1)
        self.assertEqual(report["open_loop"]["limit"], "name")
        self.assertGreater(report["acquire_us"]["p99"], 2_000_000)

    def test_random_arrivals_queue_as_theory_predicts(self):
        """Each name is an M/D/1 queue that is busy 60% of the time. So 60% of the requests wait, and a tenth for over two holds.

        A slow machine prolongs each hold, and so the queues.
        """
        report = self.finish(self.start("--workload=contended --keys=100 --rate=150 --hold=400ms --arrivals=random --warmup=4s --seconds=15"), 0)
        self.assertTrue(0.48 < report["hand_overs"] / report["open_loop"]["granted"] < 1, report)
        self.assertGreater(report["acquire_us"]["p90"], 400_000)
        self.assertEqual(report["two_owners"], 0)


class Start(unittest.TestCase):
    def test_an_open_that_times_out_is_repeated_while_others_succeed(self):
        cluster = SecureCluster(self, 1, "--segment-bytes=1MiB", f"--client-advertise={free_address(self)}")
        link = self.enterContext(Forwarder(cluster.endpoints))
        stalling = self.enterContext(Forwarder(cluster.endpoints))
        stalling.pause(1, 7)
        for load in ("--connections=10", "--workload=idle --connections=10"):
            link.balance([*cluster.endpoints * 3, stalling.address, *cluster.endpoints * 100])
            done = subprocess.run([BIN / "lockbench", "--endpoints", link.address, "--seconds=1", *load.split()], env=cluster.identity("admin"),
                                  capture_output=True, text=True, timeout=TIMEOUT, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_limit_is_named(self):
        cluster = ApiCluster(self, 1, "--segment-bytes=1MiB")
        cluster.ask("settings", "set", "sessions_max=3")
        done = subprocess.run([BIN / "lockbench", "--endpoints", cluster.endpoints[0]], capture_output=True, text=True, timeout=TIMEOUT,
                              check=False)
        self.assertEqual(done.returncode, 3)
        self.assertRegex(done.stderr, "only 3 sessions could be opened: .*sessions_max")


if __name__ == "__main__":
    unittest.main()
