"""Follows the operators' pages, and runs each of their command blocks as it is written, with TLS and a policy. Needs root.

The main path comes first. There, the operator does only what the pages say, starts from the shipped samples, and every step
is counted. The remaining blocks follow on the same cluster. The test fails if a page has a block that it has not run, except
for those that need Docker, Kubernetes or a package build.
"""
import collections
import json
import re
import textwrap
import time
import unittest
import urllib.parse
import urllib.request
from pathlib import Path

from machines import Machine, enter_namespaces
from nodes import TIMEOUT, eventually

PAGES = Path(__file__).resolve().parents[2] / "docs/operations"
REFERENCE_PAGES = [PAGES.parent / f"reference/{name}.md" for name in ("containers", "older-upgrades", "operations")]
NEEDS_OTHER_TOOLS = re.compile(r"\b(docker|kubectl|cpack)\b|svc\.cluster\.local")
# Each command line and each edit of a file counts once for every machine that it concerns.
STEPS_MAX = {"set_up": 18, "set_policy": 2, "monitor": 3, "back_up_daily": 5, "renew": 5, "lose_a_node": 5, "restore": 11}
# These depend on the load of the machine that runs the test.
LOAD_ALERTS = "LockdSlowDisk|LockdDiskTooSlowToLead|LockdFailoverSlow|LockdManyElections"


def read_blocks(page):
    """Returns the language and text of each block. The text of a transcript is its commands."""
    blocks = []
    for _, language, text in re.findall(r"(?ms)^( *)```(\w*)\n(.*?)^\1```$", page.read_text()):
        text = textwrap.dedent(text)
        if language == "console":
            language, text = "sh", "".join(line[2:] for line in text.splitlines(True) if line.startswith("$ "))
        blocks.append((language, text))
    return blocks


def count_commands(script):
    count, repeats = 0, 1
    for line in script.replace("\\\n", " ").splitlines():
        if loop := re.fullmatch(r"for \w+ in (.*); do", line):
            repeats = len(loop[1].split())
        elif line == "done":
            repeats = 1
        else:
            count += repeats
    return count


def query(expression):
    """Returns the labels of the series that Prometheus has for an expression, or None while it starts."""
    time.sleep(0.5)  # callers poll
    url = "http://127.0.0.1:9090/api/v1/query?" + urllib.parse.urlencode({"query": expression})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=TIMEOUT) as response:
            return [series["metric"] for series in json.load(response)["data"]["result"]]
    except OSError:
        return None


class Operator(unittest.TestCase):
    def setUp(self):
        self.blocks = {page.stem: read_blocks(page) for page in [*PAGES.glob("*.md"), *REFERENCE_PAGES]
                       if page.stem != "several-clusters"}  # tests/e2e/move_prefix_test.py follows that page.
        self.not_run = {text for blocks in self.blocks.values() for language, text in blocks
                        if language == "sh" and not NEEDS_OTHER_TOOLS.search(text)}
        self.desk = Machine(self, "the workstation")
        self.nodes = {number: Machine(self, f"10.0.0.{number}") for number in (1, 2, 3, 4)}
        self.members = [self.nodes[number] for number in (1, 2, 3)]
        self.steps = 0

    def block(self, page, part):
        """Returns the shortest block of the page that contains `part`."""
        found = sorted((text for _, text in self.blocks[page] if part in text), key=len)
        self.assertTrue(found, f"{page}.md has no block with {part!r}")
        self.not_run.discard(found[0])
        return found[0]

    def type(self, script, machine=None):
        self.steps += count_commands(script)
        return (machine or self.desk).run(script)

    def paste(self, page, part, machine=None):
        return self.type(self.block(page, part), machine)

    def inline(self, page, command):
        """Returns a command that the page gives in its text."""
        self.assertIn(f"`{command}`", (PAGES / f"{page}.md").read_text())
        return command

    def save(self, machine, name, text):
        self.steps += 1
        machine.path(name).write_text(text)

    def edit(self, machine, name, lines, delete=None):
        """Puts each `NAME = VALUE` of `lines` in the place of the file's line for NAME, which may be commented out."""
        text = machine.path(name).read_text()
        for line in lines.splitlines():
            text, found = re.subn(rf"(?m)^#?{line.split('=')[0]}=.*", line, text)
            self.assertEqual(found, 1, f"{name} has no single place for {line}")
        self.save(machine, name, re.sub(rf"(?m)^{delete} =.*\n", "", text) if delete else text)

    def wait_for(self, script, machine=None):
        machine = machine or self.desk
        if not eventually(lambda: machine.attempt(script)[0] == 0 or time.sleep(0.2)):
            machine.run(script)

    def wait_for_voters(self, count):
        self.wait_for(f"lockctl health | grep '{count} of {count} voters'")

    def leader(self):
        status = json.loads(self.desk.run("lockctl status --json 2>/dev/null || true"))
        address = next(node["client_address"] for node in status if node.get("role") == "leader")
        return next(machine for machine in self.members if address.startswith(machine.name + ":"))

    def hold(self, name, who, ttl="15s"):
        """Starts a client that holds a lock until it loses it. Returns the lock."""
        self.desk.run(f"lockctl lock {name} --certificate tls/{who}.crt --key tls/{who}.key --ttl {ttl} --grace 0s -- sleep 600 &"
                      f"echo $! >{Path(name).name}.pid")
        self.wait_for(f"lockctl get {name} | grep -w held")
        return self.lock(name)

    def lock(self, name):
        return json.loads(self.desk.run(f"lockctl get {name} --json"))

    def take_token(self, name="hello"):
        return int(self.desk.run(f"lockctl lock {name} --try -- sh -c 'echo $LOCKD_TOKEN'"))

    def expect_no_alert(self):
        """Waits until Prometheus has evaluated all rules for three healthy nodes, and no alert is even pending."""
        alerts = f'ALERTS{{alertname!~"{LOAD_ALERTS}"}}'
        ready = ('count(sum_over_time(up{job="lockd"}[8s]) >= 4) == 3 and on () '
                 "prometheus_rule_group_last_evaluation_timestamp_seconds > time() - 8 and on () "
                 "sum(prometheus_rule_evaluation_failures_total) == 0")
        self.assertTrue(eventually(lambda: query(f"({ready}) unless on () {alerts}")), (query(alerts), query("up == 1")))

    def test_all_pages(self):
        steps = collections.Counter()
        for name in STEPS_MAX:
            self.steps = 0
            getattr(self, name)()
            steps[name] = self.steps
        print(f"the main path takes {steps.total()} steps: {dict(steps)}")
        self.assertLessEqual(steps, collections.Counter(STEPS_MAX))
        self.desk.run("systemctl stop prometheus")
        for step in (self.try_on_one_machine, self.change_policy, self.look_around, self.free_a_lock, self.back_up, self.revoke,
                     self.recover_from_lockout, self.upgrade, self.replace_a_node, self.replace_the_ca, self.salvage):
            step()
        self.assertFalse(self.not_run, "the test does not run these blocks")

    # ---- The main path

    def initial_settings(self, number):
        settings = self.block("deployment", "cluster-name = prod").replace("node-id = 1", f"node-id = {number}")
        return settings.replace("listen = 10.0.0.1", f"listen = 10.0.0.{number}")

    def set_up(self):
        for machine in (self.desk, *self.members):
            self.paste("deployment", "apt install ./lockd", machine)
        self.paste("deployment", "lockd certificates tls")
        self.paste("deployment", "authority.crl node.crt")
        for number, node in enumerate(self.members, 1):
            self.edit(node, "/etc/lockd/lockd.conf", self.initial_settings(number))
            self.paste("deployment", "systemctl enable", node)
        self.wait_for("for n in 1 2 3; do curl -sf http://10.0.0.$n:7422/health; done")
        self.assertIn("it works", self.paste("deployment", "lockctl lock hello"))

    def set_policy(self):
        self.save(self.desk, "policy.toml", self.block("security", "[[rule]]"))
        self.paste("security", "policy set")
        self.token = self.hold("kept", "admin", "10m")["token"]

    def monitor(self):
        self.paste("monitoring", "apt install prometheus")
        text = self.desk.path("/etc/prometheus/prometheus.yml").read_text()
        for key, entries in re.findall(r"(?m)^(\w+:\n)((?: .*\n)+)", self.block("monitoring", "rule_files")):
            self.assertIn(f"\n{key}", text)
            text = text.replace(f"\n{key}", f"\n{key}{entries}")
        # Shorter intervals save time. The rules keep their own.
        self.save(self.desk, "/etc/prometheus/prometheus.yml", re.sub(r"(?m)^( +\w+: +)1?5s\b", r"\g<1>2s", text))
        self.assertTrue(eventually(lambda: query("up") is not None))
        self.paste("monitoring", "reload prometheus")

    def back_up_daily(self):
        self.edit(self.desk, "/etc/lockd/backup.conf", self.block("backups", "LOCKD_ENDPOINTS="))
        self.paste("backups", "lockd-backup.timer")
        self.assertIn("restored, 1 of 1 locks", self.paste("backups", "lockd-restore-drill"))
        self.expect_no_alert()
        self.assertTrue(query("max(lockd_last_backup_timestamp_seconds) > time() - 600"))

    def renew(self):
        self.paste("certificates", "--renew node,admin")
        for node in self.members:
            self.wait_for("journalctl -u lockd | grep 'new connections use the certificate'", node)
            self.assertEqual(node.path("/etc/lockd/node.key").stat().st_mode & 0o077, 0)
        self.desk.run("cmp tls/backup.crt /etc/lockd/backup.crt; lockctl health --strict")

    def lose_a_node(self):
        node = self.nodes[3]
        self.wait_for("lockctl transfer-leadership 3")  # A busy machine can miss the time limit of one attempt.
        node.run("kill -KILL $(cat /var/log/units/lockd.pid); rm -r /var/lib/lockd/node/wal")
        for state in ("pending", "firing"):
            down = f'ALERTS{{alertname="LockdNodeDown", alertstate="{state}", instance="10.0.0.3:7422"}}'
            self.assertTrue(eventually(lambda: query(down)) or eventually(lambda: query(down)), query("ALERTS"))
        self.assertEqual(query('ALERTS{severity="critical", alertstate="firing"}'), [])
        self.assertIn("--node-id 4", self.paste("members", "--peer 10.0.0.3"))
        self.edit(node, "/etc/lockd/lockd.conf", self.block("members", "node-4"), delete="peers")
        self.type(self.inline("members", "systemctl restart lockd"), node)
        self.wait_for_voters(3)
        self.assertRegex(self.type(self.inline("members", "lockctl member list")), r"(?m)^4 .*voter")
        self.expect_no_alert()
        self.assertEqual(self.lock("kept")["token"], self.token, "a client lost its lock on the way")
        self.desk.run("systemctl start lockd-backup")  # as the timer does

    def restore(self):
        last = self.take_token()
        self.desk.run("kill -KILL $(cat kept.pid)")  # The backup still has the lock of this client.
        for node in self.members:
            self.paste("backups", "systemctl disable", node)
        report = self.paste("backups", "lockd restore")
        for node in self.members:
            self.paste("backups", "enable --now lockd\n", node)
        self.wait_for_voters(3)
        self.assertNotEqual(self.lock("kept")["status"], "free")
        self.type(re.search(r"lockctl unlock .*", report)[0])
        self.assertGreater(self.take_token("kept"), last)
        self.assertIn("billing-*", self.desk.run("lockctl policy get"))
        self.desk.run("systemctl start lockd-backup")
        self.expect_no_alert()

    # ---- The other blocks

    def try_on_one_machine(self):
        laptop = Machine(self, "a laptop")
        for machine in (laptop, self.nodes[4]):
            self.paste("deployment", "apt install ./lockd", machine)
        stop = "kill $(jobs -p); wait"
        laptop.run(self.block("operations", "for n in 1 2 3") +
                   f"until lockctl health --endpoints 127.0.0.1:7510; do sleep 0.1; done; {stop}")
        create, start, status = self.block("certificates", "--hosts localhost").splitlines()
        self.assertIn("leader", laptop.run(f"{create}\n{start} &\nuntil {status} | grep leader; do sleep 0.1; done; {stop}"))

    def change_policy(self):
        self.paste("certificates", "--clients billing-1")
        self.assertIn('who = ["billing-*"]', self.paste("security", "policy validate"))
        self.desk.run("printf '#!/bin/sh\\necho job ran\\n' >job; chmod +x job")
        self.assertIn("job ran", self.paste("security", "policy token"))
        self.desk.run("sed -i 's/^locks = 10_000/locks = 20_000/' policy.toml")
        self.assertIn("+ locks = 20000", self.desk.attempt(self.block("security", "policy diff"))[1])

    def look_around(self):
        billing = "LOCKD_CERTIFICATE=tls/billing-1.crt LOCKD_KEY=tls/billing-1.key "
        self.hold("billing/7", "billing-1")
        self.nodes[1].run("LOCKD_CERTIFICATE=admin.crt " + self.block("deployment", "--check-config"))
        self.assertIn("healthy", self.paste("monitoring", "lockctl health"))
        self.assertIn('"serving":true', self.paste("monitoring", "7422/health"))
        self.assertIn("billing/7", self.paste("web-ui", "Authorization: Bearer"))
        self.desk.run("lockctl once report --period today --keep 72h -- true")
        self.assertRegex(self.paste("monitoring", "lockctl jobs"), "report +done +today")
        self.assertIn("billing-1", self.desk.run(billing + self.block("quotas", "lockctl whoami")))
        self.assertIn("billing-1", self.paste("quotas", "lockctl usage"))
        self.assertIn("sessions_max", self.paste("sizing", "settings set"))
        self.paste("older-upgrades", "modern_principals=1")
        lock, search = self.block("security", "--trace-id").splitlines()
        self.desk.run(lock)
        self.wait_for(search, self.leader())

        self.desk.run("sed 's/^locks = .*/locks = 1/' policy.toml >strict.toml; lockctl policy set strict.toml")
        self.assertIn("billing-1 has reached its quota.locks", self.desk.attempt(billing + self.block("quotas", "-- true"))[1])
        self.desk.run("lockctl policy set policy.toml")
        self.paste("quotas", "session end --principal")
        self.wait_for("lockctl get billing/7 | grep -w free")

    def free_a_lock(self):
        self.hold("billing/42", "billing-1")
        session = self.hold("billing/43", "billing-1")["session_id"]
        self.assertIn("held", self.paste("troubleshooting", "lockctl explain"))
        self.desk.run(re.sub(r"\d{15,}", session, self.block("troubleshooting", "lockctl unlock")))
        self.wait_for("lockctl get billing/42 | grep -w free; lockctl get billing/43 | grep -w free")

    def back_up(self):
        self.token = self.hold("kept", "admin", "60s")["token"]
        self.paste("backups", "snapshot save backup")
        self.assertIn("verified", self.paste("backups", "snapshot verify"))

    def install(self, files, into):
        """Installs files of the workstation on all running nodes, and waits until they have reloaded them."""
        for node in self.members:
            self.desk.copy_to(node, *files)
            for file, name in zip(files, into):
                node.run(f"install -o lockd -m 0600 {Path(file).name} /etc/lockd/{name}")
            count = "journalctl -u lockd | grep -c reloaded || true"
            before = int(node.run(count))
            node.run("systemctl reload lockd")
            self.wait_for(f"[ $({count}) -gt {before} ]", node)

    def revoke(self):
        self.desk.run("cp tls/billing-1.crt stolen.crt; cp tls/billing-1.key stolen.key")
        with_stolen = "lockctl get billing/1 --certificate stolen.crt --key stolen.key"
        self.desk.run(with_stolen)
        self.paste("certificates", "--revoke billing-1")
        self.install(["tls/authority.crl"], ["authority.crl"])
        self.assertIn("revoked", self.desk.attempt(with_stolen)[1])
        self.desk.run("lockctl get billing/1 --certificate tls/billing-1.crt --key tls/billing-1.key")

    def recover_from_lockout(self):
        self.nodes[2].path("rescue.toml").write_text(self.desk.path("policy.toml").read_text() +
                                                     '[[rule]]\nwho = ["rescuer"]\nmay = ["policy"]\n')
        self.paste("security", "policy-override", self.nodes[2])
        self.wait_for("lockctl policy get | grep rescuer")
        self.nodes[2].run("sed -i /policy-override/d /etc/lockd/lockd.conf")

    def upgrade(self):
        for node in self.members:
            self.wait_for_voters(3)
            self.paste("upgrades", "apt install", node)
        self.wait_for_voters(3)
        self.wait_for(self.block("upgrades", "raise-feature-level"))

    def replace_a_node(self):
        """The main path has used the id 4, so the ids are one higher than on the page."""
        self.assertIn("--node-id 5", self.paste("members", "--peer 10.0.0.4"))
        self.desk.run(self.block("deployment", "authority.crl node.crt").replace("10.0.0.1 10.0.0.2 10.0.0.3", "10.0.0.4"))
        settings = self.initial_settings(1) + self.block("members", "10.0.0.4:7420").replace("id = 4", "id = 5")
        self.edit(self.nodes[4], "/etc/lockd/lockd.conf", settings, delete="peers")
        self.nodes[4].run("systemctl enable --now lockd")
        self.wait_for_voters(4)
        self.desk.run(self.block("members", "member remove 3").replace("3", "4"))
        self.nodes[3].run("systemctl disable --now lockd")
        self.members[2] = self.nodes[4]
        self.desk.run("export LOCKD_ENDPOINTS=10.0.0.1:7420,10.0.0.2:7420,10.0.0.4:7420")
        self.wait_for_voters(3)

    def replace_the_ca(self):
        self.desk.run(self.block("operations", "both.crt").replace("10.0.0.3", "10.0.0.3,10.0.0.4"))
        self.install(["both.crt", "both.crl"], ["authority.crt", "authority.crl"])
        self.desk.run("cp both.crt tls/authority.crt")
        self.install(["tls2/node.crt", "tls2/node.key"], ["node.crt", "node.key"])
        self.desk.run("cp tls2/admin.* tls/")
        self.install(["tls2/authority.crt", "tls2/authority.crl"], ["authority.crt", "authority.crl"])
        self.desk.run("cp tls2/* tls/")
        self.wait_for_voters(3)
        self.wait_for("lockctl lock hello -- true")
        self.assertEqual(self.lock("kept")["token"], self.token, "a client lost its lock on the way")
        self.assertIn("sleep 600", self.desk.run("cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' '"))

    def salvage(self):
        for node in self.members:
            self.paste("backups", "systemctl disable", node)
        self.paste("backups", "lockd salvage", self.nodes[1])
        self.nodes[1].copy_to(self.desk, "backup")
        restore = self.block("backups", "lockd restore").partition("\n")[2]
        self.desk.run("backup=backup\n" + restore.replace("4=10.0.0.3", "5=10.0.0.3").replace("10.0.0.3", "10.0.0.4"))
        for node in self.members:
            self.paste("backups", "enable --now lockd\n", node)
        self.wait_for_voters(3)
        self.assertGreater(self.take_token(), int(self.token))
        self.assertIn("rescuer", self.desk.run("lockctl policy get"))


if __name__ == "__main__":
    enter_namespaces()
    unittest.main()
