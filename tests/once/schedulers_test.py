"""Runs the guides' recipes for APScheduler, robfig/cron, Quartz and Spring in real time, against a node.

Each recipe is changed to fire every second, or to have missed firings. year_test.py checks the schedules, and
tests/client/javascript runs node-cron.
"""
import os
import re
import subprocess
import sys
import unittest
from datetime import datetime, timedelta, timezone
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
# The first firing is five days overdue, as after a suspend.
GO_OVERDUE = """
type overdue struct{ calls int }
var fired = make(chan bool)
func (o *overdue) Parse(string) (cron.Schedule, error) { return o, nil }
func (o *overdue) Next(now time.Time) time.Time {
    if o.calls++; o.calls == 1 { return now.AddDate(0, 0, -5) }
    close(fired)
    return now.AddDate(0, 0, 1)
}
"""
QUARTZ_OVERDUE = """Trigger trigger = scheduler.getTrigger(
          scheduler.getTriggerKeys(org.quartz.impl.matchers.GroupMatcher.anyTriggerGroup()).iterator().next());
      Date start = Date.from(Instant.now().minus(Duration.ofDays(5)));
      scheduler.rescheduleJob(trigger.getKey(), trigger.getTriggerBuilder().startAt(start).build());
      scheduler.start();
      while (scheduler.getTrigger(trigger.getKey()).getNextFireTime().before(new Date())) Thread.sleep(10);
      Thread.sleep(500); // The last firing is on its way to a worker.
      scheduler.shutdown(true);"""
APSCHEDULER_OVERDUE = """import threading
from apscheduler.events import EVENT_JOB_ERROR, EVENT_JOB_EXECUTED, EVENT_JOB_MISSED
ended = threading.Event()
scheduler.add_listener(lambda _: ended.set(), EVENT_JOB_ERROR | EVENT_JOB_EXECUTED | EVENT_JOB_MISSED)
scheduler.get_jobs()[0].modify(next_run_time=datetime.fromisoformat("%s"))
scheduler.start()
ended.wait()"""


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
        text = replaced(recipe("python"), ("hour=5", "second='*'"))
        # APScheduler has a pool of threads, but starts only one instance of each job.
        self.assert_runs_once(sys.executable, "-uc", f"import lockd, time\nclient = lockd.Client(ttl=60)\n{text}time.sleep(3600)",
                              waiters=1)

    def test_robfig_cron(self):
        self.assert_runs_once(build_go(self.folder, GO % replaced(recipe("go"), ("0 5 * * *", "@every 1s"))))

    def run_java(self, scheduler):
        (self.folder / "Main.java").write_text(JAVA_MAIN % nested(replaced(recipe("java"), ("0 0 5", "* * *"))))
        self.assert_runs_once(*JAVA, "Main.java", scheduler)

    def test_quartz(self):
        self.run_java("quartz")

    def test_spring(self):
        self.run_java("spring")

    def overdue_periods(self, warning: str, *command: object) -> list[str]:
        """Returns the periods that the program has run. It must warn of a firing that it skips."""
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=2 * nodes.TIMEOUT,
                              env=os.environ | {"LOCKD_ENDPOINTS": self.cluster.endpoints[0]})
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(warning, done.stderr, done.stdout)
        return re.findall(r"report for (\S+)\n", done.stdout)

    def test_apscheduler_skips_a_firing_that_would_get_the_next_key(self) -> None:
        firing = datetime.now(timezone.utc).replace(minute=0, second=0, microsecond=0) - timedelta(hours=19)  # 05:00 to midnight
        text = replaced(recipe("python"), ("Europe/London", "UTC"), ("hour=5", f"hour={firing.hour}"),
                        ("scheduler.start()", APSCHEDULER_OVERDUE % firing))
        self.assertEqual(self.overdue_periods("missed", sys.executable, "-c", f"import lockd\nclient = lockd.Client()\n{text}"), [])

    def test_robfig_cron_skips_a_firing_whose_marker_may_have_expired(self) -> None:
        text = replaced(recipe("go"), ("cron.New(", "cron.New(cron.WithParser(&overdue{}), "),
                        ("scheduler.Start()", "scheduler.Start(); <-fired; <-scheduler.Stop().Done()"))
        program = build_go(self.folder, replaced(GO, ("time.Sleep(time.Hour)", "")) % text + GO_OVERDUE)
        self.assertEqual(self.overdue_periods("too late", program), [])

    def test_quartz_makes_up_only_for_the_last_firing(self) -> None:
        last = datetime.now(timezone.utc) - timedelta(hours=12)
        text = replaced(recipe("java"), ("Europe/London", "UTC"), ("0 0 5", f"0 0 {last.hour}"))
        (self.folder / "Main.java").write_text(replaced(JAVA_MAIN, ("scheduler.start();", QUARTZ_OVERDUE)) % nested(text))
        self.assertEqual(self.overdue_periods("too late", *JAVA, "Main.java", "quartz"), [str(last.date())])


unittest.main()
