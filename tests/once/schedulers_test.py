"""Runs the guides' recipes for APScheduler, robfig/cron and Quartz. client/java/build.sh must have built its jar.

Each program has the recipe as printed, and a copy that fires every second.
"""
import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

import lockd
import nodes

ROOT = Path(__file__).resolve().parents[2]
GO = """package main
import ("context"; "fmt"; "log"; "time"; "github.com/robfig/cron/v3"; "lockd")
var ctx = context.Background()
var client, _ = lockd.New(lockd.Config{TTL: time.Minute})
func printed() error {\n%s}
func frequent() error {\n%s}
func main() {
    if printed() != nil || frequent() != nil { log.Fatal("invalid schedule") }
    time.Sleep(time.Hour)
}
"""
GO_MODULE = f"""module app
go 1.19
require lockd v0.0.0
require google.golang.org/protobuf v1.28.1
require github.com/robfig/cron/v3 v3.0.1
replace lockd => "{ROOT}/client/go"
replace google.golang.org/protobuf => /usr/share/gocode/src/google.golang.org/protobuf
replace github.com/robfig/cron/v3 => /usr/share/gocode/src/github.com/robfig/cron
"""
JAVA = """import java.time.Duration; import java.util.TimeZone; import lockd.*; import org.quartz.*;
public class Main {
  static %s
  static %s
  public static void main(String[] args) throws Exception {
    Scheduler scheduler = org.quartz.impl.StdSchedulerFactory.getDefaultScheduler();
    Report.schedule(scheduler);
    Frequent.schedule(scheduler);
    scheduler.start();
  }
}
"""


def recipe(language):
    return re.search(rf"(?s)## Scheduled jobs.*?```{language}\n(.*?)```", (ROOT / f"docs/{language}.md").read_text())[1]


class SchedulersTest(unittest.TestCase):
    def setUp(self):
        self.cluster = nodes.Cluster(self, 1, "--segment-bytes=1MiB")
        self.folder = self.cluster.folder

    def assert_runs_once(self, *command):
        client = self.enterContext(lockd.Client(self.cluster.endpoints, timeout=nodes.TIMEOUT))
        watch = client.watch("report")
        program = self.enterContext(subprocess.Popen(command, cwd=self.folder, stdout=subprocess.PIPE, text=True,
                                                     env=os.environ | {"LOCKD_ENDPOINTS": self.cluster.endpoints[0]}))
        self.addCleanup(program.kill)
        kinds = []

        def has_fired_twice():
            self.assertIsNone(program.poll())
            if event := watch.next(1):
                kinds.append(event.kind)
            return kinds.count("released") == 2

        self.assertTrue(nodes.eventually(has_fired_twice))
        program.kill()
        periods = re.findall(r"report for (\S+T00:00:00Z)\n", program.stdout.read())  # two at midnight
        self.assertEqual(periods, sorted(set(periods)))
        self.assertEqual(client.get("report/done/" + periods[0]).status, "delayed")

    def test_apscheduler(self):
        text = recipe("python")
        self.assert_runs_once(sys.executable, "-uc", "import lockd, time\nclient = lockd.Client(ttl=60)\n" + text
                              + text.replace("hour=3", "second='*'") + "time.sleep(3600)")

    def test_robfig_cron(self):
        text = recipe("go")
        (self.folder / "go.mod").write_text(GO_MODULE)
        (self.folder / "main.go").write_text(GO % (text, text.replace("0 3 * * *", "@every 1s")))
        offline = {"GOPROXY": "off", "GOWORK": "off", "GOFLAGS": "-buildvcs=false", "GOPATH": f"{ROOT}/build/go/path"}
        cache = {} if os.environ.get("HOME") else {"GOCACHE": f"{ROOT}/build/go/cache"}
        subprocess.run(["go", "build", "."], cwd=self.folder, env=cache | os.environ | offline, check=True)
        self.assert_runs_once("./app")

    def test_quartz(self):
        text = recipe("java")
        (self.folder / "Main.java").write_text(JAVA % (text, text.replace("0 0 3", "* * *").replace("Report", "Frequent")))
        jars = [f"/usr/share/java/{name}.jar" for name in ("protobuf", "quartz2", "slf4j-api", "slf4j-nop")]
        self.assert_runs_once("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
                              ":".join([f"{ROOT}/build/java/lockd-client.jar", *jars]), "Main.java")


unittest.main()
