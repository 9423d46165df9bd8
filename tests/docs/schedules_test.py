"""Checks that daylight saving neither skips nor repeats a shipped timer or a crontab line of the manual, in any time zone."""
import functools
import re
import unittest
from datetime import datetime, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo, available_timezones

ROOT = Path(__file__).resolve().parents[2]


@functools.cache
def zones_that_skip_or_repeat(hour, minute):
    days = [datetime(2030, 1, 1, hour, minute) + timedelta(day) for day in range(365)]
    readings = [(day, day.replace(fold=1)) for day in days]
    return [zone.key for zone in map(ZoneInfo, sorted(available_timezones()))
            if any(zone.utcoffset(first) != zone.utcoffset(second) for first, second in readings)]


class SchedulesTest(unittest.TestCase):
    def test_the_check_finds_unsafe_times(self):
        self.assertIn("Europe/Helsinki", zones_that_skip_or_repeat(3, 0))
        self.assertIn("America/Santiago", zones_that_skip_or_repeat(0, 0))

    def test_timers(self):
        timers = list((ROOT / "tools/package").rglob("*.timer"))
        self.assertTrue(timers)
        for timer in timers:
            with self.subTest(timer.name):
                time = re.search(r"(?m)^OnCalendar=\S+ (\d+):(\d+)( UTC)?$", timer.read_text())
                self.assertTrue(time, "OnCalendar must state the time of day")
                if not time[3]:
                    self.assertEqual(zones_that_skip_or_repeat(int(time[1]), int(time[2])), [])

    def test_crontab_lines(self):
        lines = [(page, line) for page in [ROOT / "README.md", *(ROOT / "docs").rglob("*.md")]
                 for line in re.finditer(r"(?m)(?:^|`)(\d+) ([\d,]+) [\d*]+ \* [\d*]", page.read_text())]
        self.assertTrue(lines)
        for page, line in lines:
            for hour in line[2].split(","):
                with self.subTest(f"{page.name}: {line[0]}"):
                    self.assertEqual(zones_that_skip_or_repeat(int(hour), int(line[1])), [])


if __name__ == "__main__":
    unittest.main()
