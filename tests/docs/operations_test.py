"""Follows the operators' pages, and runs each of their command blocks as it is written, with TLS and a policy. Needs root.

The test itself does what the pages describe in prose, such as copying a file to a node. It fails if a page has a block that
it has not run, except for those that need Docker, Kubernetes or a package build.
"""
import json
import re
import textwrap
import time
import unittest
from pathlib import Path

from machines import Machine, enter_namespaces
from nodes import eventually

PAGES = Path(__file__).resolve().parents[2] / "docs/operations"
NEEDS_OTHER_TOOLS = re.compile(r"\b(docker|kubectl|cpack)\b|svc\.cluster\.local")
NODE_SETTINGS = """
http-listen = 10.0.0.{}:7422
client-certificates = optional
audit = /var/log/lockd/audit.jsonl
segment-bytes = 1MiB
"""
BACKUP_RULE = '[[rule]]\nwho = ["backup"]\nmay = ["snapshot"]\n'


def read_blocks(page):
    """Returns the language and text of each block. The text of a transcript is its commands."""
    blocks = []
    for _, language, text in re.findall(r"(?ms)^( *)```(\w*)\n(.*?)^\1```$", page.read_text()):
        text = textwrap.dedent(text)
        if language == "console":
            language, text = "sh", "".join(line[2:] for line in text.splitlines(True) if line.startswith("$ "))
        blocks.append((language, text))
    return blocks


class Operator(unittest.TestCase):
    def setUp(self):
        self.blocks = {page.stem: read_blocks(page) for page in PAGES.glob("*.md")
                       if page.stem != "several-clusters"}  # tests/e2e/move_prefix_test.py follows that page.
        self.not_run = {text for blocks in self.blocks.values() for language, text in blocks
                        if language == "sh" and not NEEDS_OTHER_TOOLS.search(text)}
        self.desk = Machine(self, "the workstation")
        self.nodes = {number: Machine(self, f"10.0.0.{number}") for number in (1, 2, 3, 4)}

    def block(self, page, part):
        """Returns the shortest block of the page that contains `part`."""
        found = sorted((text for _, text in self.blocks[page] if part in text), key=len)
        self.assertTrue(found, f"{page}.md has no block with {part!r}")
        self.not_run.discard(found[0])
        return found[0]

    def paste(self, page, part, machine=None):
        return (machine or self.desk).run(self.block(page, part))

    def wait_for(self, script, machine=None):
        machine = machine or self.desk
        if not eventually(lambda: machine.attempt(script)[0] == 0 or time.sleep(0.2)):
            machine.run(script)

    def wait_for_voters(self, count):
        self.wait_for(f"lockctl health | grep '{count} of {count} voters'")

    def leader(self):
        status = json.loads(self.desk.run("lockctl status --json 2>/dev/null || true"))
        return self.nodes[next(int(node["node_id"]) for node in status if node.get("role") == "leader")]

    def hold(self, name, who, ttl="15s"):
        """Starts a client that holds a lock until it loses it. Returns the lock."""
        self.desk.run(f"lockctl lock {name} --certificate tls/{who}.crt --key tls/{who}.key --ttl {ttl} --grace 0s -- sleep 600 &")
        self.wait_for(f"lockctl get {name} | grep -w held")
        return self.lock(name)

    def lock(self, name):
        return json.loads(self.desk.run(f"lockctl get {name} --json"))

    def test_all_pages(self):
        for step in (self.try_on_one_machine, self.set_up, self.set_policy, self.look_around, self.free_a_lock, self.back_up,
                     self.renew_and_revoke, self.recover_from_lockout, self.upgrade, self.replace_a_node, self.replace_the_ca,
                     self.lose_the_majority):
            step()
        self.assertFalse(self.not_run, "the test does not run these blocks")

    def try_on_one_machine(self):
        laptop = Machine(self, "a laptop")
        for machine in (laptop, self.desk, *self.nodes.values()):
            self.paste("deployment", "apt install ./lockd", machine)
        stop = "kill $(jobs -p); wait"
        laptop.run(self.block("deployment", "for n in 1 2 3") +
                   f"until lockctl health --endpoints 127.0.0.1:7510; do sleep 0.1; done; {stop}")
        create, start, status = self.block("certificates", "--hosts localhost").splitlines()
        self.assertIn("leader", laptop.run(f"{create}\n{start} &\nuntil {status} | grep leader; do sleep 0.1; done; {stop}"))

    def configure(self, number, settings):
        node = self.nodes[number]
        self.desk.copy_to(node, "tls/authority.crt", "tls/authority.crl", "tls/node.crt", "tls/node.key")
        self.paste("deployment", "install -m 0644", node)
        node.path("/etc/lockd/lockd.conf").write_text(settings + NODE_SETTINGS.format(number))

    def initial_settings(self, number):
        settings = self.block("deployment", "cluster-name = prod").replace("node-id = 1", f"node-id = {number}")
        return settings.replace("listen = 10.0.0.1", f"listen = 10.0.0.{number}")

    def set_up(self):
        self.paste("deployment", "lockd certificates tls")
        for number in (1, 2, 3):
            self.configure(number, self.initial_settings(number))
            self.paste("deployment", "systemctl enable", self.nodes[number])
        self.wait_for("curl -sf http://10.0.0.1:7422/health")
        self.wait_for(self.block("deployment", "lockctl lock hello"))
        self.wait_for_voters(3)
        self.nodes[1].run(self.block("deployment", "--check-config").splitlines()[0])  # It also works on a running node.

    def set_policy(self):
        self.paste("certificates", "--clients billing-1")
        self.desk.path("policy.toml").write_text(self.block("security", "[[rule]]") + BACKUP_RULE)
        self.assertIn('who = ["billing-*"]', self.paste("security", "policy validate"))
        self.desk.run("printf '#!/bin/sh\\necho job ran\\n' >job; chmod +x job")
        self.assertIn("job ran", self.paste("security", "policy token"))
        self.desk.run("sed -i 's/^locks = 10_000/locks = 20_000/' policy.toml")
        self.assertIn("+ locks = 20000", self.desk.attempt(self.block("security", "policy diff"))[1])

    def look_around(self):
        billing = "LOCKD_CERTIFICATE=tls/billing-1.crt LOCKD_KEY=tls/billing-1.key "
        self.hold("billing/7", "billing-1")
        self.assertIn("healthy", self.paste("monitoring", "lockctl health"))
        self.assertIn('"serving":true', self.paste("monitoring", "7422/health"))
        self.assertIn("billing/7", self.paste("monitoring", "Authorization: Bearer"))
        self.assertIn("billing-1", self.desk.run(billing + self.block("quotas", "lockctl whoami")))
        self.assertIn("billing-1", self.paste("quotas", "lockctl usage"))
        self.assertIn("sessions_max", self.paste("sizing", "settings set"))
        self.paste("upgrades", "modern_principals=1")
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
        node = self.nodes[1]
        self.desk.copy_to(node, "tls/backup.crt", "tls/backup.key")
        node.run("install -o lockd -m 0600 backup.crt backup.key /etc/lockd/\n"
                 "sed -i 's/^#LOCKD_/LOCKD_/; s/127.0.0.1/10.0.0.2/' /etc/lockd/backup.conf")
        self.paste("backups", "lockd-backup.timer", node)
        self.paste("backups", "lockd-restore-drill", node)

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

    def renew_and_revoke(self):
        self.members = [self.nodes[number] for number in (1, 2, 3)]
        self.paste("certificates", "--days 90")
        self.install(["tls/node.crt", "tls/node.key"], ["node.crt", "node.key"])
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
        self.assertIn("--node-id 4", self.paste("members", "member add").replace("=", " "))
        self.configure(4, self.block("members", "node-id = 4"))
        self.nodes[4].run("systemctl enable --now lockd")
        self.wait_for_voters(4)
        self.paste("members", "member remove 3")
        self.nodes[3].run("systemctl disable --now lockd")
        self.members[2] = self.nodes[4]
        self.desk.run("export LOCKD_ENDPOINTS=10.0.0.1:7420,10.0.0.2:7420,10.0.0.4:7420")
        self.wait_for_voters(3)

    def replace_the_ca(self):
        self.desk.run(self.block("certificates", "both.crt").replace("10.0.0.3", "10.0.0.3,10.0.0.4"))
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

    def lose_the_majority(self):
        for node in self.members:
            node.run("systemctl stop lockd")
        self.paste("backups", "lockd salvage", self.nodes[1])
        for number in (2, 3):
            self.nodes[1].copy_to(self.nodes[number], "backup")
        for number in (1, 2, 3):
            self.nodes[number].run("mv /var/lib/lockd/node /var/lib/lockd/node.old")
            self.configure(number, self.initial_settings(number))
            self.paste("backups", "lockd restore", self.nodes[number])
            self.nodes[number].run("systemctl start lockd")
        self.desk.run("export LOCKD_ENDPOINTS=10.0.0.1:7420,10.0.0.2:7420,10.0.0.3:7420")
        self.wait_for_voters(3)
        self.assertGreater(int(self.desk.run("lockctl lock hello -- sh -c 'echo $LOCKD_TOKEN'")), int(self.token))
        self.assertIn("rescuer", self.desk.run("lockctl policy get"))


if __name__ == "__main__":
    enter_namespaces()
    unittest.main()
