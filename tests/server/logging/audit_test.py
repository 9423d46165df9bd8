"""Checks what the audit log and the node's log contain and must never contain, with real processes and TLS."""
import hashlib
import json
import os
import signal
import socket
import time
import unittest

import lockd
from lockd import lock_pb2 as pb
from lockd.core import wire
from nodes import SecureCluster, eventually
from raw_connection import RawConnection

UNLOCK, END_SESSION = 71, 72


class AuditTest(unittest.TestCase):
    def audited(self, cluster: SecureCluster, event: str, **fields: str) -> None:
        def lines() -> list[dict[str, str]]:
            return [line for line in cluster.audit(event) if fields.items() <= line.items()]

        self.assertTrue(eventually(lines), cluster.audit(event))
        self.assertEqual(len(lines()), 1)

    def connect(self, cluster: SecureCluster, who: str, node: int = 0) -> RawConnection:
        host, port = cluster.endpoints[node].split(":")
        connection = RawConnection(socket.create_connection((host, int(port))), cluster.tls(who))
        self.addCleanup(connection.close)
        return connection

    def test_changes_denials_and_ends_have_a_line_each(self) -> None:
        cluster = SecureCluster(self, 1, "--log-format=json")
        cluster.set_policy()
        lock = cluster.client("billing-cron").lock('billing/"a"\n')
        name = 'billing/"a"\\x0a'
        cluster.ask("unlock", name, "--now", "--reason", "it hangs")
        cluster.ask("settings", "set", "locks_max=99")
        cluster.ask("snapshot", "save", "backup")
        cluster.lockctl("member", "remove", "7")
        cluster.lockctl("get", "secret", "--trace-id=job-17", who="billing-cron")
        self.audited(cluster, "denied", principal="billing-cron", verb="read", name="secret", trace_id="job-17")
        self.audited(cluster, "set-policy", principal="admin", result="done", node="1")
        self.audited(cluster, "unlock", principal="admin", name=name, reason="it hangs", result="freed")
        self.audited(cluster, "ended", principal="billing-cron", name=name, token=str(lock.token), reason="revoked")
        self.audited(cluster, "change-settings", settings='settings { name: "locks_max" value: 99 }')
        self.audited(cluster, "change-members", action="remove", node_id="7", result="no_such_member")
        self.audited(cluster, "read-snapshot", principal="admin")
        self.assertEqual(cluster.audit("granted"), [])

        cluster.ask("lock", "billing/b", "--trace-id=job-18", "--value=private", "--", "true", who="billing-cron")
        self.assertTrue(eventually(lambda: "close-session" in cluster.log(0)))
        traced = {"trace_id": "job-18", "name": "billing/b", "result": "granted", "node": "1"}
        self.assertTrue(any(traced.items() <= json.loads(line).items() for line in cluster.log(0).splitlines()))
        self.assertIn('"term":"', cluster.log(0))
        self.assertEqual(cluster.audit("released"), [])
        written = cluster.log(0) + (cluster.folder / "audit0").read_text()
        key = (cluster.folder / "node.key").read_text().splitlines()[1]
        for secret in (cluster.token(), hashlib.sha256(cluster.token().encode()).hexdigest(), key, "sha256", "nonce", "private"):
            self.assertNotIn(secret, written)

    def test_the_denials_of_a_loop_are_counted_instead_of_written(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.set_policy()
        client, started = cluster.client("billing-1"), time.monotonic()
        for _ in range(500):
            self.assertRaises(lockd.Denied, client.get, "biling/a")
        cluster.lockctl("get", "secret", who="billing-2")
        self.audited(cluster, "denied", principal="billing-2")
        cluster.lockctl("member", "remove", "1", who="billing-1")
        self.audited(cluster, "denied", request="change-members")
        time.sleep(10)
        cluster.lockctl("get", "last", who="billing-1")
        self.audited(cluster, "denied", name="last")
        lines = [line for line in cluster.audit("denied") if line["principal"] == "billing-1"]
        self.assertLessEqual(len(lines), 21 + (time.monotonic() - started) / 10)
        self.assertEqual(sum(1 + int(line.get("omitted", 0)) for line in lines), 502)

    def test_a_loop_of_failing_requests_hides_no_change(self) -> None:
        cluster = SecureCluster(self, 1)
        for _ in range(130):
            cluster.lockctl("session", "end", "55")
        for _ in range(20):
            cluster.lockctl("member", "remove", "1")
        cluster.ask("settings", "set", "locks_max=99")
        self.audited(cluster, "change-settings")
        self.assertIn(len(cluster.audit("end-session")), range(100, 130))
        self.assertLess(len(cluster.audit("change-members")), 20)

    def test_denials_hide_no_backup_and_no_unknown_token(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["snapshot"]\nnames = [""]\n')
        denied = {"shop": (END_SESSION, pb.EndSessionRequest(session_id=55)), "anonymous": (wire.GET, pb.GetLockRequest(name=b"a"))}
        for who, request in denied.items():
            connection = self.connect(cluster, who)
            for _ in range(130):
                self.assertEqual(connection.call(*request).code, pb.ERROR_CODE_PERMISSION_DENIED)
        (cluster.folder / "guess.token").write_text("0" * len(cluster.token()))
        cluster.lockctl("get", "secret", who="guess")
        cluster.ask("snapshot", "save", "backup", who="shop")
        self.audited(cluster, "read-snapshot", principal="shop")
        self.audited(cluster, "denied", principal="a client with an unknown token")

    def test_denials_hide_no_request_that_may_have_taken_effect(self) -> None:
        cluster = SecureCluster(self, 2, "--election-timeout-min=1s", "--election-timeout-max=2s")
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["unlock"]\nnames = ["shop/"]\n')
        leader = cluster.leader()
        connection = self.connect(cluster, "shop", leader)
        for _ in range(130):
            connection.call(END_SESSION, pb.EndSessionRequest(session_id=55))
        cluster.kill(1 - leader)
        connection.call(UNLOCK, pb.UnlockRequest(name=b"shop/1"))
        self.audited(cluster, "unlock", principal="shop", result="unknown")

    def test_the_lines_of_lost_holds_are_limited_too(self) -> None:
        cluster = SecureCluster(self, 1)
        client = cluster.client("shop")
        self.enterContext(self.assertLogs("lockd"))

        def lose(requests: int) -> bool:
            locks = [client.lock([f"{i}/{k}" for k in range(64)], max_hold=3) for i in range(requests)]
            self.assertTrue(eventually(lambda: cluster.metric(0, "locks") == 0))
            for lock in locks:
                self.assertRaises(lockd.LockLost, lock.release)
            return '"omitted"' in (cluster.folder / "audit0").read_text()

        self.assertFalse(lose(1500))
        lose(100)
        self.assertTrue(eventually(lambda: lose(1)))

    def test_a_denial_names_what_was_attempted(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["lock"]\nnames = ["shop/"]\n')
        cluster.client("admin").lock("shop/1")
        waited = cluster.lockctl("lock", "shop/1", "--wait=1s", "--", "true", who="shop")
        self.assertIn("held by another client", waited.stderr)
        for command in ("unlock shop/1", "session end --principal admin"):
            self.assertEqual(cluster.lockctl(*command.split(), who="shop").returncode, 4)
        self.assertEqual(cluster.lockctl("snapshot", "save", "backup", who="anonymous").returncode, 4)
        self.audited(cluster, "denied", request="take-snapshot")
        self.assertEqual([(line["request"], line["verb"]) for line in cluster.audit("denied")],
                         [("unlock", "unlock"), ("end-session", "unlock"), ("take-snapshot", "snapshot")])

    def test_each_denied_lock_is_audited_once(self) -> None:
        cluster = SecureCluster(self, 1)
        cluster.set_policy('[[rule]]\nwho = ["shop"]\nmay = ["lock"]\nnames = ["shop/"]\n')
        for flags in ([], [], ["--at-least=1s"]):  # The last acquire is not part of its open.
            self.assertIn("permission denied", cluster.lockctl("lock", "other", *flags, "--", "true", who="shop").stderr)
        cluster.lockctl("get", "last", who="shop")
        self.audited(cluster, "denied", name="last")
        self.assertEqual([line["name"] for line in cluster.audit("denied")], ["other"] * 3 + ["last"])

    def test_no_text_of_a_client_forges_a_field_of_the_text_log(self) -> None:
        cluster = SecureCluster(self, 1)
        forged = 'j" principal=admin'
        cluster.ask("lock", forged, "--trace-id", forged, "--at-least=1h", "--", "true", who="shop")
        cluster.ask("unlock", forged, "--reason", forged, "--trace-id=job-17", who="shop")
        self.assertTrue(eventually(lambda: "an operator unlocks" in cluster.log(0)))
        log = cluster.log(0)
        for expected in (r'trace_id="j\x22 principal\x3dadmin"', "trace_id=job-17 ", "principal=shop "):
            self.assertIn(expected, log)
        self.assertNotIn("principal=admin", log)

    def test_grants_are_written_once_across_rotation_and_restart(self) -> None:
        cluster = SecureCluster(self, 1, "--audit-grants=on")
        cluster.ask("lock", "before", "--", "true", who="shop")
        self.audited(cluster, "granted", principal="shop", name="before", mode="exclusive")
        self.audited(cluster, "released", name="before", token=cluster.audit("granted")[0]["token"])
        file = cluster.folder / "audit0"
        file.rename(cluster.folder / "rotated")
        cluster.nodes[0].send_signal(signal.SIGHUP)
        self.assertTrue(eventually(file.exists))
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        cluster.ask("lock", "between", "--", "true")
        cluster.stop(0)
        cluster.start(0)
        cluster.ask("lock", "after", "--", "true")
        cluster.stop(0)
        for event in ("granted", "released"):
            self.assertEqual([line["name"] for line in cluster.audit(event)], ["between", "after"])

    def test_a_dash_is_standard_output_which_has_nothing_else(self) -> None:
        cluster = SecureCluster(self, 1, "--audit=-")
        cluster.ask("settings", "set", "locks_max=99")
        cluster.nodes[0].send_signal(signal.SIGHUP)  # opens the audit log again
        self.assertTrue(eventually(lambda: "SIGHUP" in cluster.log(0)))
        cluster.ask("settings", "set", "locks_max=98")
        cluster.stop(0)
        lines = map(json.loads, (cluster.folder / "output0").read_text().splitlines())
        self.assertEqual([(line["event"], line["principal"]) for line in lines], [("change-settings", "admin")] * 2)
        self.assertFalse((cluster.folder / "-").exists())

    def test_a_reader_that_stands_still_holds_up_nothing(self) -> None:
        cluster = SecureCluster(self, 1, "--audit-grants=on")
        cluster.stop(0)
        pipe = cluster.folder / "audit0"
        pipe.unlink()
        os.mkfifo(pipe)
        reader = self.enterContext(open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)))
        cluster.start(0)
        names = [str(i) + "\x01" * 1000 for i in range(32)]  # 160 KB of lines
        for _ in range(60):
            cluster.ask("lock", *names, "--", "true")
        self.assertTrue(eventually(lambda: cluster.metric(0, "audit_lines_dropped_total") > 0))
        cluster.ask("settings", "set", "locks_max=99")
        os.set_blocking(reader.fileno(), True)
        events = iter(lambda: json.loads(reader.readline())["event"], "dropped")
        self.assertEqual(set(events), {"granted", "released", "change-settings"})
        cluster.ask("lock", *names, "--", "true")  # the pipe is full again
        cluster.stop(0)


unittest.main()
