"""How a session uses its spare connections, and their budget. tests/client/pool tests which are dialled and kept."""
import os
import resource
import unittest
from unittest import mock

from core_fixture import FROZEN, TTL, CoreTestCase, polled
from lockd import lock_pb2 as pb
from lockd import spare_budget
from lockd.core import wire
from lockd.endpoints import Endpoint
from lockd.spare_budget import SpareBudget
from lockd.versions import Versions


class SparesTest(CoreTestCase):
    def elect(self, leader, hosts="abc"):
        self.nodes = {host: polled(host, leader, wire.FEATURE_SPARE) for host in hosts}

    def announce(self, leader, hosts):
        self.elect(leader, hosts)
        for host in hosts:
            self.push(wire.HELLO, self.nodes[host][wire.HELLO], host)

    def begin(self, endpoints="a", budget=2, **options):
        self.start(endpoints, **options)
        self.elect("a")
        self.machine.pool.set_budget(budget)

    def hold_with_spares(self, **options):
        self.begin(**options)
        hold = self.acquire(3)
        self.assertEqual(self.open_hosts(), "abc")
        self.requests.clear()
        return hold

    def open_hosts(self):
        return "".join(sorted(self.links.values()))

    def test_a_denial_on_a_spare_replaces_all_of_them(self):
        hold, old = self.hold_with_spares(), set(self.links)
        self.elect("b", "bc")
        self.hello_times["b"] = 0.01
        replies = iter([pb.Error(code=pb.ERROR_CODE_PERMISSION_DENIED)])
        self.nodes["b"][wire.ATTACH] = lambda request: next(replies, None)
        self.break_links("a")
        self.run_for(TTL)
        self.assertEqual((hold.loss, self.open_hosts(), old & self.links.keys() - {min(old)}), ("", "bc", set()))

    def test_spares_carry_a_failover_without_a_dial(self):
        for is_frozen in (False, True):
            hold = self.hold_with_spares()
            self.elect("", "bc")
            if is_frozen:
                self.nodes["a"] = FROZEN
            else:
                self.break_links("a")
            self.run_for(3)
            self.announce("b", "cb")
            self.assertEqual((self.attached(), self.dialed(), self.open_hosts()), (["b"], [], "bc"))
            self.assertEqual(self.sent(wire.STATUS, "b"), [], "the new leader is busy with the other clients")
            self.run_for(TTL)  # The replies to the polls have crossed the attach.
            self.assertEqual((hold.loss, self.attached(), len(self.sent(wire.STATUS, "b"))), ("", ["b"], 1))

    def test_a_pause_of_all_nodes_closes_no_connection(self):
        hold, links = self.hold_with_spares(), dict(self.links)
        self.round_trip = 4  # Each reply waits for the end of the pause.
        self.run_for(0.5)
        self.run_for(3)
        self.round_trip = 0.001
        self.in_flight = [(self.now, order, event) for _, order, event in sorted(self.in_flight, key=lambda each: each[1])]
        self.run_for(2 * TTL)
        self.assertEqual((hold.loss, self.attached(), self.link_to("a")), ("", [], next(iter(links))))


class SpareBudgetTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.object(spare_budget, "_totals", spare_budget._Totals()))

    def test_a_process_has_64_spares_and_gives_them_to_holders_first(self):
        idle, holder = [SpareBudget() for _ in range(22)], SpareBudget()
        self.assertEqual([each.ask(3, False, 0) for each in idle], [3] * 21 + [0])
        self.assertEqual(holder.ask(3, True, 0), 0)
        self.assertEqual([each.ask(3, False, 0) for each in idle], [0] + [3] * 20 + [0])
        self.assertEqual(holder.ask(3, True, 0), 3)
        holder.give_back()
        self.assertEqual(idle[0].ask(3, False, 0), 3)

    def test_a_lack_of_descriptors_costs_all_spares_for_a_minute(self):
        budget = SpareBudget()
        with mock.patch.object(resource, "getrlimit", return_value=(1024, 4096)):
            for now, descriptor, spares in (0, 767, 2), (100, 768, 0), (200, -1, 0):
                SpareBudget().on_descriptor(descriptor, now)
                self.assertEqual([budget.ask(2, True, now + 59), budget.ask(2, True, now + 60)], [spares, 2])

    def test_a_forked_child_has_a_budget_of_its_own(self):
        self.assertEqual(SpareBudget().ask(64, True, 0), 64)
        with spare_budget._totals.mutex:
            child = os.fork()
            if not child:
                os._exit(SpareBudget().ask(64, True, 0))
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), 64)


class QuietCredentialsTest(unittest.TestCase):
    def test_a_real_dial_logs_what_a_spare_has_found(self):
        contents, warnings, node = [(b"new",)], [], Endpoint("a", 7420)
        versions = Versions("certificate", "app.crt", (b"old",), lambda: contents[-1])
        versions.reload(lambda version: None, 0, None)
        versions.on_refused(versions.choose(node, 0, None), node, "revoked", 0, None)
        for _ in range(2):
            self.assertEqual(versions.choose(node, 1, warnings).content, (b"old",))
        contents.append((b"broken",))
        for log in None, warnings, warnings:
            versions.reload(mock.Mock(side_effect=ValueError("no PEM")), 2, log)
        self.assertEqual([each.split(": ")[-1] for each in warnings], ["revoked", "no PEM"])


unittest.main()
