"""Tests for a client whose addresses lead to more than one cluster."""
import asyncio
import contextlib
import json
import shutil
import unittest
from collections.abc import Callable
from unittest import mock

import lockd
from fake_node import SILENT, FakeNode, hello
from lockd.core.wire import HELLO
from nodes import TIMEOUT, Cluster, capture_log, eventually, free_address


class TwoClustersTest(unittest.TestCase):
    def test_follows_a_restore_to_fewer_nodes_and_restarts_its_watch(self) -> None:
        self.enterContext(mock.patch("lockd.core.cluster_probe._FOLLOW_AFTER", 2))
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        cluster.ask("snapshot", "save", "backup")
        client = self.enterContext(lockd.Client([*cluster.endpoints, free_address(self)], ttl=3600, timeout=TIMEOUT))
        for _ in range(20):  # The watch's position is then beyond the restored log.
            client.lock("a").release()
        watch = client.watch("a")
        cluster.restore(0, "backup")
        with self.assertLogs("lockd") as logs:
            self.assertRaisesRegex(lockd.Unavailable, "another cluster", client.lock, "a")
            with client.lock("a", wait=0):
                self.assertEqual([next(watch).kind for _ in range(2)], ["restart", "state"])
        self.assertIn("following a new cluster", str(logs.output))

    def test_watches_report_the_state_of_a_restored_cluster(self) -> None:
        self.check_watches(lambda cluster: cluster.restore(0, "backup"))

    def test_watches_report_the_state_of_a_replaced_cluster(self) -> None:
        def replace(cluster: Cluster) -> None:
            cluster.stop(0)
            shutil.rmtree(cluster.folder / "0")
            cluster.start(0)
            cluster.leader()

        self.check_watches(replace)

    def check_watches(self, change: Callable[[Cluster], object]) -> None:
        """Checks threaded and asyncio watches whose clients do nothing else."""
        self.enterContext(mock.patch("lockd.core.cluster_probe._FOLLOW_AFTER", 1))
        capture_log(self)
        cluster = Cluster(self, 1, "--segment-bytes=1MiB")
        cluster.ask("snapshot", "save", "backup")
        run = self.enterContext(asyncio.Runner()).run
        client, async_client = self.enterContext(lockd.Client(cluster.endpoints)), lockd.AsyncClient(cluster.endpoints)
        self.addCleanup(lambda: run(async_client.close()))

        def hold(name: str) -> None:
            cluster.ask("acquire", name, "--ttl=1h", f"--lease-file={name.replace('/', '-')}")

        def take(watch: lockd.Watch | lockd.AsyncWatch) -> tuple[str, str, bool]:
            events = []

            def has_event() -> bool:
                with contextlib.suppress(lockd.Unavailable):  # until the client follows the new cluster
                    if event := watch.next(1) if isinstance(watch, lockd.Watch) else run(watch.next(1)):
                        events.append(event)
                return bool(events)

            self.assertTrue(eventually(has_event))
            return events[0].kind, events[0].name, watch.has_state

        hold("full/old")
        hold("emptied/old")
        watches: dict[str, list[lockd.Watch | lockd.AsyncWatch]] = {
            prefix: [client.watch(prefix=prefix), async_client.watch(prefix=prefix)] for prefix in ("full/", "emptied/")}
        for prefix, both in watches.items():
            self.assertEqual([take(watch) for watch in both], [("state", f"{prefix}old", True)] * 2)
        change(cluster)
        hold("full/a")
        hold("full/b")
        for watch in watches["full/"]:
            self.assertEqual([take(watch) for _ in range(3)],
                             [("restart", "", False), ("state", "full/a", False), ("state", "full/b", True)])
        self.assertEqual([take(watch) for watch in watches["emptied/"]], [("restart", "", True)] * 2)
        hold("emptied/new")
        self.assertEqual([take(watch) for watch in watches["emptied/"]], [("granted", "emptied/new", True)] * 2)

    def test_refuses_endpoints_of_two_clusters(self) -> None:
        self.enterContext(mock.patch("lockd.core.timers.STRAGGLER_TIMEOUT", TIMEOUT))  # for a loaded machine
        clusters = [Cluster(self, 1, "--segment-bytes=1MiB"), Cluster(self, 1, "--segment-bytes=1MiB")]
        a, b = (cluster.endpoints[0] for cluster in clusters)
        for endpoints in (f"{a},{b}", f"{b},{a}"):
            client = self.enterContext(lockd.Client(endpoints))
            for _ in range(2):
                with self.assertRaises(lockd.Refused) as raised:
                    client.lock("two", wait=0)
                for cluster in clusters:
                    self.assertIn(f"cluster {cluster_id(cluster)}: {cluster.endpoints[0]}", str(raised.exception))
        for cluster in clusters:
            self.assertEqual(json.loads(cluster.ask("sessions", "--json")), [])

        clusters[1].stop(0)
        with client.lock("two", wait=0) as lock:
            self.assertTrue(lock.held)

    def test_does_not_wait_for_dead_or_silent_endpoints(self) -> None:
        silent, node = FakeNode(lambda opcode, request: SILENT), FakeNode()
        self.addCleanup(silent.close)
        self.addCleanup(node.close)
        self.enterContext(mock.patch("lockd.core.timers.DIAL_TIMEOUT", 10 * TIMEOUT))
        with lockd.Client([silent.endpoint, free_address(self), node.endpoint], ttl=3600) as client:
            for _ in range(2):
                client.lock("a", wait=0).release()
        self.assertEqual([hello.cluster_id for hello in node.asked(HELLO)], [0], "the probe is also the connection")

    def test_reports_a_leader_address_that_leads_to_another_cluster(self) -> None:
        other = Cluster(self, 1, "--segment-bytes=1MiB")
        address = other.endpoints[0]
        follower = FakeNode(lambda opcode, request: hello(cluster_id=5, leader=address))  # It cannot relay.
        self.addCleanup(follower.close)
        cause = f"{address}: this node belongs to another cluster, but the client expects 5"
        errors: list[str] = []

        def reports_cause() -> bool:
            """Tries again on each call, because a loaded machine may delay the probe."""
            with lockd.Client(follower.endpoint, timeout=1) as client:
                try:
                    client.lock("a", wait=0).release()
                except lockd.Unavailable as error:
                    errors.append(str(error))
            return any(cause in error and "--client-advertise" in error for error in errors)

        with self.assertLogs("lockd", "WARNING"):
            self.assertTrue(eventually(reports_cause), errors[-1:])
        self.assertEqual(json.loads(other.ask("sessions", "--json")), [])


def cluster_id(cluster: Cluster) -> str:
    return str(json.loads(cluster.ask("status", "--json"))[0]["cluster_id"])


unittest.main()
