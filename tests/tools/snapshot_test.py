"""Tests `lockctl snapshot save -` and `lockctl snapshot verify` in shell pipelines."""
import json
import os
import subprocess
import unittest

from lockctl_runs import LockctlTest
from nodes import BIN, TIMEOUT, free_address

SAVE = "lockctl --timeout 30s snapshot save"
VERIFY = "lockctl snapshot verify"


class SnapshotTest(LockctlTest):
    def shell(self, line, status=0, **streams):
        environment = {**os.environ, "PATH": f"{BIN}:{os.environ['PATH']}", "LOCKD_ENDPOINTS": self.cluster.endpoints[0]}
        environment.pop("LOCKD_BIN", None)  # lockd warns of unknown variables.
        result = subprocess.run(["bash", "-o", "pipefail", "-c", line], cwd=self.cluster.folder, env=environment,
                                timeout=TIMEOUT, text=True, stderr=subprocess.PIPE, **{"stdout": subprocess.PIPE, **streams})
        self.assertEqual(result.returncode, status, f"{line}: {result.stderr}")
        return result

    def fails(self, line, status, message, **streams):
        result = self.shell(line, status, **streams)
        self.assertFalse(result.stdout, line)
        self.assertRegex(result.stderr, rf"\A.*{message}.*\n\Z")

    def test_a_piped_backup_is_verified_and_restored_without_a_cluster(self):
        for holder in range(8):  # The backup is larger than a pipe's buffer.
            self.hold(*(f"{holder}/{number}/".ljust(1000, "x") for number in range(10)))
        summary = self.shell(f"{SAVE} - --json | gzip >backup.gz && gunzip -k backup.gz").stderr
        self.cluster.stop(0)
        self.assertIn(" 80 held locks", self.shell("lockd restore backup --data-dir restored").stdout)
        saved = json.loads(summary.splitlines()[-1])
        self.assertEqual(saved["file_bytes"], (self.cluster.folder / "backup").stat().st_size)
        del saved["client_address"]
        for file in ("backup", "- <backup", "- < <(zcat backup.gz)", "/dev/stdin <backup", "<(zcat backup.gz)"):
            verified = json.loads(self.shell(f"{VERIFY} --json {file}").stdout)
            self.assertEqual({**verified, "file": "-"}, saved, file)
        self.assertRegex(self.shell(f"{VERIFY} backup").stdout, r"(?s)verified\n.*locks +80\n.*node +1\n$")

    def test_a_slow_reader_of_a_non_blocking_pipe_gets_everything(self):
        for holder in range(10):
            self.hold(*(f"{holder}/{number}/".ljust(1000, "x") for number in range(10)))
        self.shell(f"(dd oflag=nonblock count=0 && {SAVE} -) | dd bs=1 | {VERIFY} -")

    def test_other_names_of_stdout_and_a_dead_first_endpoint(self):
        self.shell(f"{SAVE} /dev/stdout | {VERIFY} -")
        self.shell(f"{SAVE} /dev/fd/1 --force >backup && {VERIFY} backup")
        self.shell(f"{SAVE} ./- && {VERIFY} ./-")
        self.shell(f"{SAVE} - --endpoints {free_address(self)},$LOCKD_ENDPOINTS | {VERIFY} -")

    def test_a_backup_that_is_not_delivered_is_an_error(self):
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        self.fails(f"{SAVE} -", 4, "Broken pipe", stdout=writer)
        self.fails(f"{SAVE} - >/dev/full", 4, "No space left")
        self.fails(f"{SAVE} - --timeout 100ms --endpoints {free_address(self)}", 3, "no snapshot was saved")

    def test_usage_errors(self):
        master, terminal = os.openpty()
        self.addCleanup(os.close, master)
        self.addCleanup(os.close, terminal)
        self.fails(f"{SAVE} -", 2, "is a terminal", stdout=terminal)
        self.fails(f"{VERIFY} -", 2, "is a terminal", stdin=terminal)
        self.fails(f"{SAVE} - >&-", 2, "is closed")
        self.fails(f"{SAVE} - --keep 2", 2, "needs a directory")
        self.fails(f"mkfifo pipe && {SAVE} pipe", 2, "not a regular file; use -")
        self.fails("lockd salvage data - --accept-lost-grants", 2, "cannot write to stdout")
        self.assertIn("would damage the backup", self.shell(f"{SAVE} - 2>&1", 2).stdout)
        self.assertFalse((self.cluster.folder / "-").exists())

    def test_verify_rejects_what_cannot_be_restored(self):
        self.shell(f"{SAVE} backup")
        damaged = bytearray((self.cluster.folder / "backup").read_bytes())
        damaged[-50] ^= 1
        (self.cluster.folder / "damaged").write_bytes(damaged)
        for file in ("damaged", "<(head -c -1 backup)", "<(cat backup backup)", "<(gzip <backup)", "/dev/null", "/dev/zero"):
            self.fails(f"{VERIFY} {file}", 4, r"at offset \d+: incomplete or damaged")
        self.shell("lockd restore backup --data-dir restored")
        self.fails(f"{VERIFY} restored/snapshots/*", 4, "not a backup")
        self.fails(f"{VERIFY} .", 4, "Is a directory")
        self.fails(f"{VERIFY} missing", 1, "missing: No such file")


if __name__ == "__main__":
    unittest.main()
