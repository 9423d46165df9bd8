"""Runs each scheduler's recipe through a simulated year, in several time zones, with early and late firings.

The schedulers' own code computes the firings, except for cron. The recipes run with a simulated clock and a client that only
records its calls. Every scheduled time must get calls, and all of them must have the key of that time. Then the job runs once
for each, whichever hosts and schedulers share it. results_test.py checks what a call does with its key.
"""
import bisect
import collections
import configparser
import itertools
import json
import os
import re
import shlex
import subprocess
import tempfile
import types
import unittest
from datetime import datetime, timedelta, timezone
from pathlib import Path
from unittest import mock
from zoneinfo import ZoneInfo

from lockd.once import Period
from recipes import JAVA, JAVA_IMPORTS, ROOT, build_go, nested, recipe, replaced

HOUR = 3_600_000
START, END = (int(datetime(year, 1, 1, 16, 10, tzinfo=timezone.utc).timestamp()) * 1000 for year in (2030, 2031))
# Daylight saving moves London's midnight across midnight UTC, and removes Santiago's.
ZONES = ("UTC", "Europe/London", "America/New_York", "America/Santiago", "Asia/Kolkata", "Australia/Sydney")
LATE = [0, 3, 1500, 25 * 60_000]
EARLY_AND_LATE = [-400, -2, *LATE]
KEYS = {"month": "%Y-%m", "day": "%Y-%m-%d", "hour": "%Y-%m-%dT%H"}
Variant = collections.namedtuple("Variant", "zone minute hours day unit")
VARIANTS = [Variant(zone, *schedule) for zone in ZONES for schedule in (
    ("0", "3", "*", "day"), ("0", "0", "*", "day"), ("30", "1", "*", "day"), ("30", "23", "*", "day"),
    ("0", "13,21", "*", "hour"), ("0", "0", "1", "month"))]
MANUAL = (ROOT / "docs/scheduled-jobs.md").read_text()

GO = """package main
import ("context"; "fmt"; "log"; "time"; real "github.com/robfig/cron/v3"; "lockd")
var ctx = context.Background()
var variant int
var clock time.Time
type recorder struct{}
var client recorder
func (recorder) Once(_ context.Context, _ string, period lockd.Period, _ lockd.Job) (bool, error) {
    fmt.Println(variant, clock.UnixMilli(), period.Key, period.Keep.Milliseconds())
    return true, nil
}
// robfig/cron has no replaceable clock. schedulers_test.py checks that its own loop sets Prev as this one does.
type simulated struct { *real.Cron; prev time.Time }
func simulate(option real.Option) *simulated { return &simulated{Cron: real.New(option)} }
func (s *simulated) Entry(real.EntryID) real.Entry { return real.Entry{Prev: s.prev} }
func (s *simulated) Start() {
    entry := s.Entries()[0]
    for s.prev = entry.Schedule.Next(time.UnixMilli(%d).In(s.Location())); s.prev.UnixMilli() < %d; s.prev = entry.Schedule.Next(s.prev) {
        for _, offset := range []time.Duration{%s} {
            clock = s.prev.Add(offset * time.Millisecond)
            entry.Job.Run()
        }
    }
}
func main() {
    for index, schedule := range []func() error{%s} {
        variant = index
        if err := schedule(); err != nil { log.Fatal(err) }
    }
}
"""
JAVA_MAIN = JAVA_IMPORTS + """import java.lang.reflect.*;
public class Main {
  static final long START = %dL, END = %dL, OFFSETS[] = {%s};
  static final StringBuilder CALLS = new StringBuilder();
  static String variant;
  static long clock;

  record Once(String key, Duration keep) {
    static Once period(String key, Duration keep) { return new Once(key, keep); }
  }
  static class LockdClient {
    static LockdClient builder() { return new LockdClient(); }
    LockdClient build() { return this; }
    void once(LockRequest request, Once once, lockd.Once.Job job) {
      CALLS.append(variant).append(' ').append(clock).append(' ').append(once.key).append(' ').append(once.keep.toMillis()).append('\\n');
    }
  }
  record Thread(Runnable work) {
    void start() { work.run(); }
  }

  static <T> T proxy(Class<T> type, InvocationHandler handler) {
    return type.cast(Proxy.newProxyInstance(Main.class.getClassLoader(), new Class<?>[] {type}, handler));
  }

  static void quartz(org.quartz.Job job, Object... scheduled) throws Exception {
    var trigger = (org.quartz.spi.OperableTrigger) scheduled[1];
    trigger.setStartTime(new Date(START));
    for (Date next = trigger.getFireTimeAfter(new Date(START)); next.getTime() < END; next = trigger.getFireTimeAfter(next)) {
      Date time = next;
      for (long offset : OFFSETS) {
        clock = time.getTime() + offset;
        job.execute(proxy(JobExecutionContext.class,
            (self, method, none) -> method.getName().equals("getScheduledFireTime") ? time : new Date(clock)));
      }
    }
  }

  static void spring(Object bean) throws Exception {
    Method fire = bean.getClass().getMethod("fire");
    Scheduled when = fire.getAnnotation(Scheduled.class);
    var times = new org.springframework.scheduling.support.CronSequenceGenerator(when.cron(), TimeZone.getTimeZone(when.zone()));
    for (Date next = times.next(new Date(START)); next.getTime() < END; next = times.next(next)) {
      for (long offset : OFFSETS) {
        clock = next.getTime() + offset;
        fire.invoke(bean);
      }
    }
  }

  public static void main(String[] args) throws Exception {
    %s
    System.out.print(CALLS);
  }
  %s
}
"""
JAVA_CALL = """variant = "%d";
    if (args[0].equals("spring")) spring(new V.SpringReport());
    else V.QuartzReport.schedule(proxy(Scheduler.class, (self, method, given) -> { quartz(new V.QuartzReport(), given); return null; }));
"""
# node-cron's own loop runs on these timers. Each of them is early or late by the next offset.
NODE = """import cron from "node-cron";
const [START, END, OFFSETS] = %s;
let variant, clock, timer, count = 0;
globalThis.Date = class extends Date {
  constructor(...given) { super(...(given.length ? given : [clock])); }
  static now() { return clock; }
};
globalThis.setTimeout = (work, delay) => (timer = {work, at: clock + Math.max(1, delay + OFFSETS[count++ %% OFFSETS.length])});
globalThis.clearTimeout = () => {};
const calls = [], client = {once: (name, job, {period, keepMs}) => calls.push(`${variant} ${clock} ${period} ${keepMs}`)};
for (const [index, schedule] of [%s].entries()) {
  [variant, clock] = [index, START];
  for (schedule(); timer.at < END + Math.max(...OFFSETS); await new Promise(setImmediate)) {
    clock = timer.at;
    timer.work();
  }
}
console.log(calls.join("\\n"));
"""


def to_ms(time):
    return round(time.timestamp() * 1000)


def slots(variant):
    """Yields each scheduled local time of the year, with the instants at which the clock shows it: none, one or two."""
    for days, hour in itertools.product(range(-1, 368), variant.hours.split(",")):
        local = datetime(2030, 1, 1, int(hour), int(variant.minute), tzinfo=ZoneInfo(variant.zone)) + timedelta(days)
        first, second = to_ms(local), to_ms(local.replace(fold=1))
        if variant.day in ("*", str(local.day)) and START <= first < END:
            yield local, sorted({first, second}) if first <= second else []


def output_of(*command, **options):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, **options).stdout


def read_calls(output):
    return [(int(index), int(clock), key, int(keep)) for index, clock, key, keep in map(str.split, output.splitlines())]


def shell_calls(index, command, firings):
    """Returns the calls of a shell line. One `date` process reads all the simulated clocks."""
    stubs = 'date() { echo "$@"; }; lockctl() { printf "%s\\n" "$@"; }; '
    words = output_of("sh", "-c", stubs + command).splitlines()
    clocks = [firing + offset for firing in firings for offset in LATE]
    keys = output_of("date", "-f", "-", words[words.index("--period") + 1], env=os.environ | {"TZ": VARIANTS[index].zone},
                     input="".join(f"@{clock / 1000:.3f}\n" for clock in clocks)).split()
    keep = int(words[words.index("--keep") + 1].removesuffix("h")) * HOUR
    return [(index, clock, key, keep) for clock, key in zip(clocks, keys, strict=True)]


class YearTest(unittest.TestCase):
    """cron, systemd and APScheduler compare the time with the clock that gives the key, so they cannot fire early."""

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, calls, may_skip=lambda variant: 0):
        for index, variant in enumerate(VARIANTS):
            with self.subTest(variant):
                times = list(slots(variant))
                starts = [to_ms(local) - 2 * HOUR for local, _ in times]
                keys = [local.strftime(KEYS[variant.unit]) for local, _ in times]
                self.assertEqual(len(set(keys)), {"month": 12, "day": 365, "hour": 730}[variant.unit])
                called = set()
                for _, clock, key, keep in (call for call in calls if call[0] == index):
                    slot = bisect.bisect(starts, clock) - 1
                    self.assertEqual(key, keys[slot], f"at {clock}")
                    self.assertLess(clock - starts[slot], keep, "the marker of an earlier host may have expired")
                    called.add(slot)
                skipped = [str(local) for slot, (local, shown) in enumerate(times) if shown and slot not in called]
                self.assertLessEqual(len(skipped), may_skip(variant), skipped)

    def test_cron(self):
        """Some crons fire twice in a repeated hour. Debian's makes up for a removed hour at its end."""
        [line] = re.findall(r"(?m)^0 5 \* \* \* (lockctl .*)", MANUAL)
        flags = dict(zip(("day", "hour", "month"), re.findall(r"`(--period .*?)` \|", MANUAL), strict=True))
        calls = []
        for index, variant in enumerate(VARIANTS):
            command = replaced(line, (flags["day"], flags[variant.unit]))
            self.assertNotRegex(command, r"(?<!\\)%", "cron ends the command there")
            firings = [each for local, shown in slots(variant) for each in shown or [to_ms(local.replace(minute=0))]]
            calls += shell_calls(index, command.replace("\\%", "%"), firings)
        self.check(calls)

    def test_every_hour_in_local_time(self):
        self.assertIn("| `0 * * * *` | `--every 1h` |", MANUAL)
        for zone in ZONES:
            firings = [time for time in range(START - START % HOUR, END, HOUR // 2)
                       if datetime.fromtimestamp(time / 1000, ZoneInfo(zone)).minute == 0]
            keys = collections.defaultdict(set)
            with mock.patch("time.time_ns", lambda: (firing + offset) * 10**6):
                for firing, offset in itertools.product(firings, (-400, 1500)):
                    keys[firing].add(Period("job", 3600, None, None, None).key)
            self.assertEqual([firing for firing in firings if len(keys[firing]) != 1], [], zone)
            self.assertEqual(len(set().union(*keys.values())), len(firings), zone)

    def test_systemd(self):
        units = configparser.ConfigParser(interpolation=None)
        for kind in ("service", "timer"):
            units.read_string((ROOT / f"tools/package/examples/lockctl-lock.{kind}").read_text().replace("\\\n", " "))
        line = replaced(shlex.split(units["Service"]["ExecStart"])[2], ("exec ", ""), ("$$", "$"), ("%%", "%"))
        calls = []
        for index, variant in enumerate(VARIANTS):
            calendar = replaced(units["Timer"]["OnCalendar"], ("* 05:00", f"{variant.day} {variant.hours}:{variant.minute}"))
            shown = output_of("systemd-analyze", "calendar", f"--iterations={len(list(slots(variant)))}",
                              f"--base-time=@{START // 1000}", calendar, env=os.environ | {"TZ": variant.zone})
            firings = [to_ms(datetime.fromisoformat(time + "Z")) for time in re.findall(r": \w{3} (.{19}) UTC", shown)]
            calls += shell_calls(index, replaced(line, ("%F", KEYS[variant.unit])), [each for each in firings if each < END])
        self.check(calls)

    def test_apscheduler(self):
        calls = []
        for index, variant in enumerate(VARIANTS):
            client = types.SimpleNamespace(
                once=lambda name, job, period, keep: calls.append((index, clock, period, keep.total_seconds() * 1000)))
            program = {"client": client}
            exec(replaced(recipe("python"), ("Europe/London", variant.zone), (KEYS["day"], KEYS[variant.unit]),
                          ("hour=5", f"day='{variant.day}', hour='{variant.hours}', minute={variant.minute}"),
                          ("scheduler.start()", "")), program)
            program["datetime"] = types.SimpleNamespace(now=lambda zone: datetime.fromtimestamp(clock / 1000, zone))
            [job] = program["scheduler"].get_jobs()
            self.assertGreater(job.misfire_grace_time * 1000, max(LATE))
            firing = job.trigger.get_next_fire_time(None, datetime.fromtimestamp(START / 1000, timezone.utc))
            while to_ms(firing) < END:
                for clock in (to_ms(firing) + offset for offset in LATE):
                    job.func()
                firing = job.trigger.get_next_fire_time(firing, firing + timedelta(seconds=1))
        # The guide warns of this fault of the scheduler.
        self.check(calls, may_skip=lambda variant: int(variant.hours == "0" and variant.zone not in ("UTC", "Asia/Kolkata")))

    def test_robfig_cron(self):
        layouts = {"month": "2006-01", "day": "2006-01-02", "hour": "2006-01-02T15"}
        functions = "".join("func() error {\n%s}, " % replaced(
            recipe("go"), ("Europe/London", variant.zone), (layouts["day"], layouts[variant.unit]),
            ("0 5 *", f"{variant.minute} {variant.hours} {variant.day}"), ("cron.New", "simulate"), ("cron.", "real."),
            ("time.Since", "clock.Sub"))
            for variant in VARIANTS)
        self.check(read_calls(output_of(build_go(self.folder, GO % (START, END, str(EARLY_AND_LATE)[1:-1], functions)))))

    def run_java(self, scheduler):
        patterns = {"month": "uuuu-MM", "day": "uuuu-MM-dd", "hour": "uuuu-MM-dd'T'HH"}
        classes = "".join(f"static class V{index} {{ %s }}\n" % nested(replaced(
            recipe("java"), ("Europe/London", variant.zone), (patterns["day"], patterns[variant.unit]),
            ("0 0 5 *", f"0 {variant.minute} {variant.hours} {variant.day}"), ("Instant.now()", "Instant.ofEpochMilli(clock)")))
            for index, variant in enumerate(VARIANTS))
        calls = "".join(JAVA_CALL.replace("V.", f"V{index}.") % index for index in range(len(VARIANTS)))
        (self.folder / "Main.java").write_text(JAVA_MAIN % (START, END, str(EARLY_AND_LATE)[1:-1], calls, classes))
        self.check(read_calls(output_of(*JAVA, self.folder / "Main.java", scheduler)))

    def test_quartz(self):
        self.run_java("quartz")

    def test_spring(self):
        self.run_java("spring")

    def test_node_cron(self):
        lengths = {"month": 7, "day": 10, "hour": 13}
        functions = "".join("() => {%s}, " % replaced(
            recipe("javascript", "js"), ('import cron from "node-cron";', ""), ("Europe/London", variant.zone),
            ("0, 10", f"0, {lengths[variant.unit]}"), ("0 5 *", f"{variant.minute} {variant.hours} {variant.day}"))
            for variant in VARIANTS)
        self.check(read_calls(output_of("node", "--input-type=module", cwd=ROOT / "build/js",
                                        input=NODE % (json.dumps([START, END, EARLY_AND_LATE]), functions))))

    def test_node_cron_makes_up_only_for_the_last_firing(self) -> None:
        """Each timer ends more than five days late, and past midnight."""
        text = replaced(recipe("javascript", "js"), ('import cron from "node-cron";', ""), ("Europe/London", "UTC"))
        program = NODE % (json.dumps([START, START + 500 * HOUR, [142 * HOUR]]), f"() => {{console.warn = () => {{}}; {text}}}")
        calls = read_calls(output_of("node", "--input-type=module", cwd=ROOT / "build/js", input=program))
        self.assertTrue(calls)
        for _, clock, key, _ in calls:
            self.assertEqual(key, str(datetime.fromtimestamp((clock - 5 * HOUR) / 1000, timezone.utc).date()))


unittest.main()
