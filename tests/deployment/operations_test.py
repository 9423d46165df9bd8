"""Follows the operators' pages, and runs each of their command blocks as it is written, with TLS and a policy.

The main path comes first. There, the operator does only what the pages say, starts from the shipped samples, and every step
is counted. The remaining blocks follow on the same cluster. The test fails if a page has a block that it has not run.
"""
import collections
import json
import re
import shlex
import shutil
import time
import urllib.parse
import urllib.request
from pathlib import Path

from hosts import TIMEOUT
from packaged import DOCS, HostsTest, add_drop_in, block_with, main, read_blocks, write_program

PAGES = DOCS / "operations"
WORKSTATION = "10.0.0.10"
# Each command line and each edit of a file counts once for every machine that it concerns.
STEPS_MAX = {"set_up": 18, "set_policy": 2, "set_up_job_hosts": 11, "start_jobs": 6, "monitor": 3, "back_up_daily": 5,
             "renew": 7, "lose_a_node": 5, "restore": 13}
# These depend on the load of the machine that runs the test.
LOAD_ALERTS = "LockdSlowDisk|LockdDiskTooSlowToLead|LockdFailoverSlow|LockdManyElections"


def eventually(is_so):
    deadline = time.monotonic() + TIMEOUT
    while not (result := is_so()) and time.monotonic() < deadline:
        time.sleep(0.5)
    return result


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
    url = f"http://{WORKSTATION}:9090/api/v1/query?" + urllib.parse.urlencode({"query": expression})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=TIMEOUT) as response:
            return [series["metric"] for series in json.load(response)["data"]["result"]]
    except OSError:
        return None


class Operator(HostsTest):
    def setUp(self):
        self.pages = {page.stem: page for page in PAGES.glob("*.md")
                      if page.stem not in ("load-test", "several-clusters")}  # tests/docs follows those pages.
        self.not_run = {text for page in self.pages.values() for language, text in read_blocks(page)
                        if language == "sh" and not text.startswith("lockbench")}  # tests/docs runs lockbench.
        self.desk = self.host("workstation", WORKSTATION, has_package_lists=True)
        self.nodes = {number: self.host(f"node-{number}", f"10.0.0.{number}") for number in (1, 2, 3, 4)}
        self.members = [self.nodes[number] for number in (1, 2, 3)]
        self.job_hosts = [self.host("host-a", "10.0.0.21"), self.host("host-b", "10.0.0.22")]
        key = self.desk.run("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; cat .ssh/id_ed25519.pub")
        self.desk.path(".ssh/config").write_text("StrictHostKeyChecking accept-new\n")
        for host in (*self.nodes.values(), *self.job_hosts):
            host.run(f"mkdir -p .ssh; echo '{key}' >.ssh/authorized_keys")
        self.steps = 0

    def block(self, page, part):
        text = block_with(self.pages.get(page, DOCS / f"{page}.md"), part)
        self.not_run.discard(text)
        return text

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
        return (machine or self.desk).wait_for(script)

    def wait_for_voters(self, count):
        self.wait_for(f"lockctl health | grep '{count} of {count} voters'")

    def leader(self):
        status = json.loads(self.desk.run("lockctl status --json 2>/dev/null || true"))
        address = next(node["client_address"] for node in status if node.get("role") == "leader")
        return next(machine for machine in self.members if address.startswith(machine.address + ":"))

    def hold(self, name, who, ttl="15s"):
        """Starts a client that holds a lock until it loses it. Returns the lock."""
        self.desk.run(f"lockctl lock {name} --certificate tls/{who}.crt --key tls/{who}.key --ttl {ttl} --grace 0s -- sleep 3600 &"
                      f"echo $! >{Path(name).name}.pid")
        self.wait_for(f"lockctl get {name} | grep -w held")
        return self.lock(name)

    def lock(self, name):
        return json.loads(self.desk.run(f"lockctl get {name} --json"))

    def take_token(self, name="hello"):
        return int(self.desk.run(f"lockctl lock {name} --try -- sh -c 'echo $LOCKD_TOKEN'"))

    def on_job_hosts(self, script):
        return [line for host in self.job_hosts for line in host.run(script).splitlines()]

    def expect_elections(self, count):
        """Checks that the elected service has started this often, and that only its last instance runs and holds the lock."""
        started = "cat ~jobs/elected"
        eventually(lambda: len(self.on_job_hosts(started)) >= count)
        tokens = sorted(self.on_job_hosts(started), key=int)
        self.assertEqual(len(tokens), count, self.on_job_hosts("journalctl -u lockctl-elect"))
        self.assertEqual(self.lock("jobs/scheduler")["token"], tokens[-1])
        self.assertEqual(len(self.on_job_hosts("pgrep -u jobs -x scheduler || true")), 1)

    def expect_no_alert(self):
        """Waits until Prometheus has evaluated all rules for three healthy nodes, and no alert is even pending."""
        alerts = f'ALERTS{{alertname!~"{LOAD_ALERTS}"}}'
        ready = ('count(sum_over_time(up{job="lockd"}[8s]) >= 4) == 3 and on () '
                 "prometheus_rule_group_last_evaluation_timestamp_seconds > time() - 8 and on () "
                 "sum(prometheus_rule_evaluation_failures_total) == 0")
        self.assertTrue(eventually(lambda: query(f"({ready}) unless on () {alerts}")), (query(alerts), query("up == 1")))

    def follow(self, step):
        start = time.monotonic()
        step()
        print(f"{step.__name__}: {time.monotonic() - start:.0f} s", flush=True)

    def test_all_pages(self):
        steps = collections.Counter()
        for name in STEPS_MAX:
            self.steps = 0
            self.follow(getattr(self, name))
            steps[name] = self.steps
        print(f"the main path takes {steps.total()} steps: {dict(steps)}")
        self.assertLessEqual(steps, collections.Counter(STEPS_MAX))
        self.desk.run("systemctl stop prometheus")
        for step in (self.try_on_one_machine, self.change_policy, self.look_around, self.free_a_lock, self.back_up, self.revoke,
                     self.run_the_ci_recipe, self.run_the_lease_recipe, self.recover_from_lockout, self.restart, self.upgrade,
                     self.replace_a_node, self.hand_over_the_service, self.replace_the_ca, self.salvage):
            self.follow(step)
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

    def set_up_job_hosts(self):
        for host in self.job_hosts:
            self.paste("deployment", "apt install ./lockd", host)
        self.paste("deployment", "--clients jobs")
        for host in self.job_hosts:
            self.save(host, "/etc/lockd/jobs.env", self.block("deployment", "/etc/lockd/jobs/jobs.key"))
            self.assertIn("it works", self.paste("deployment", "jobs/hello", host))
        self.assertEqual(host.attempt(self.block("deployment", "jobs/hello").replace("jobs/hello", "billing/1"))[0], 4)
        self.assertIn("Permission denied", host.attempt("runuser -u nobody cat /etc/lockd/jobs/jobs.key")[1])

    def start_jobs(self):
        """Only the schedules differ from the samples: the timer also fires at once, and cron fires every minute."""
        for host in self.job_hosts:
            write_program(host, "/usr/local/bin/scheduler", "echo $LOCKD_TOKEN >>~/elected; sleep 3600")
            write_program(host, "/usr/local/bin/report", "echo timer >>~/reports")
            write_program(host, host.run("printf %s ~jobs/report.sh"), "echo cron >>~/reports")
            host.run("runuser -u jobs touch ~jobs/elected ~jobs/reports")
            add_drop_in(host, "lockctl-lock.timer", "[Timer]\nOnActiveSec=1ms\nAccuracySec=1ms\n")
            self.paste("lockctl", "lockctl-elect.service", host)
            host.path("crontab").write_text(self.block("scheduled-jobs", "0 5 * * *").replace("0 5 *", "* * *"))
            self.type("crontab -u jobs crontab", host)
        self.expect_elections(1)
        for host in self.job_hosts:
            host.wait_for("journalctl -u lockctl-lock | grep Finished")

    def expect_one_run_of_each_job(self):
        for host in self.job_hosts:
            host.wait_for("journalctl -t CRON | grep 'session closed for user jobs'")
        self.wait_for("lockctl jobs jobs/daily-report --within 1h; lockctl jobs jobs/nightly-report --within 1h")
        self.on_job_hosts("crontab -u jobs -r")
        self.assertCountEqual(self.on_job_hosts("cat ~jobs/reports"), ["cron", "timer"])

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
        self.assertRegex(self.paste("backups", "lockd-restore-drill"), r"restored, ([2-9]) of \1 locks")
        self.desk.run("systemctl is-active lockd-backup.timer")
        self.expect_no_alert()
        self.assertTrue(query("max(lockd_last_backup_timestamp_seconds) > time() - 600"))

    def renew(self):
        self.paste("certificates", "--renew node,admin")
        for node in self.members:
            self.wait_for("journalctl -u lockd | grep 'new connections use the certificate'", node)
            self.assertEqual(node.path("/etc/lockd/node.key").stat().st_mode & 0o077, 0)
        self.desk.run("cmp tls/backup.crt /etc/lockd/backup.crt; lockctl health --strict")
        for host in self.job_hosts:
            self.assertEqual(host.path("/etc/lockd/jobs/jobs.crt").read_text(), self.desk.path("tls/jobs.crt").read_text())

    def lose_a_node(self):
        node = self.nodes[3]
        self.wait_for("lockctl transfer-leadership 3")  # A busy machine can miss the time limit of one attempt.
        node.cut_power()
        shutil.rmtree(node.root / "var/lib/lockd/node/wal")
        node.boot()
        node.wait_for("systemctl is-failed lockd")
        for state in ("pending", "firing"):
            down = f'ALERTS{{alertname="LockdNodeDown", alertstate="{state}", instance="10.0.0.3:7422"}}'
            self.assertTrue(eventually(lambda: query(down)), query("ALERTS"))
        self.assertEqual(query('ALERTS{severity="critical", alertstate="firing"}'), [])
        self.assertIn("--node-id 4", self.paste("members", "--peer 10.0.0.3"))
        self.edit(node, "/etc/lockd/lockd.conf", self.block("members", "node-4"), delete="peers")
        self.type(self.inline("members", "systemctl restart lockd"), node)
        self.wait_for_voters(3)
        self.assertRegex(self.type(self.inline("members", "lockctl member list")), r"(?m)^4 .*voter")
        self.expect_no_alert()
        self.assertEqual(self.lock("kept")["token"], self.token, "a client lost its lock on the way")
        self.expect_elections(1)
        self.expect_one_run_of_each_job()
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
        self.expect_elections(2)
        self.assertGreater(int(self.lock("jobs/scheduler")["token"]), last)
        self.assertIn("billing-*", self.desk.run("lockctl policy get"))
        self.desk.run("systemctl start lockd-backup")
        self.expect_no_alert()

    # ---- The other blocks

    def try_on_one_machine(self):
        laptop = self.nodes[4]  # It joins the cluster only later.
        self.paste("deployment", "apt install ./lockd", laptop)
        stop = "kill $(jobs -p); wait"
        laptop.run(self.block("install", "for n in 1 2 3") +
                   f"until lockctl health; do sleep 0.1; done; unset LOCKD_ENDPOINTS; {stop}")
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
        self.assertIn("billing/7", self.paste("web-ui", "7422/locks"))
        self.paste("web-ui", "pkcs12")
        self.assertIn("billing/7", self.desk.run(
            "curl --cacert tls/authority.crt --cert-type P12 --cert tls/admin.p12:import https://10.0.0.1:7422/locks"))
        self.desk.run("lockctl once report --period today --keep 72h -- true")
        self.assertRegex(self.paste("monitoring", "lockctl jobs"), "report +done +today")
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

    def install(self, files, into):
        """Installs files of the workstation on all running nodes, and waits until they have reloaded them."""
        for node in self.members:
            count = "journalctl -u lockd | grep -c reloaded || true"
            before = int(node.run(count))  # A node also polls its files, so it may reload them before the signal.
            self.desk.copy_to(node, *files)
            for file, name in zip(files, into):
                node.run(f"install -o lockd -m 0600 {Path(file).name} /etc/lockd/{name}")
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

    def restart(self):
        self.assertEqual(self.paste("upgrades", "stopped at").count("3 of 3 voters"), 3)

    def run_the_ci_recipe(self):
        """As on GitHub's runner, each step has its own shell."""
        host = self.job_hosts[0]
        steps = re.findall(r"run: (?:>-\n)?(.*\n(?: {10}.*\n)*)", self.block("recipes", "runs-on"))
        self.assertEqual(len(steps), 5)
        write_program(host, "/usr/local/bin/make",
                      'test "$2" != TOKEN= && lockctl --env-file /etc/lockd/jobs.env get jobs/deploy | grep "${2#TOKEN=}"')
        host.run("useradd --create-home --groups jobs runner")
        for step in steps:
            host.run("runuser -u runner -- env RUNNER_TEMP=~runner GITHUB_RUN_ID=1 "
                     f"bash -ec {shlex.quote(' '.join(step.split()))}")
        self.assertEqual(self.lock("jobs/deploy")["status"], "free")

    def run_the_lease_recipe(self):
        host = self.job_hosts[0]
        host.path("/etc/systemd/system/reindex.service").write_text(self.block("recipes", "ExecStartPre"))
        write_program(host, "/usr/local/bin/fetch-documents", "lockctl --env-file /etc/lockd/jobs.env get jobs/search-index --json >~/seen")
        write_program(host, "/usr/local/bin/build-index", "touch ~/building; exit $(cat ~/status)")
        host.run("mkfifo ~jobs/status")
        for status, is_revoked, result in ((0, False, "success"), (1, False, "exit-code"), (0, True, "exit-code")):
            host.run("systemctl start --no-block reindex")
            host.wait_for("rm ~jobs/building")
            self.assertIn('"status":"held"', host.run("cat ~jobs/seen"))
            if is_revoked:
                self.desk.run("lockctl unlock jobs/search-index")
            host.run(f"echo {status} >~jobs/status")
            host.wait_for("systemctl is-active reindex | grep -xE 'inactive|failed'")
            self.assertEqual(host.run("systemctl show -P Result reindex").strip(), result)
            self.assertEqual(self.lock("jobs/search-index")["status"], "free")

    def recover_from_lockout(self):
        self.nodes[2].path("rescue.toml").write_text(self.desk.path("policy.toml").read_text() +
                                                     '[[rule]]\nwho = ["rescuer"]\nmay = ["policy"]\n')
        self.paste("security", "policy-override", self.nodes[2])
        self.wait_for("lockctl policy get | grep rescuer")
        self.nodes[2].run("sed -i /policy-override/d /etc/lockd/lockd.conf")

    def upgrade(self):
        """There is no newer package, so apt is configured to install the same version again."""
        for host in (*self.members, *self.job_hosts):
            self.wait_for_voters(3)
            host.path("/etc/apt/apt.conf.d/reinstall").write_text('APT::Get::ReInstall "true";\n')
            if host is self.members[0]:
                self.upgrade_with_a_refused_configuration(host)
            page = "upgrades" if host in self.members else "deployment"
            self.assertRegex(self.paste(page, "apt install", host), "Unpacking lockd .* over")
        self.wait_for(self.block("upgrades", "raise-feature-level"))
        self.expect_elections(2)

    def upgrade_with_a_refused_configuration(self, node):
        process = node.run("systemctl show -P MainPID lockd")
        node.run("sed -i.good -E '/^(certificate|key|authority|crl) =/d' /etc/lockd/lockd.conf")
        status, output = node.attempt(self.block("upgrades", "apt install"))
        self.assertEqual(status, 2, output)
        self.assertRegex(output, "(?s)tls = optional.*before the next restart.*tls = optional")  # from the package, and the page
        self.assertEqual(node.run("systemctl show -P MainPID lockd"), process)
        node.run("mv /etc/lockd/lockd.conf.good /etc/lockd/lockd.conf")

    def replace_a_node(self):
        """The main path has used the id 4, so the ids are one higher than on the page."""
        self.assertIn("--node-id 5", self.paste("members", "--peer 10.0.0.4"))
        self.desk.run(self.block("deployment", "authority.crl node.crt").replace("10.0.0.1 10.0.0.2 10.0.0.3", "10.0.0.4"))
        settings = self.initial_settings(1) + self.block("members", "10.0.0.4:7420").replace("id = 4", "id = 5")
        self.edit(self.nodes[4], "/etc/lockd/lockd.conf", settings, delete="peers")
        self.nodes[4].run("systemctl enable --now lockd")
        self.wait_for_voters(4)
        self.desk.run(self.block("members", "member remove 3").replace("3", "4"))
        self.nodes[3].wait_for("systemctl is-failed lockd; systemctl show -P ExecMainStatus lockd | grep -x 17")
        self.nodes[3].run(self.inline("members", "systemctl disable lockd"))
        self.members[2] = self.nodes[4]
        self.desk.run("export LOCKD_ENDPOINTS=10.0.0.1:7420,10.0.0.2:7420,10.0.0.4:7420")
        self.wait_for_voters(3)
        self.expect_elections(2)

    def hand_over_the_service(self):
        active, standby = sorted(self.job_hosts, key=lambda host: host.attempt("pgrep -x scheduler")[0])
        stop = "systemctl stop lockctl-elect; systemctl show -P Result lockctl-elect"
        self.assertEqual(active.run(stop), "success\n")
        self.expect_elections(3)
        self.assertEqual(self.lock("jobs/scheduler")["holders"][0]["value"], standby.name)
        self.assertEqual(standby.run(stop), "success\n")
        self.assertEqual(self.lock("jobs/scheduler")["status"], "free")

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
        self.desk.run("kill -0 $(cat kept.pid); pgrep -fx 'sleep 3600'")

    def salvage(self):
        for node in self.members:
            self.paste("backups", "systemctl disable", node)
        self.paste("backups", "lockd salvage", self.nodes[1])
        self.nodes[1].copy_to(self.desk, "backup")
        restore = self.block("backups", "lockd restore").partition("\n")[2]
        report = self.desk.run("backup=backup\n" + restore.replace("4=10.0.0.3", "5=10.0.0.3").replace("10.0.0.3", "10.0.0.4"))
        for node in self.members:
            self.paste("backups", "enable --now lockd\n", node)
        self.wait_for_voters(3)
        self.desk.run(self.block("backups", "--through-token").replace(" N", re.search(r"--through-token( \d+)", report)[1]))
        self.assertGreater(self.take_token(), int(self.token))
        self.assertIn("rescuer", self.desk.run("lockctl policy get"))


if __name__ == "__main__":
    main()
