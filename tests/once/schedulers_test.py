"""Runs the guides' recipes for APScheduler, robfig/cron, Quartz and Spring in real time, against a node.

Each recipe is changed to fire every second. year_test.py checks the schedules, and tests/http_api runs node-cron.
"""
import os
import re
import subprocess
import sys
import unittest
from datetime import datetime
from zoneinfo import ZoneInfo

import lockd
import nodes
from recipes import JAVA, JAVA_IMPORTS, build_go, nested, recipe, replaced

GO = """package main
import ("context"; "fmt"; "log"; "time"; "github.com/robfig/cron/v3"; "lockd")
var ctx = context.Background()
var client, _ = lockd.New(lockd.Config{TTL: time.Minute})
func schedule() error {\n%s}
func main() {
    if err := schedule(); err != nil { log.Fatal(err) }
    time.Sleep(time.Hour)
}
"""
JAVA_MAIN = JAVA_IMPORTS + """public class Main {
  %s
  public static void main(String[] args) throws Exception {
    if (args[0].equals("quartz")) {
      Scheduler scheduler = org.quartz.impl.StdSchedulerFactory.getDefaultScheduler();
      QuartzReport.schedule(scheduler);
      scheduler.start();
    } else {
      ScheduledAnnotationBeanPostProcessor spring = new ScheduledAnnotationBeanPostProcessor();
      spring.setBeanFactory(new org.springframework.beans.factory.support.DefaultListableBeanFactory());
      spring.postProcessAfterInitialization(new SpringReport(), "report");
      spring.afterSingletonsInstantiated();
    }
  }
}
"""


def today():
    return str(datetime.now(ZoneInfo("Europe/London")).date())


class SchedulersTest(unittest.TestCase):
    def setUp(self):
        self.cluster = nodes.Cluster(self, 1, "--segment-bytes=1MiB")
        self.folder = self.cluster.folder

    def assert_runs_once(self, *command, waiters=2):
        """The scheduler must keep firing while a call waits for the lock."""
        client = self.enterContext(lockd.Client(self.cluster.endpoints, ttl=nodes.TIMEOUT, timeout=nodes.TIMEOUT))
        first_day = today()
        with client.lock("report"):
            watch = client.watch("report")
            program = self.enterContext(subprocess.Popen(command, cwd=self.folder, stdout=subprocess.PIPE, text=True,
                                                         env=os.environ | {"LOCKD_ENDPOINTS": self.cluster.endpoints[0]}))
            self.addCleanup(program.kill)
            self.assertTrue(nodes.eventually(lambda: program.poll() is not None or client.get("report").waiters >= waiters))
        kinds = []

        def has_fired_twice():
            self.assertIsNone(program.poll())
            if event := watch.next(1):
                kinds.append(event.kind)
            return kinds.count("released") == 3

        self.assertTrue(nodes.eventually(has_fired_twice))
        program.kill()
        periods = re.findall(r"report for (\S+)\n", program.stdout.read())
        self.assertIn(periods, ([first_day], [today()], sorted({first_day, today()})))  # They differ at midnight.
        self.assertEqual(client.get("report/done/" + periods[0]).status, "delayed")

    def test_apscheduler(self):
        text = replaced(recipe("python"), ("hour=3", "second='*'"))
        # APScheduler has a pool of threads, but starts only one instance of each job.
        self.assert_runs_once(sys.executable, "-uc", f"import lockd, time\nclient = lockd.Client(ttl=60)\n{text}time.sleep(3600)",
                              waiters=1)

    def test_robfig_cron(self):
        self.assert_runs_once(build_go(self.folder, GO % replaced(recipe("go"), ("0 3 * * *", "@every 1s"))))

    def run_java(self, scheduler):
        (self.folder / "Main.java").write_text(JAVA_MAIN % nested(replaced(recipe("java"), ("0 0 3", "* * *"))))
        self.assert_runs_once(*JAVA, "Main.java", scheduler)

    def test_quartz(self):
        self.run_java("quartz")

    def test_spring(self):
        self.run_java("spring")


unittest.main()
