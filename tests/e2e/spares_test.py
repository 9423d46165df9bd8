"""Spare connections cost few handshakes, and harm neither other clients nor their own process."""
import contextlib
import json
import os
import signal
import socket
import time

from lockctl_runs import STEADY, run_side_by_side
from lockd import lock_pb2 as pb
from lockd.core import wire
from nodes import TIMEOUT
from raw_connection import RawConnection
from spares_fixture import HOSTS, PORTS, SYN_SENT, SparesTestCase

SPARES_MAX = 64  # of one process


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

    def assert_one_spare_each(self, endpoints):
        holder = self.hold("job", "--endpoints", endpoints)
        self.await_spares(holder)
        self.assert_dials_end()
        self.assertEqual([len(holder.ports(node)) for node in range(3)], [1, 1, 1])
        self.assertEqual([self.hosts.metric(node, "spare_connections") for node in (self.leader, *self.followers)], [0, 1, 1])
        holder.finish()
        self.wait_for(self.spares, [0, 0])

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

    def test_a_short_command_makes_one_handshake_for_each_endpoint(self):
        def count(endpoints):
            before = self.handshakes()
            self.lock("job", "--endpoints", ",".join(endpoints), "--", "true").finish()
            time.sleep(0.5)  # A node may finish a handshake after the client's exit.
            self.assertGreater(self.handshakes(), before)
            return self.handshakes() - before

        self.assert_at_best(lambda: count([self.hosts.endpoints[self.leader]]), 1)
        self.assert_at_best(lambda: count(self.hosts.endpoints), 3)

    def test_the_connections_of_the_probe_become_spares_and_carry_a_failover(self):
        def count():
            before = self.handshakes()
            holder = self.hold_with_spares()
            time.sleep(3)  # Any further spare is dialled within 2 s.
            self.await_spares(holder)
            holder.finish()
            self.wait_for(self.spares, [0, 0])
            return self.handshakes() - before

        self.assert_at_best(count, 3)
        holder = self.hold_with_spares()
        self.drop_dials(*self.followers)
        self.assert_survives_failover(holder)

    def test_a_holder_with_only_the_leaders_address_has_one_spare_at_each_follower(self):
        self.assert_one_spare_each(self.hosts.endpoints[self.leader])

    def test_a_holder_with_only_a_followers_address_has_one_spare_at_each_follower(self):
        self.assert_one_spare_each(self.hosts.endpoints[self.followers[0]])

    def test_a_holder_with_other_names_for_the_nodes_has_one_spare_at_each_follower(self):
        self.assert_one_spare_each(",".join(f"localhost:{port}" for port in PORTS))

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

        dials = self.dials()
        for _ in range(100):
            self.dial(small)
        self.wait_for(self.spares, [0, sessions])
        self.wait_for(lambda: hosts.metric(small, 'problem{code="connection_limit_reached"}'), 1)
        hosts.ask("get", "job0", "--stale", "--endpoints", hosts.endpoints[small])
        self.assert_dials_end()
        self.assertLessEqual(self.dials() - dials, sessions)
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
        self.assert_dials_end()
        self.assertEqual((self.spares(), len(crowd.ports(node))), ([quota, sessions], quota))

        for _ in range(quota):
            self.assert_serves(node, wire.WATCH, pb.WatchRequest(name=b"idle"))
        self.assertEqual([hosts.metric(each, "quota_refusals_total") for each in range(3)], [0, 0, 0])
        self.assertEqual(hosts.audit("quota") + hosts.audit("denied"), [])
        self.assertEqual(crowd.ask("look"), f"held {sessions}")
        crowd.finish()

    # Firewalls

    def test_a_member_behind_a_firewall_fails_no_call_and_delays_no_exit(self):
        hidden = self.followers[0]
        self.drop_dials(hidden)
        self.lock("job", *STEADY, "--", "true").finish()

        def seconds_to_exit():
            holder = self.hold("job", "--endpoints", self.hosts.endpoints[self.leader])
            self.wait_for(lambda: bool(holder.ports(hidden, SYN_SENT)))
            start = time.monotonic()
            holder.finish()
            return time.monotonic() - start

        self.assert_at_best(seconds_to_exit, 0.5)
        crowd = self.crowd(4)
        crowd.ask("lock")
        self.wait_for(self.spares, [0, 4])
        for _ in range(10):  # Meanwhile, several dials time out.
            self.assertEqual(crowd.ask("ask"), "served 4")
            time.sleep(1)
        crowd.finish()

    def test_a_holder_survives_a_failover_to_a_member_behind_a_firewall(self):
        hidden = self.followers[0]
        self.favour(hidden)
        self.drop_dials(hidden)
        holder = self.hold("job", timing=())
        self.wait_for(self.spares, [0, 1])
        self.assert_survives_failover(holder)

    # Limits of the process

    def test_a_process_keeps_64_spares_and_gives_them_to_holders_first(self):
        hosts, share, holders = self.hosts, SPARES_MAX // 2, 4
        self.set_policy([f"job{share + k}" for k in range(holders)])  # Only the sessions that came too late for spares get a lock.
        crowd = self.crowd(share + holders)
        self.await_spares(crowd, share)
        time.sleep(3)  # Any further spare is dialled within 2 s.
        self.assertEqual(self.spares(), [share, share])

        before = {node: crowd.ports(node) for node in self.followers}
        crowd.ask("lock")
        self.assertEqual(crowd.ask("look"), f"held {holders}")
        self.wait_for(lambda: all(len(crowd.ports(node) - ports) >= holders for node, ports in before.items()))
        self.await_spares(crowd, share)

        # Without dials, only a session with spares reaches the new leader.
        self.drop_dials(*self.followers)
        hosts.kill(self.leader)
        hosts.leader()

        def attached():
            sessions = json.loads(hosts.ask("sessions", "--json"))
            return sum(session["epoch"] > 1 and session["holds"] > 0 for session in sessions)

        self.wait_for(attached, holders)
        self.assertEqual(crowd.ask("look"), f"held {holders}")

    def test_a_process_that_lacks_descriptors_gives_up_its_spares_and_fails_no_call(self):
        sessions = 24
        crowd = self.crowd(sessions, descriptors(64))  # With spares, its sessions would need 72.
        crowd.ask("lock")
        self.wait_for(lambda: self.dials() > sessions + 10)
        self.assertEqual(crowd.ask("ask"), f"served {sessions}")
        self.assert_dials_end()
        self.await_spares(crowd, 0)
        self.hosts.kill(self.leader)
        self.assertEqual([crowd.ask("ask"), crowd.ask("look")], [f"served {sessions}", f"held {sessions}"])
        crowd.finish()

    def test_spares_leave_lockctl_the_descriptors_for_its_command(self):
        def lock(limit, *flags):
            return self.lock(f"job{limit}{len(flags)}", *STEADY, *flags, "--", "true", prefix=descriptors(limit))

        alone = "--endpoints", self.hosts.endpoints[self.leader]  # A short command with one endpoint has no spares.
        least = next(limit for limit in range(32, 3, -1) if lock(limit - 1, *alone).wait(TIMEOUT) != 0)
        for limit in range(least, least + 3):
            lock(limit).finish()


run_side_by_side(SparesTest)
