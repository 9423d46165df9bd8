"""Real nodes whose files vanish, whose disk hangs, or whose system lacks resources. The argument is the disk shim."""
import errno
import os
import shutil
import subprocess
import sys
import time
import unittest
from unittest import mock

from nodes import BIN, TIMEOUT, Cluster, eventually
from problems_test import SMALL, ProblemTestCase, problems

SHIM = sys.argv.pop()


class OneNode(ProblemTestCase):
    def setUp(self):
        self.cluster = Cluster(self, 1, SMALL)
        self.folder = self.cluster.folder.resolve()
        self.cluster.ask("lock", "a", "--", "true")

    def start(self, faulty, *flags, as_service=False):
        """Starts the node with the shim, which affects the paths that begin with `faulty`."""
        variables = {"LD_PRELOAD": SHIM, "LOCKD_DISK_SHIM_DIRECTORY": str(self.folder / faulty),
                     "LOCKD_DISK_SHIM_CONTROL": str(self.folder / "fault")}
        if as_service:
            variables["NOTIFY_SOCKET"] = str(self.folder / "notify")
        with mock.patch.dict(os.environ, variables):
            self.cluster.start(0, f"--data-dir={self.folder}/0", f"--audit={self.folder}/audit0", *flags)

    def restart(self, faulty):
        self.cluster.stop(0)
        self.start(faulty)
        self.expect_none(self.cluster, 0)

    def in_background(self, *words):
        command = self.enterContext(subprocess.Popen(
            [BIN / "lockctl", "--timeout=1m", "--endpoints", self.cluster.endpoints[0], *words], cwd=self.folder,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(command.kill)
        return command

    def set_fault(self, line):
        (self.folder / "next-fault").write_text(line)
        (self.folder / "next-fault").rename(self.folder / "fault")

    def expect_exit(self, status):
        self.assertEqual(self.cluster.nodes[0].wait(TIMEOUT), status, self.cluster.log(0))

    def expect_log(self, text):
        eventually(lambda: text in self.cluster.log(0) or self.cluster.nodes[0].poll() is not None)
        self.assertIn(text, self.cluster.log(0))


class VanishingFilesTest(OneNode):
    def test_each_kind_of_data_file_is_missed_until_it_is_back(self):
        for _ in range(3):  # The node removes the first snapshot itself.
            self.cluster.ask("lock", "a", "--", "true")
            self.cluster.ask("snapshot", "take")
        data, away = self.folder / "0", self.folder / "away"
        for file in (data / "lock", data / "members", max(data.glob("snapshots/snap-*")), self.cluster.newest_segment(0)):
            os.link(file, away)
            if file.parent == data:
                file.unlink()
            else:
                os.rename(shutil.copy(file, self.folder / "copy"), file)
            self.assertTrue(eventually(lambda: f"{file.name} was" in problems(self.cluster, 0)[1].get("files_missing", "")))
            self.expect_cluster(self.cluster, 0, "files_missing on node 1")
            away.rename(file)
        self.expect_none(self.cluster, 0)

    def test_the_audit_log_follows_its_path(self):
        audit = self.folder / "audit0"
        audit.unlink()
        self.cluster.ask("settings", "set", "locks_max=99")
        self.assertTrue(eventually(lambda: audit.exists() and self.cluster.audit("change-settings")))
        self.expect_log("was deleted or moved")
        audit.rename(self.folder / "rotated")
        self.assertTrue(eventually(audit.exists))

    def test_logs_that_cannot_be_reopened_are_reported(self):
        (self.folder / "link").symlink_to("missing/audit")
        (self.folder / "link").rename(self.folder / "audit0")
        (self.folder / "log0").unlink()
        self.assertIn("audit0", self.expect(self.cluster, 0, "audit_failing", 200))
        self.expect(self.cluster, 0, "log_deleted", 200)
        self.cluster.ask("settings", "set", "locks_max=99")
        self.assertTrue(eventually(lambda: self.cluster.metric(0, "audit_lines_dropped_total") > 0))


class BackupTest(OneNode):
    def test_only_a_backup_sets_the_time_of_the_last_backup(self):
        self.cluster.ask("snapshot", "take")
        self.assertEqual(self.cluster.metric(0, "last_backup_timestamp_seconds"), 0)
        before = int(time.time())
        self.cluster.ask("snapshot", "save", "backup")
        self.assertTrue(before <= self.cluster.metric(0, "last_backup_timestamp_seconds") <= time.time())


class HangingDiskTest(OneNode):
    def test_a_hanging_snapshot_is_reported(self):
        self.restart("0/snapshots")
        self.set_fault("sync-delay-ms 600000")
        self.in_background("snapshot", "take")
        self.assertTrue(eventually(lambda: "snapshot" in problems(self.cluster, 0)[1].get("disk_stalled", "")))
        self.cluster.ask("lock", "a", "--", "true")
        self.set_fault("")
        self.expect_none(self.cluster, 0)

    def test_the_node_stops_although_a_log_write_hangs(self):
        self.restart("0/wal")
        self.set_fault("sync-delay-ms 600000")
        self.in_background("settings", "set", "locks_max=99")
        self.assertTrue(eventually(lambda: "disk_stalled" in problems(self.cluster, 0)[1]))
        self.cluster.nodes[0].terminate()
        self.expect_exit(15)
        self.set_fault("")
        self.cluster.start(0)
        self.cluster.ask("lock", "a", "--", "true")


class ShortageTest(OneNode):
    def test_a_service_exits_with_a_status_that_allows_a_restart(self):
        self.cluster.ask("snapshot", "take")
        self.cluster.stop(0)
        for faulty in ("0/lock", "0/members", "0/wal/wal-", "0/snapshots/snap-", "audit0"):
            for error in (errno.ENFILE, errno.ENOMEM, errno.ENOSPC):
                with self.subTest(faulty=faulty, error=error):
                    self.set_fault(f"open-error {error}")
                    self.start(faulty, as_service=True)
                    self.expect_exit(18)
        self.set_fault(f"open-error {errno.EIO}")
        self.start("0/wal/wal-", as_service=True)
        self.expect_exit(14)

    def test_without_a_service_manager_the_start_waits(self):
        self.cluster.stop(0)
        self.set_fault(f"open-error {errno.ENFILE}")
        self.start("0/wal/wal-", "--start-retry=1m")
        self.expect_log("Too many open files in system; retrying")
        self.set_fault("")
        self.cluster.ask("lock", "a", "--", "true")

    def test_a_running_node_waits(self):
        self.restart("0/")
        self.set_fault(f"open-error {errno.ENOMEM}")
        backup = self.in_background("snapshot", "save", "backup")
        self.expect_log("Cannot allocate memory; retrying")
        self.set_fault("")
        self.assertEqual(backup.wait(TIMEOUT), 0)

    def test_a_stop_ends_the_wait(self):
        self.restart("0/")
        self.set_fault(f"open-error {errno.EMFILE}")
        self.in_background("snapshot", "take")
        self.expect_log("Too many open files; retrying")
        self.cluster.nodes[0].terminate()
        self.expect_exit(18)

    def test_the_reader_of_the_audit_pipe_starts_later(self):
        self.cluster.stop(0)
        pipe = self.folder / "audit0"
        pipe.unlink()
        os.mkfifo(pipe)
        self.start("nothing", as_service=True)
        self.expect_exit(18)
        self.start("nothing", "--start-retry=1m")
        self.expect_log("the pipe has no reader; retrying")
        with open(pipe) as reader:
            self.cluster.ask("settings", "set", "locks_max=99")
            self.assertIn("change-settings", reader.readline())


unittest.main()
