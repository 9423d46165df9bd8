"""Runs the shipped unit and logrotate file under a `systemd --user` that this test starts. Needs root.

The manager gets private mount, network and cgroup namespaces, and a new cgroup below the argument, which is the mount
point of cgroup2. Overlays on /etc, /usr/bin, /var/lib and /var/log hold what the Debian package would install.
"""
import contextlib
import ctypes
import gzip
import os
import shutil
import signal
import stat
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import pki
from nodes import BIN, TIMEOUT, Node, eventually

CGROUP = Path(sys.argv.pop()) / f"lockd-test-{os.getpid()}"
PACKAGE = Path(__file__).resolve().parents[2] / "tools/package"
CLONE_NEWNS, CLONE_NEWNET = 0x00020000, 0x40000000
ETC, AUDIT, UNITS = Path("/etc/lockd"), Path("/var/log/lockd/audit.jsonl"), Path("/run/units")
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin", "HOME": "/run/home", "XDG_RUNTIME_DIR": "/run/manager",
               "XDG_CONFIG_HOME": "/run/home", "SYSTEMD_UNIT_PATH": str(UNITS)}
MANAGER = f"""echo $$ >{CGROUP}/cgroup.procs
umask 0  # as in PID 1, so that the user lockd can write to the notification socket
exec unshare --cgroup --mount sh -ec 'mount --no-mtab -t cgroup2 none /sys/fs/cgroup; exec /lib/systemd/systemd --user'"""
# A system manager provides the two directories itself, and has a journal.
DROP_IN = """[Service]
StateDirectory=
LogsDirectory=
ReadWritePaths=/var/lib/lockd /var/log/lockd
StandardError=append:/run/node.log
"""
PEERS = "1=127.0.0.1:7421,2=127.0.0.2:7421,3=127.0.0.3:7421"
TLS = "certificate = /etc/lockd/node.crt\nkey = /etc/lockd/node.key\nauthority = /etc/lockd/authority.crt\n"


def run(*words, check=True):
    return subprocess.run(words, env=ENVIRONMENT, check=check, stdout=subprocess.PIPE, text=True, timeout=TIMEOUT).stdout


def systemctl(*words, check=True):
    return run("systemctl", "--user", *words, check=check)


def shown(name, unit="lockd"):
    time.sleep(0.1)  # callers poll, and each call starts a process
    return systemctl("show", "--value", "--property", name, unit).strip()


def setUpModule():
    if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        raise OSError("no namespaces")
    run("mount", "--make-rprivate", "/")
    run("ip", "link", "set", "lo", "up")
    run("mount", "--no-mtab", "-t", "tmpfs", "-o", "mode=755", "none", "/run")
    # PID 1 would create these. The sandbox mounts the inaccessible files over the paths that it hides.
    Path("/run/systemd/system").mkdir(parents=True)
    Path("/run/systemd/inaccessible/dir").mkdir(0, parents=True)
    Path("/run/systemd/inaccessible/reg").touch(0)
    os.mknod("/run/systemd/inaccessible/chr", stat.S_IFCHR)
    for number, folder in enumerate(("/etc", "/usr/bin", "/var/lib", "/var/log")):
        upper, work = Path(f"/run/upper{number}"), Path(f"/run/work{number}")
        upper.mkdir()
        work.mkdir()
        run("mount", "--no-mtab", "-t", "overlay", "-o", f"lowerdir={folder},upperdir={upper},workdir={work}", "none", folder)
    for program in ("lockd", "lockctl"):
        run("install", BIN / program, "/usr/bin")
    Path("/usr/bin/kill").unlink(missing_ok=True)  # Only in the overlay. The package does not depend on procps.
    run("useradd", "--system", "--user-group", "lockd", check=False)


class SystemdTest(unittest.TestCase):
    def setUp(self):
        for folder in (ETC, UNITS, "/var/lib/lockd", AUDIT.parent, "/run/manager", "/run/home"):
            shutil.rmtree(folder, ignore_errors=True)
        for folder in (ETC, UNITS / "lockd.service.d", UNITS / "default.target.wants", Path("/run/manager")):
            folder.mkdir(parents=True)
        run("install", "-d", "-o", "lockd", "-g", "lockd", "-m", "0750", "/var/lib/lockd", AUDIT.parent)
        Path("/run/node.log").write_text("")
        shutil.copy(PACKAGE / "lockd.service", UNITS)
        (UNITS / "lockd.service.d/test.conf").write_text(DROP_IN)
        (UNITS / "default.target.wants/lockd.service").symlink_to("../lockd.service")
        (UNITS / "default.target").write_text("[Unit]\nAfter=lockd.service\n")
        (UNITS / "basic.target").write_text("[Unit]\n")

    def configure(self, settings=""):
        (ETC / "lockd.conf").write_text((PACKAGE / "lockd.conf").read_text() + "segment-bytes = 1MiB\n" + settings)

    def boot(self):
        CGROUP.mkdir()
        self.manager = subprocess.Popen(["sh", "-ec", MANAGER], env=ENVIRONMENT)
        self.addCleanup(self.cut_power)
        self.assertTrue(eventually(lambda: Path("/run/manager/systemd/private").exists()))

    def cut_power(self):
        """Kills the manager and everything that it has started."""
        if not CGROUP.exists():
            return
        self.manager.kill()
        self.manager.wait()

        def is_empty():
            pids = [int(pid) for file in CGROUP.rglob("cgroup.procs") for pid in file.read_text().split()]
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            return "populated 0" in (CGROUP / "cgroup.events").read_text()

        self.assertTrue(eventually(is_empty))
        for folder, _, _ in os.walk(CGROUP, topdown=False):
            os.rmdir(folder)
        shutil.rmtree("/run/manager/systemd")

    def log(self):
        return Path("/run/node.log").read_text()

    def await_shown(self, name, *values, unit="lockd"):
        self.assertTrue(eventually(lambda: shown(name, unit) in values), f"{name}={shown(name, unit)}\n{self.log()}")

    def await_log(self, text, count=1):
        self.assertTrue(eventually(lambda: self.log().count(text) >= count), self.log())

    def test_one_node_of_three_boots_and_reloads(self):
        self.configure(f"peers = {PEERS}\n")
        self.boot()
        self.await_shown("ActiveState", "active", unit="default.target")
        self.assertEqual((shown("ActiveState"), shown("StatusText")), ("active", "node 1 has no leader"), self.log())
        systemctl("reload", "lockd")
        self.await_log("SIGHUP received")

        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for number in (2, 3):
            Node(self, folder, "lockd", f"--node-id={number}", f"--data-dir={number}", f"--peers={PEERS}",
                 f"--client-listen=127.0.0.{number}:7420", f"--peer-listen=127.0.0.{number}:7421", "--segment-bytes=1MiB",
                 log=f"log{number}", env=ENVIRONMENT)
        statuses = ("node 1 is the leader", "node 1 follows node 2", "node 1 follows node 3")
        self.await_shown("StatusText", *statuses)
        self.cut_power()
        self.boot()
        self.await_shown("StatusText", *statuses)
        systemctl("stop", "lockd")
        self.assertEqual((shown("Result"), shown("NRestarts")), ("success", "0"), self.log())

    def test_a_late_address_and_late_certificates_are_waited_for(self):
        self.configure(TLS + "http-listen = 10.0.0.1:7422\n")
        (UNITS / "lockd.service.d/quick.conf").write_text("[Service]\nRestartSec=100ms\n")
        self.boot()
        self.await_log("No such file", 7)  # more often than systemd's default start limit
        self.await_shown("ActiveState", "active", unit="default.target")
        ca = pki.Authority()
        pki.write(ETC / "authority.crt", ca.pem)
        ca.node(age=-3600).save(ETC, "node")
        self.await_log("not yet valid")
        ca.node().save(ETC, "node")
        self.await_log("no network interface has this address")
        run("ip", "address", "add", "10.0.0.1/32", "dev", "lo")
        self.await_shown("StatusText", "node 1 is the leader")

    def test_a_wrong_setting_is_not_restarted(self):
        self.configure("peer-listen = 127.0.0.1:7420\n")
        self.boot()
        self.await_shown("ActiveState", "failed")
        self.assertEqual((shown("ExecMainStatus"), shown("NRestarts")), ("2", "0"))

    def test_a_slow_start_is_not_killed_but_a_stuck_node_is(self):
        self.configure("peers = 1=127.0.0.1:7421\n")  # so that the content of `members` does not matter
        (UNITS / "lockd.service.d/quick.conf").write_text("[Service]\nWatchdogSec=2s\nWatchdogSignal=SIGKILL\n")
        # The node reads `members` just before its log. As a named pipe, it blocks the node like a slow disk.
        members = Path("/var/lib/lockd/node/members")
        run("install", "-d", "-o", "lockd", "-m", "0700", members.parent)
        os.mkfifo(members, 0o644)
        self.boot()
        self.await_shown("StatusText", "reading the log")
        time.sleep(3)  # longer than the watchdog allows
        self.assertEqual([shown(name) for name in ("ActiveState", "NRestarts", "TimeoutStartUSec")],
                         ["activating", "0", "infinity"])
        os.close(os.open(members, os.O_WRONLY))
        self.await_shown("StatusText", "node 1 is the leader")

        stuck = shown("MainPID")
        os.kill(int(stuck), signal.SIGSTOP)
        self.assertTrue(eventually(lambda: shown("MainPID") not in (stuck, "0")), self.log())
        self.await_shown("StatusText", "node 1 is the leader")

    def test_the_lease_recipe_holds_its_lock_while_the_job_runs(self):
        recipe = (PACKAGE.parents[1] / "docs/recipes.md").read_text().split("```ini")[1].split("```")[0].partition("\n")[2]
        (UNITS / "reindex.service").write_text(recipe.replace("/usr/local/bin/", "/run/home/")
                                               + "Environment=LOCKD_ENDPOINTS=127.0.0.1:7420\n")
        self.configure()
        self.boot()
        self.await_shown("StatusText", "node 1 is the leader")
        # The last job loses its lock, which must fail the unit.
        for job, result in (("true", "success"), ("false", "exit-code"), ("lockctl unlock search-index", "exit-code")):
            for script, line in (("fetch-documents", "lockctl get search-index --json >/run/home/seen"), ("build-index", job)):
                run("install", "-D", "/dev/null", f"/run/home/{script}")
                Path(f"/run/home/{script}").write_text(f"#!/bin/sh\n{line}\n")
            systemctl("start", "reindex", check=False)
            self.assertEqual(shown("Result", "reindex"), result)
            self.assertIn('"status":"held"', Path("/run/home/seen").read_text())
            self.assertEqual(run("lockctl", "list", "--json"), "[]\n")

    def test_logrotate_loses_no_audit_line(self):
        self.configure(f"audit = {AUDIT}\n")
        run("install", "-D", "-m", "0644", PACKAGE / "lockd.logrotate", "/run/home/lockd")
        # The script of the logrotate file addresses the system manager.
        Path("/run/home/systemctl").write_text('#!/bin/sh\nexec /usr/bin/systemctl --user "$@"\n')
        Path("/run/home/systemctl").chmod(0o755)
        rotate = ["env", "PATH=/run/home:/usr/sbin:/usr/bin", "logrotate", "--force", "--state=/run/home/state", "/run/home/lockd"]
        self.boot()
        for setting in ("sessions_max", "locks_max", "waiters_max"):
            run("lockctl", "--timeout=60s", "settings", "set", f"{setting}=700")
            self.assertTrue(eventually(lambda: setting in AUDIT.read_text()), AUDIT.read_text())
            if setting == "waiters_max":
                systemctl("stop", "lockd")
            run(*rotate)
            if setting != "waiters_max":
                descriptors = Path(f"/proc/{shown('MainPID')}/fd")
                self.assertTrue(eventually(lambda: AUDIT in [each.resolve() for each in descriptors.iterdir()]))
        self.assertEqual(shown("ActiveState"), "inactive")
        self.assertIn("waiters_max", Path(f"{AUDIT}.1").read_text())
        self.assertIn(b"locks_max", gzip.decompress(Path(f"{AUDIT}.2.gz").read_bytes()))
        self.assertIn(b"sessions_max", gzip.decompress(Path(f"{AUDIT}.3.gz").read_bytes()))
        self.assertEqual({file.stat().st_mode & 0o777 for file in AUDIT.parent.iterdir()}, {0o600})


unittest.main()
