"""Runs the cases in alerts_test.yml against the packaged alert rules. The argument is the path of promtool."""
import re
import subprocess
import sys
import unittest
from pathlib import Path

PROMTOOL = sys.argv.pop()
CASES = Path(__file__).with_suffix(".yml")
ROOT = Path(__file__).parents[3]
RULES = ROOT / "tools/package/prometheus-alerts.yml"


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

    def test_the_manual_lists_every_problem_with_its_alert_and_http_status(self) -> None:
        effects = dict(re.findall(r'\{"(\w+)", ProblemEffect::k(\w+)\}', (ROOT / "server/node/health/problems.h").read_text()))
        self.assertTrue(effects)
        rules = RULES.read_text()
        for codes in re.findall(r'code=~?"([\w|]+)"', rules):
            self.assertLessEqual(set(codes.split("|")), set(effects))
        manual = (ROOT / "docs/operations/monitoring.md").read_text()
        rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in manual.splitlines() if "| `Lockd" in line]
        listed = {}
        for _, codes, http_status, _ in rows:
            listed.update(dict.fromkeys(re.findall(r"`(\w+)`", codes), http_status))
        self.assertEqual(listed, {code: "503" if effect == "Unusable" else "200" for code, effect in effects.items()})
        self.assertEqual({alert for row in rows for alert in re.findall(r"Lockd\w+", row[3])},
                         set(re.findall(r"- alert: (\w+)", rules)))

    def test_every_alert_links_to_a_remedy_of_its_row_in_the_manual(self) -> None:
        manual = (ROOT / "docs/operations/monitoring.md").read_text()
        for rule in RULES.read_text().split("- alert: ")[1:]:
            alert = rule.split()[0]
            links = re.findall(r"runbook_url: file:///usr/share/doc/lockd/docs/operations/(\S+)", rule)
            self.assertEqual(len(links), 1, alert)
            self.assertIn(links[0], re.findall(rf"(?m)^\| \[.*\]\((\S+)\) .*`{alert}`", manual), alert)


unittest.main()
