"""Tests the shipped units, the logrotate file and the package's scripts, each case on a new host."""
import gzip
import shutil
import time

import pki
from packaged import BUILT, DOCS, HostsTest, add_drop_in, block_with, main, write_program

AUDIT = "/var/log/lockd/audit.jsonl"
DEPLOYMENT = DOCS / "operations/deployment.md"
PEERS = "1=127.0.0.1:7421,2=127.0.0.2:7421,3=127.0.0.3:7421"
TLS = "certificate = /etc/lockd/node.crt\nkey = /etc/lockd/node.key\nauthority = /etc/lockd/authority.crt\n"


class OneHostTest(HostsTest):
    def setUp(self):
        self.node = self.host("node", "10.0.0.1")

    def configure(self, settings=""):
        with self.node.path("/etc/lockd/lockd.conf").open("a") as file:
            file.write(settings)

    def enable_and_reboot(self):
        self.node.run("systemctl enable lockd")
        self.node.cut_power()
        self.node.boot()

    def shown(self, *names):
        return [self.node.run(f"systemctl show -P {name} lockd").strip() for name in names]

    def await_shown(self, name, pattern):
        self.node.wait_for(f"systemctl show -P {name} lockd | grep -xE '{pattern}'")

    def await_log(self, text, count=1):
        self.node.wait_for(f"[ $(journalctl -u lockd | grep -c '{text}') -ge {count} ]")


class PackageTest(OneHostTest):
    def setUp(self):
        super().setUp()
        self.node.run("apt install ./lockd_*.deb; rm /bin/kill")  # The package does not depend on procps.

    def test_one_node_of_three_boots_and_reloads(self):
        self.configure(f"peers = {PEERS}\n")
        self.enable_and_reboot()
        self.assertEqual(self.shown("ActiveState", "StatusText"), ["active", "node 1 has no leader"])
        self.node.run("systemctl reload lockd")
        self.await_log("SIGHUP received")

        others = f"""for n in 2 3; do
                       lockd --node-id=$n --data-dir=$n --peers={PEERS} --client-listen=127.0.0.$n:7420 \\
                         --peer-listen=127.0.0.$n:7421 &
                     done"""
        self.node.run(others)
        self.await_shown("StatusText", "node 1 (is the leader|follows node [23])")
        self.enable_and_reboot()
        self.node.run(others)
        self.await_shown("StatusText", "node 1 (is the leader|follows node [23])")
        self.assertEqual(self.shown("NRestarts"), ["0"])
        self.node.run("systemctl stop lockd")
        self.assertEqual(self.shown("Result"), ["success"])

    def test_a_late_address_and_late_certificates_are_waited_for(self):
        self.configure(TLS + "http-listen = 10.0.0.2:7422\n")
        add_drop_in(self.node, "lockd.service", "[Service]\nRestartSec=100ms\n")
        self.enable_and_reboot()
        self.await_log("No such file", 7)  # more often than systemd's default start limit
        self.node.run("systemctl is-active multi-user.target")
        ca, folder = pki.Authority(), self.node.path("/etc/lockd")
        pki.write(folder / "authority.crt", ca.pem)
        ca.node(age=-3600).save(folder, "node")
        self.await_log("not yet valid")
        ca.node().save(folder, "node")
        self.await_log("no network interface has this address")
        self.node.run("ip address add 10.0.0.2/24 dev eth0")
        self.await_shown("StatusText", "node 1 is the leader")

    def test_a_restore_as_root_prints_how_to_correct_the_owner(self):
        self.node.run("systemctl start lockd; lockctl --timeout 60s snapshot save backup; systemctl stop lockd")
        self.node.run("lockd restore backup --config /etc/lockd/lockd.conf --move-aside | grep -o 'chown .*' | sh")
        self.node.run("systemctl start lockd; lockctl --timeout 60s lock job -- true")

    def test_a_wrong_setting_is_not_restarted(self):
        self.configure("peer-listen = 127.0.0.1:7420\n")
        self.enable_and_reboot()
        self.assertEqual(self.shown("ActiveState", "ExecMainStatus", "NRestarts"), ["failed", "2", "0"])

    def test_a_slow_start_is_not_killed_but_a_stuck_node_is(self):
        self.configure("peers = 1=127.0.0.1:7421\n")  # so that the content of `members` does not matter
        add_drop_in(self.node, "lockd.service", "[Service]\nWatchdogSec=2s\nWatchdogSignal=SIGKILL\n")
        # The node reads `members` just before its log. As a named pipe, it blocks the node like a slow disk.
        self.node.run("install -d -o lockd -m 0700 /var/lib/lockd/node; mkfifo /var/lib/lockd/node/members")
        self.node.run("systemctl start --no-block lockd")
        self.await_shown("StatusText", "reading the log")
        time.sleep(3)  # longer than the watchdog allows
        self.assertEqual(self.shown("ActiveState", "NRestarts", "TimeoutStartUSec"), ["activating", "0", "infinity"])
        self.node.run(": >/var/lib/lockd/node/members")
        self.await_shown("StatusText", "node 1 is the leader")

        self.node.run("systemctl kill --signal=STOP lockd")
        self.await_log("Watchdog timeout")
        self.await_log("Started lockd", 2)
        self.await_shown("StatusText", "node 1 is the leader")

    def test_logrotate_loses_no_audit_line(self):
        self.configure(f"audit = {AUDIT}\n")
        self.node.run("systemctl start lockd")
        for setting in ("sessions_max", "locks_max", "waiters_max"):
            self.node.wait_for(f"readlink /proc/$(systemctl show -P MainPID lockd)/fd/* | grep -x {AUDIT}")
            self.node.run(f"lockctl --timeout=60s settings set {setting}=700")
            self.node.wait_for(f"grep {setting} {AUDIT}")
            if setting == "waiters_max":
                self.node.run("systemctl stop lockd")
            self.node.run("logrotate --force --wait-for-state-lock /etc/logrotate.d/lockd")
        self.assertEqual(self.shown("ActiveState"), ["inactive"])
        self.assertIn("waiters_max", self.node.path(f"{AUDIT}.1").read_text())
        self.assertIn(b"locks_max", gzip.decompress(self.node.path(f"{AUDIT}.2.gz").read_bytes()))
        self.assertIn(b"sessions_max", gzip.decompress(self.node.path(f"{AUDIT}.3.gz").read_bytes()))
        self.assertEqual({file.stat().st_mode & 0o777 for file in self.node.path(AUDIT).parent.iterdir()}, {0o600})

    def test_a_separate_volume_needs_the_drop_in_of_the_manual(self):
        self.node.run("""mkdir -p /srv/volume /mnt/lockd; install -d -o lockd /srv/volume/node
                         echo /srv/volume /mnt/lockd none bind,noauto >>/etc/fstab
                         sed -i 's|^data-dir = .*|data-dir = /mnt/lockd/node/data|' /etc/lockd/lockd.conf""")
        self.enable_and_reboot()
        self.assertEqual(self.shown("ActiveState"), ["failed"], "the volume is missing")
        self.node.attempt("systemctl start mnt-lockd.mount; systemctl start lockd")
        self.await_log("Read-only file system")
        add_drop_in(self.node, "lockd.service", block_with(DEPLOYMENT, "RequiresMountsFor"))
        self.enable_and_reboot()
        self.await_shown("StatusText", "node 1 is the leader")
        self.node.run("test -d /srv/volume/node/data/wal")

    def test_only_the_removal_of_the_package_affects_the_service(self):
        self.assertEqual(self.shown("ActiveState", "UnitFileState"), ["inactive", "disabled"])
        self.node.run("systemctl enable --now lockd lockd-backup.timer")
        before = self.shown("MainPID", "UnitFileState")
        self.node.run("apt install --reinstall ./lockd_*.deb")
        self.assertEqual(self.shown("MainPID", "UnitFileState"), before)
        self.node.run("apt purge lockd; test -d /var/lib/lockd/node/wal")
        self.assertEqual(self.node.attempt("systemctl is-active lockd lockd-backup.timer")[1], "inactive\ninactive\n")
        self.assertEqual(self.node.run("find /etc/systemd -name 'lockd*'"), "")


class UsrLocalTest(OneHostTest):
    """Has the files of `cmake --install`, whose layout the tar file shares."""

    def test_the_units_work_unedited(self):
        shutil.copytree(BUILT / "usr/local", self.node.path("/usr/local"), symlinks=True, dirs_exist_ok=True)
        self.node.run(block_with(DOCS / "install.md", "systemd-sysusers"))
        self.node.run(block_with(DEPLOYMENT, "--check-config"))
        self.enable_and_reboot()
        self.await_shown("StatusText", "node 1 is the leader")
        self.node.run("systemctl enable --now lockd-backup.timer; systemctl start lockd-backup")
        self.assertIn("restored", self.node.run(block_with(DOCS / "operations/backups.md", "lockd-restore-drill")))

        self.node.run("useradd --system jobs; echo LOCKD_ENDPOINTS=127.0.0.1:7420 >/etc/lockd/jobs.env")
        write_program(self.node, "/usr/local/bin/scheduler", "sleep 3600")
        for program in ("report", "fetch-documents", "build-index"):
            write_program(self.node, f"/usr/local/bin/{program}", "true")
        self.node.path("/etc/systemd/system/reindex.service").write_text(block_with(DOCS / "recipes.md", "ExecStartPre"))
        self.node.run(block_with(DOCS / "lockctl.md", "lockctl-elect.service").replace("/usr/share", "/usr/local/share"))
        self.node.run("systemctl start lockctl-lock reindex; lockctl jobs jobs/nightly-report --within 1h")
        self.node.wait_for("pgrep -x scheduler")


if __name__ == "__main__":
    main()
