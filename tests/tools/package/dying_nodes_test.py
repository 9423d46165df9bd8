"""Runs a real Prometheus with the packaged rules while the nodes of one of two clusters die.

The argument is the path of prometheus. Only the waiting times of the rules are shortened.
"""
import http.client
import json
import re
import subprocess
import sys
import tempfile
import unittest
import urllib.parse
from pathlib import Path

from nodes import TIMEOUT, Cluster, eventually, free_address

PROMETHEUS = Path(sys.argv.pop()).resolve()
RULES = Path(__file__).parents[3] / "tools/package/prometheus-alerts.yml"


class Prometheus:
    def __init__(self, test, jobs):
        self._folder = Path(test.enterContext(tempfile.TemporaryDirectory()))
        self._address = free_address(test)
        (self._folder / "rules.yml").write_text(re.sub(r"for: \w+", "for: 1s", RULES.read_text()))
        for job, targets in jobs.items():
            self.set_targets(job, targets)
        # JSON is valid YAML.
        (self._folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
            "scrape_configs": [{"job_name": job, "file_sd_configs": [{"files": [f"{job}.json"], "refresh_interval": "1s"}]}
                               for job in jobs]}))
        with open(self._folder / "log", "wb") as log:
            process = subprocess.Popen([PROMETHEUS, "--config.file=prometheus.yml", "--storage.tsdb.path=data",
                                        f"--web.listen-address={self._address}"], cwd=self._folder, stderr=log)
        test.addCleanup(process.wait)
        test.addCleanup(process.kill)

    def set_targets(self, job, targets):
        (self._folder / "new").write_text(json.dumps([{"targets": targets}]))
        (self._folder / "new").rename(self._folder / f"{job}.json")

    def query(self, expression):
        """Returns the labels of the resulting series, or None while Prometheus starts."""
        connection = http.client.HTTPConnection(self._address, timeout=TIMEOUT)
        try:
            connection.request("GET", "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
            response = connection.getresponse()
            return [series["metric"] for series in json.load(response)["data"]["result"]] if response.status == 200 else None
        except ConnectionError:
            return None
        finally:
            connection.close()

    def firing(self, alert):
        return sorted(labels.get("job", "") for labels in self.query(f'ALERTS{{alertname="{alert}",alertstate="firing"}}'))

    def log(self):
        return (self._folder / "log").read_text()


class DyingNodesTest(unittest.TestCase):
    def test_the_critical_alert_fires_until_the_cluster_is_back(self):
        dying, other = Cluster(self, 3, "--segment-bytes=1MiB"), Cluster(self, 1, "--segment-bytes=1MiB")
        prometheus = Prometheus(self, {"lockd": dying.sites, "lockd-other": other.sites})

        def wait_for(is_so):
            self.assertTrue(eventually(is_so), (prometheus.query("ALERTS"), prometheus.log()))

        def expect_alert_while(condition):
            """Waits until the alert has fired in every evaluation of 3 seconds in which the condition held."""
            wait_for(lambda: prometheus.query(
                f"({condition}) and on () ({condition.replace('}', '} offset 3s')}) and on () "
                'count_over_time(ALERTS{alertname="LockdNoLeader",alertstate="firing",job="lockd"}[3s]) >= 3'))
            wait_for(lambda: prometheus.firing("LockdNoLeader") == ["lockd"])

        wait_for(lambda: len(prometheus.query("up == 1") or []) == 4 and prometheus.firing("LockdNoLeader") == [])

        dying.nodes[0].kill()
        wait_for(lambda: prometheus.firing("LockdNodeDown") == ["lockd"] and prometheus.firing("LockdFollowerGone") == ["lockd"]
                 and prometheus.firing("LockdNoLeader") == [])

        dying.nodes[1].kill()
        wait_for(lambda: prometheus.firing("LockdNoLeader") == ["lockd"] and prometheus.firing("LockdNodeUnusable") == ["lockd"])

        dying.nodes[2].kill()
        expect_alert_while('sum(up{job="lockd"}) == 0')

        prometheus.set_targets("lockd", [])
        expect_alert_while('absent(up{job="lockd"})')

        for node in range(3):
            dying.nodes[node].wait()
            dying.start(node)
        prometheus.set_targets("lockd", dying.sites)
        wait_for(lambda: prometheus.firing("LockdNoLeader") == [])


unittest.main()
