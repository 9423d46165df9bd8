"""Runs the cases in alerts_test.yml against the packaged alert rules. The argument is the path of promtool."""
import re
import subprocess
import sys
import unittest
from pathlib import Path

PROMTOOL = sys.argv.pop()
CASES = Path(__file__).with_suffix(".yml")
RULES = Path(__file__).parents[2] / "tools/package/prometheus-alerts.yml"


class AlertsTest(unittest.TestCase):
    def test_all_cases_pass(self) -> None:
        result = subprocess.run([PROMTOOL, "test", "rules", CASES], capture_output=True, text=True, check=False)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)

    def test_every_rule_has_a_firing_case_and_a_silent_case(self) -> None:
        rules = set(re.findall(r"- alert: (\w+)", RULES.read_text()))
        self.assertTrue(rules)
        cases = CASES.read_text()
        self.assertEqual(set(re.findall(r"alertname: (\w+)\s+exp_alerts:\n", cases)), rules)
        self.assertEqual(set(re.findall(r"alertname: (\w+), exp_alerts: \[\]", cases)), rules)


unittest.main()
