"""Tests backups in shell pipelines, and lockctl after a restore."""
import json
import os
import re
import subprocess
import unittest
from pathlib import Path

from fake_node import HANG_UP, READ_SNAPSHOT, TAKE_SNAPSHOT, FakeNode
from lockctl_runs import HOLD, SMALL_LOG, STEADY, LockctlTest
from lockd import lock_pb2 as pb
from lockd.core.wire import crc32c
from nodes import BIN, TIMEOUT, Cluster, free_address

SAVE = "lockctl --timeout 30s snapshot save"
VERIFY = "lockctl snapshot verify"
NEWER = b"lockdsnp\x63\x00" + bytes(range(256)) * 400  # Content of version 99.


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

    def test_a_backup_that_the_shell_redirects_to_a_file_is_private(self):
        self.shell(f"umask 022 && {SAVE} - >backup && {VERIFY} backup")
        self.assertEqual((self.cluster.folder / "backup").stat().st_mode & 0o777, 0o600)

    def test_files_are_written_through_symbolic_links(self):
        self.shell("mkdir volume links && ln -s ../volume/backup links/second && ln -s links/second link")
        self.shell(f"{SAVE} link && test -L link && {VERIFY} volume/backup && : >link")
        self.fails(f"{SAVE} link", 2, "exists")
        self.shell(f"{SAVE} link --force && test -L link && {VERIFY} volume/backup")
        self.cluster.stop(0)
        self.shell(": >link && lockd salvage */wal/.. link --force --accept-lost-grants")
        self.shell(f"test -L link && {VERIFY} volume/backup")
        self.fails(f"ln -s unmounted/backup dangling && {SAVE} dangling", 2, "unmounted does not exist")
        self.fails(f"ln -s loop loop && {SAVE} loop --force", 2, "symbolic links")

    def test_restore_reads_pipes_and_names_a_compressed_file(self):
        self.shell(f"{SAVE} backup && gzip -k backup")
        restore = "lockd restore --segment-bytes 1MiB --data-dir restored"
        for file in ("- <backup", "- < <(gzip -d <backup.gz)", "/dev/stdin <backup", "<(cat backup)"):
            self.assertIn("0 held locks", self.shell(f"{restore} {file} && rm -r restored").stdout)
        for file in ("backup.gz", "- <backup.gz"):
            self.fails(f"{VERIFY} {file}", 4, "is compressed.*gzip -d")
            self.fails(f"{restore} {file}", 14, "is compressed.*gzip -d")
        self.fails(f"head -c -1 backup | {restore} -", 14, "stdin at offset")
        self.fails(f"{restore} - </dev/null", 14, "stdin is empty")
        self.assertFalse((self.cluster.folder / "restored").exists())

    def test_the_printed_command_ends_only_the_delays_of_the_restore(self):
        self.cluster.ask("lock", "done", "--at-least=1h", "--", "true")
        for holder in range(5):  # The holds fill more than one page.
            self.cluster.ask("acquire", "common", *(f"{holder}/{number}" for number in range(30)), "--shared", "--ttl=1h",
                             f"--lease-file=lease{holder}")
        self.shell(f"{SAVE} backup")
        report = self.cluster.restore(0, "backup")
        self.assertIn("the longest TTL", report)
        command = re.search(r"(?m)^  (lockctl .*)$", report)[1]
        reader = self.start("lock", "common", "--shared", *STEADY, *HOLD)
        waiter = self.start("lock", "4/0", "--", "true")
        self.await_waiters(2)
        self.fails(command.replace("--now", ""), 2, "needs --now")
        self.fails(f"{command} common", 2, "cannot be combined")
        self.assertEqual(self.shell(command).stdout, "ended 5 holds\n")
        waiter.exits(0)
        reader.expect("up\n")
        self.assertEqual([(lock["lock_id"], lock["status"]) for lock in self.read("list")], [("common", "held"), ("done", "delayed")])
        self.assertEqual(json.loads(self.shell(f"{command} --json").stdout), {"holds_ended": 0})

    def test_a_restore_counts_no_markers_and_lists_blocked_locks_as_delayed(self):
        self.cluster = Cluster(self, 1, SMALL_LOG, "--feature-level-max=6")  # Level 7 grants nothing beside such holds.
        self.hold("held")
        self.hold("shared", "--shared")
        self.hold("shared", "--shared")
        self.shell(f"lockctl once job --every 1h -- true && {SAVE} backup")
        self.assertIn("2 of 2 locks", self.shell(f"{Path(__file__).parents[4]}/tools/package/lockd-restore-drill backup").stdout)
        self.assertIn(" 2 held locks", self.cluster.restore(0, "backup"))
        listed = json.loads(self.shell("lockctl list --json --timeout 30s").stdout)
        self.assertEqual({lock["status"] for lock in listed} | {self.read("get", "shared")["status"]}, {"delayed"})
        self.assertEqual({lock["holders"][0]["state"] for lock in listed}, {"delayed"})
        self.assertRegex(self.shell("lockctl list shared").stdout, r"(?<!oldest) delayed")
        self.hold("shared", "--shared")
        self.assertEqual([lock["status"] for lock in self.read("list", "shared")], ["held"])
        self.assertIn("oldest delayed", self.shell("lockctl list shared").stdout)
        self.assertIn("from before a restore", self.shell("lockctl get held").stdout)
        self.assertIn("before a restore", self.shell("lockctl lock held --try -- true", 124).stderr)
        self.assertIn("before a restore", self.shell("lockctl unlock held").stdout)

    def test_the_printed_command_is_refused_by_a_cluster_that_was_not_restored(self):
        self.hold("live")
        report = self.shell(f"{SAVE} backup && lockd restore backup --segment-bytes 1MiB --data-dir restored").stdout
        self.fails(re.search(r"(?m)^  (lockctl .*)$", report)[1], 4, "not the restored cluster")
        self.assertEqual(self.read("get", "live")["status"], "held")

    def test_a_watch_position_from_before_a_restore_is_a_gap(self):
        def first_event(*words):
            watch = self.start("watch", "a", "--json", *words).expect("\n")
            watch.process.terminate()
            return json.loads(watch.out.splitlines()[0])

        self.shell(f"{SAVE} backup && lockctl lock a -- true")
        old = first_event()
        self.cluster.restore(0, "backup")
        while self.read("get", "a")["applied_index"] <= old["index"]:
            self.cluster.ask("lock", "a", "--", "true")
        state = first_event("--from", old["position"])
        self.assertEqual((state["event"], state["starts_over"]), ("state", True))
        self.cluster.ask("lock", "a", "--", "true")
        for position in (state["position"], str(state["index"])):
            self.assertEqual(first_event("--from", position)["event"], "granted")
        for position in ("1@", "@1", "1@0", "0@1", "1@2@3"):
            self.fails(f"lockctl watch --from {position}", 2, "is not INDEX@CLUSTER")

    def test_a_running_watch_follows_a_restore(self):
        self.shell(f"{SAVE} backup")
        self.hold("a")
        watch = self.start("watch", "a", "--json", "--timeout=1s").expect('"status":"held"')
        self.cluster.restore(0, "backup")
        before, *_, after = map(json.loads, watch.expect('"status":"free"').out.splitlines())
        self.assertTrue(after["starts_over"])
        self.assertNotEqual(*(event["position"].split("@")[1] for event in (before, after)))

    def test_a_slow_reader_of_a_non_blocking_pipe_gets_everything(self):
        for holder in range(10):
            self.hold(*(f"{holder}/{number}/".ljust(1000, "x") for number in range(10)))
        self.shell(f"(dd oflag=nonblock count=0 && {SAVE} -) | dd bs=1 | {VERIFY} -")

    def test_other_names_of_stdout_and_a_dead_first_endpoint(self):
        self.shell(f"{SAVE} /dev/stdout | {VERIFY} -")
        self.shell(f"{SAVE} /dev/fd/1 --force >backup && {VERIFY} backup")
        self.shell(f"{SAVE} ./- && {VERIFY} ./-")
        self.shell(f"{SAVE} - --endpoints {free_address(self)},$LOCKD_ENDPOINTS | {VERIFY} -")

    def test_endpoints_of_two_clusters_are_refused(self):
        endpoints = f"--endpoints {Cluster(self, 1).endpoints[0]},$LOCKD_ENDPOINTS"
        for command in f"{SAVE} backups --keep 2", "lockctl snapshot take":
            self.fails(f"{command} {endpoints}", 4, "clusters")
        self.assertEqual(list(self.cluster.folder.glob("backups/*")), [])

    def test_a_backup_that_is_not_delivered_is_an_error(self):
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        self.fails(f"{SAVE} -", 4, "Broken pipe", stdout=writer)
        self.fails(f"{SAVE} - >/dev/full", 4, "No space left")
        self.fails(f"{SAVE} - --timeout 100ms --endpoints {free_address(self)}", 3, "no snapshot was saved")

    def test_only_a_saved_backup_counts(self):
        for target in ("backup", "- >backup"):
            self.cluster = Cluster(self, 1)
            self.fails(f"{SAVE} - >/dev/full", 4, "No space left")
            # Before main, ThreadSanitizer writes a file into TMPDIR, if that exists.
            self.fails(f"ulimit -f 0; TMPDIR=missing {SAVE} backup", 4, "File too large")
            self.assertEqual(self.cluster.metric(0, "last_backup_timestamp_seconds"), 0)
            self.assertNotIn("warning", self.shell(f"{SAVE} {target} && {VERIFY} backup").stderr)
            self.assertGreater(self.cluster.metric(0, "last_backup_timestamp_seconds"), 0)

    def node_with(self, content, checksum=None, on_read=lambda request: None):
        """Returns a node that serves this snapshot content. `on_read` may replace the reply to a read."""
        described = pb.SnapshotDescription(index=7, term=1, bytes=len(content), checksum=checksum or crc32c(content))

        def script(opcode, request):
            if opcode == TAKE_SNAPSHOT:
                return pb.TakeSnapshotReply(snapshot=described, node_id=1, cluster_id=5, cluster_name=b"next")
            if opcode == READ_SNAPSHOT:
                return on_read(request) or pb.ReadSnapshotReply(result=pb.READ_SNAPSHOT_RESULT_READ,
                                                                content=content[request.offset:][:40_000])
            return None

        node = FakeNode(script)
        self.addCleanup(node.close)
        return node

    def test_a_newer_format_is_saved_with_a_warning(self):
        node = self.node_with(NEWER)
        save = f"{SAVE} --stale --endpoints {node.endpoint}"
        saved = self.shell(f"{save} backup")
        self.assertRegex(saved.stdout, r"^file +backup, \d+ bytes, checksum only\n")
        self.assertRegex(saved.stderr, "warning: only the backup's checksum was verified.*upgrade lockctl")
        self.assertIn(NEWER[:1000], (self.cluster.folder / "backup").read_bytes())
        self.assertEqual([read.is_saved for read in node.asked(READ_SNAPSHOT)], [False, False, False, True])
        self.fails(f"{VERIFY} backup", 4, "use a newer version")
        self.assertIn('"checksum_only":true', self.shell(f"{save} - --json >piped").stderr)
        self.shell(f"{save} --keep 1 rotated && {save} --keep 1 rotated")
        self.assertEqual(len(os.listdir(self.cluster.folder / "rotated")), 1)

    def test_a_damaged_download_is_neither_saved_nor_confirmed(self):
        for node, message in ((self.node_with(NEWER, checksum=1), "wrong checksum"),
                              (self.node_with(b"lockdsnp\x05\x00" + bytes(100)), "does not contain a valid state")):
            self.fails(f"{SAVE} --stale --endpoints {node.endpoint} backup", 4, message)
            self.assertEqual(list(self.cluster.folder.glob("backup*")), [])
            self.assertFalse(any(read.is_saved for read in node.asked(READ_SNAPSHOT)))

    def test_a_backup_whose_confirmation_fails_is_kept(self):
        node = self.node_with(NEWER, on_read=lambda request: request.is_saved and HANG_UP)
        saved = self.shell(f"lockctl snapshot save --timeout 3s --stale --endpoints {node.endpoint} backup && test -s backup")
        self.assertIn("the backup is saved, but the node's metrics may not count it", saved.stderr)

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
        self.fails("lockd salvage data pipe --force --accept-lost-grants", 2, "a pipe or a device")
        self.fails("lockctl policy token alice -", 2, "cannot write the access token to stdout")
        self.fails("lockd restore - --data-dir restored", 12, "is a terminal", stdin=terminal)
        self.assertIn("would damage the backup", self.shell(f"{SAVE} - 2>&1", 2).stdout)
        self.assertFalse((self.cluster.folder / "-").exists())

    def test_verify_rejects_what_cannot_be_restored(self):
        self.shell(f"{SAVE} backup")
        damaged = bytearray((self.cluster.folder / "backup").read_bytes())
        damaged[-50] ^= 1
        (self.cluster.folder / "damaged").write_bytes(damaged)
        for file in ("damaged", "<(head -c -1 backup)", "<(cat backup backup)", "/dev/zero"):
            self.fails(f"{VERIFY} {file}", 4, r"at offset \d+: incomplete or damaged")
        self.shell("lockd restore backup --data-dir restored")
        self.fails(f"{VERIFY} restored/snapshots/*", 4, "not a backup")
        self.fails(f"{VERIFY} .", 4, "Is a directory")
        self.fails(f"{VERIFY} missing", 1, "missing: No such file")


if __name__ == "__main__":
    unittest.main()
