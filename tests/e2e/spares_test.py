"""Spare connections harm neither a node's other clients nor the command of lockctl.

tests/conformance/spares_test.py tests the rules that all clients follow.
"""
import contextlib
import os
import signal
import socket
import time

from lockctl_runs import STEADY, run_side_by_side
from lockd import lock_pb2 as pb
from lockd.core import wire
from nodes import TIMEOUT
from raw_connection import RawConnection
from spares_fixture import HOSTS, PORTS, SparesTestCase


def descriptors(limit):
    return "prlimit", f"--nofile={limit}"


class SparesTest(SparesTestCase):
    def dial(self, node):
        return self.enterContext(socket.create_connection((HOSTS[node], PORTS[node]), TIMEOUT))

    def assert_serves(self, node, opcode, request):
        """Sends a request of `app` on a new connection, which stays open."""
        connection = self.enterContext(contextlib.closing(RawConnection(self.dial(node), self.hosts.tls("app"))))
        reply = connection.call(opcode, request)
        self.assertNotIsInstance(reply, pb.Error, reply)

    def assert_at_best(self, measure, limit):
        """A loaded machine can slow a client down until it dials again, so one good attempt is enough."""
        results = []
        while len(results) < 8 and min(results, default=limit + 1) > limit:
            results.append(measure())
        self.assertLessEqual(min(results), limit, results)

    # Handshakes

    def test_after_a_pause_new_clients_wait_unless_a_crowd_has_closed_its_connections(self):
        node, context = self.followers[0], self.hosts.tls("app")

        def first_reply_after_a_pause(closed):
            crowd = [RawConnection(self.dial(node), context) for _ in range(120)]
            self.hosts.nodes[node].send_signal(signal.SIGSTOP)
            time.sleep(3.5)
            for connection in crowd[:closed]:
                connection.close()
            newcomer = self.dial(node)
            began = time.monotonic()
            self.hosts.nodes[node].send_signal(signal.SIGCONT)
            crowd.append(RawConnection(newcomer, context))
            took = time.monotonic() - began
            for connection in crowd:
                connection.close()
            self.wait_for(lambda: self.hosts.metric(node, "client_connections") < 5)
            return took

        self.assertGreaterEqual(first_reply_after_a_pause(closed=0), 0.5)
        self.assert_at_best(lambda: first_reply_after_a_pause(closed=20), 0.49)

    # Limits of the nodes

    def test_spares_do_not_fill_a_node_and_give_way_when_its_sockets_run_out(self):
        hosts, small, sessions = self.hosts, self.followers[0], 8
        self.restart(small, "--client-connections-max=6")
        crowd = self.crowd(sessions)
        crowd.ask("lock")
        self.await_spares(crowd, sessions)
        spares = crowd.ports(small)
        self.assertGreaterEqual(hosts.metric(small, "client_connections"), sessions)
        time.sleep(3)  # The node reviews its problems periodically.
        self.assertNotRegex(hosts.get(small, "/metrics")[1], r'problem\{code="connection_limit\w+"\} 1')
        self.assertNotIn("client connections", hosts.get(small, "/health")[1] + hosts.ask("health") + hosts.log(small))

        for command in "get job0 --stale", "status", "sessions":
            hosts.ask(*command.split(), "--endpoints", hosts.endpoints[small])
        # A full node would refuse these two.
        self.assert_serves(small, wire.OPEN, pb.OpenSessionRequest(nonce=os.urandom(16), ttl_ms=600_000, owner_id=b"raw"))
        self.assert_serves(small, wire.WATCH, pb.WatchRequest(name=b"idle"))
        self.assertEqual(crowd.ports(small), spares)

        for _ in range(100):
            self.dial(small)
        self.wait_for(self.spares, [0, sessions])
        self.wait_for(lambda: hosts.metric(small, 'problem{code="connection_limit_reached"}'), 1)
        hosts.ask("get", "job0", "--stale", "--endpoints", hosts.endpoints[small])
        self.assertEqual([crowd.ask("look"), crowd.ask("ask")], [f"held {sessions}", f"served {sessions}"])
        crowd.finish()

    def test_spares_take_no_seat_of_the_quota_and_are_declined_silently(self):
        hosts, node, sessions, quota = self.hosts, self.followers[0], 5, 2
        crowd = self.crowd(sessions)
        crowd.ask("lock")
        self.await_spares(crowd, sessions)
        self.set_policy(more=f'[[quota]]\nwho = ["app"]\nconnections = {quota}\n')
        self.restart(node)  # A new quota does not affect open connections.
        self.wait_for(self.spares, [quota, sessions])
        self.wait_for(lambda: (self.spares(), len(crowd.ports(node))), ([quota, sessions], quota))

        declined = RawConnection(self.dial(node), hosts.tls("app"), features=wire.FEATURE_SPARE | wire.FEATURE_POLL)
        self.addCleanup(declined.close)
        for _ in range(quota):
            self.assert_serves(node, wire.WATCH, pb.WatchRequest(name=b"idle"))
        self.assertEqual([hosts.metric(each, "quota_refusals_total") for each in range(3)], [0, 0, 0])
        self.assertEqual(hosts.audit("quota") + hosts.audit("denied"), [])
        self.assertEqual(crowd.ask("look"), f"held {sessions}")
        crowd.finish()

    # Limits of the process

    def test_spares_leave_lockctl_the_descriptors_for_its_command(self):
        def lock(limit, *flags):
            return self.lock(f"job{limit}{len(flags)}", *STEADY, *flags, "--", "true", prefix=descriptors(limit))

        alone = "--endpoints", self.hosts.endpoints[self.leader]  # A short command with one endpoint has no spares.
        least = next(limit for limit in range(32, 3, -1) if lock(limit - 1, *alone).wait(TIMEOUT) != 0)
        for limit in range(least, least + 3):
            lock(limit).finish()


run_side_by_side(SparesTest)
