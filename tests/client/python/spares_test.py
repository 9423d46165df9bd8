"""Spare connections in the core, with scripted nodes and simulated time, and their budget."""
import itertools
import os
import resource
import unittest
from unittest import mock

from core_fixture import FROZEN, TTL, CoreTestCase, members, polled
from fake_node import SILENT, hello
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

    # ---- Between searches

    def test_spares_are_dialed_after_a_second_and_then_cost_nothing(self):
        self.begin()
        self.acquire(0.99)
        self.assertEqual(self.dialed(), ["a"])
        self.run_for(1.1)
        self.assertEqual(self.open_hosts(), "abc")
        self.run_for(600)
        self.assertEqual(sorted(host for host, _, _ in self.requests if host != "a"), ["b", "c"])

    def test_the_connections_of_the_probe_stay(self):
        self.begin("c,b,a")
        self.acquire(60)
        self.assertEqual((sorted(self.dialed()), self.open_hosts(), self.attached()), (list("abc"), "abc", []))

    def test_spares_follow_the_budget(self):
        self.begin("a,b,c", budget=0)
        self.acquire()
        for budget in (0, 1, 2, 0):
            self.machine.pool.set_budget(budget)
            self.run_for(30)
            self.assertEqual(len(self.links), 1 + budget)

    def test_each_node_has_one_spare_whatever_its_addresses(self):
        self.begin("a,b2,c2", budget=10)
        self.nodes |= {"b2": self.nodes["b"], "c2": self.nodes["c"]}
        self.acquire(60)
        self.assertEqual((sorted(self.dialed()), len(self.links)), (["a", "b2", "c2"], 3))

    def test_spares_are_not_sought_through_a_balancer(self):
        self.begin("balancer")
        self.backends = iter("a")
        self.nodes["a"] |= members("balancer", "balancer", "balancer")
        self.acquire(60)
        self.assertEqual(self.dialed(), ["a"])

    def test_nodes_that_cannot_tell_a_spare_get_none(self):
        self.begin("a,b,c")
        self.nodes = {host: polled(host, "a") for host in "abc"}
        self.acquire(3600)
        self.assertEqual((len(self.dialed()), self.open_hosts(), self.machine.pool.spares_wanted()), (3, "a", 0))

    def test_a_refused_spare_is_seldom_dialed_and_logs_nothing(self):
        for reply in (polled("b", "a")[wire.HELLO], pb.Reason(code=pb.ERROR_CODE_RESOURCE_EXHAUSTED),
                      pb.Reason(code=pb.ERROR_CODE_WRONG_CLUSTER), hello(cluster_id=6)):
            self.begin()
            self.nodes["b"] = {wire.HELLO: reply}
            self.acquire(299)
            self.assertEqual((self.dialed().count("b"), self.open_hosts()), (1, "ac"))
            self.assertEqual((self.machine.outputs.warnings, self.machine.pool.describe_errors()), ([], ""))
            self.elect("a")
            self.run_for(304)
            self.assertEqual(self.open_hosts(), "abc")

    def test_new_credentials_end_the_pause_after_a_refusal(self):
        self.begin()
        self.nodes["b"] = {wire.HELLO: pb.Reason(code=pb.ERROR_CODE_PROTOCOL)}
        self.acquire(60)
        self.elect("a")
        self.machine.pool.on_new_credentials(self.now)
        self.run_for(20.1)
        self.assertEqual(self.open_hosts(), "abc")

    def test_a_denial_on_a_spare_replaces_all_of_them(self):
        hold, old = self.hold_with_spares(), set(self.links)
        self.elect("b", "bc")
        self.hello_times["b"] = 0.01
        replies = iter([pb.Error(code=pb.ERROR_CODE_PERMISSION_DENIED)])
        self.nodes["b"][wire.ATTACH] = lambda request: next(replies, None)
        self.break_links("a")
        self.run_for(TTL)
        self.assertEqual((hold.loss, self.open_hosts(), old & self.links.keys() - {min(old)}), ("", "bc", set()))

    def test_a_spare_returns_within_half_a_minute_of_its_node(self):
        self.hold_with_spares()
        del self.nodes["b"]
        self.break_links("b")
        self.run_for(600)
        self.assertIn(self.dialed().count("b"), range(30, 66))
        self.elect("a")
        self.run_for(20.1)
        self.assertEqual(self.open_hosts(), "abc")

    def test_the_spare_of_a_removed_member_is_closed(self):
        self.hold_with_spares()
        self.nodes["a"] |= members("a", "b")
        self.run_for(65)
        self.assertEqual((self.open_hosts(), self.dialed()), ("ab", []))

    def test_a_spare_stays_until_its_replacement_has_answered(self):
        self.hold_with_spares()
        old, script = self.link_to("b"), self.nodes.pop("b")
        self.machine.pool.replace(self.machine.pool.links[old])
        self.run_for(60)
        self.assertEqual((self.link_to("b"), self.dialed()), (old, ["b"]))
        self.nodes["b"] = script
        self.machine.pool.replace(self.machine.pool.links[old])
        self.run_for(1)
        self.assertNotEqual(self.link_to("b"), old)

    def test_a_relayed_client_moves_to_the_leader_once_its_spare_answers(self):
        self.hold_with_spares()
        self.elect("b", "bc")
        self.nodes["b"][wire.HELLO] = polled("b", "", wire.FEATURE_SPARE)[wire.HELLO]
        self.break_links("a")
        self.run_for(3)
        self.assertEqual(self.attached(), ["c"])
        self.elect("b", "bc")
        self.run_for(1.6)
        self.assertEqual((self.attached(), self.dialed().count("b")), (["c", "b"], 0))

    # ---- In a search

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

    def test_a_search_dials_only_a_leader_that_has_no_spare(self):
        self.begin()
        self.firewalled = {"b"}
        self.acquire(3)
        self.firewalled, self.requests = set(), []
        self.elect("b", "bc")
        self.break_links("a")
        self.run_for(0.3)
        self.assertEqual((self.attached(), self.dialed().count("b"), self.dialed().count("c")), (["b"], 1, 0))

    def test_a_pause_of_all_nodes_closes_no_connection(self):
        hold, links = self.hold_with_spares(), dict(self.links)
        self.round_trip = 4  # Each reply waits for the end of the pause.
        self.run_for(0.5)
        self.run_for(3)
        self.round_trip = 0.001
        self.run_for(2 * TTL)
        self.assertEqual((hold.loss, self.attached(), self.link_to("a")), ("", [], next(iter(links))))

    def test_three_seconds_of_silence_cost_dials_to_a_majority(self):
        for endpoints, grace in itertools.product(("a,b,c", "a"), (0, 5)):
            self.hold_with_spares(endpoints=endpoints, grace=grace)
            self.nodes = dict.fromkeys("abc", FROZEN)
            self.run_for(2.9)
            self.assertIn(self.dialed(), (["a", "b"], ["a", "c"]))

    def test_unanswered_dials_delay_the_last_member_until_one_is_overdue(self):
        for firewalled, delay in ((set(), 3), ({"a"}, 1.25), ({"b"}, 1.25)):
            self.hold_with_spares()
            self.elect("c", "c")
            reply = self.nodes["c"][wire.HELLO]
            self.nodes["c"][wire.HELLO] = lambda request, reply=reply: reply if request.magic else SILENT
            self.nodes |= dict.fromkeys("ab", FROZEN)
            self.firewalled = firewalled
            self.break_links("a")
            self.run_for(delay)
            self.assertNotIn("c", self.dialed())
            self.run_for(0.1)
            self.assertEqual(self.attached(), ["c"])

    def test_without_spares_unanswered_dials_delay_the_last_member_by_a_second(self):
        self.begin(budget=0)
        self.acquire(3)
        self.elect("c", "c")
        self.nodes |= dict.fromkeys("ab", FROZEN)
        self.break_links("a")
        self.run_for(1.4)
        self.assertEqual(self.attached(), ["c"])

    def test_dials_beside_dead_spares_do_not_delay_the_leader(self):
        self.hold_with_spares(endpoints="a,b,c")
        self.nodes |= dict.fromkeys("bc", FROZEN)
        self.break_links("a")
        self.run_for(1.1)
        self.assertEqual(self.attached(), ["a"])

    def test_dead_spares_delay_the_dials_by_a_tenth_of_the_ttl_or_grace(self):
        for grace, delay in ((0, 1), (3, 0.3)):
            self.hold_with_spares(grace=grace)
            self.elect("b", "bc")
            for script in self.nodes.values():
                script[wire.HELLO] = lambda request, reply=script[wire.HELLO]: reply if request.magic else SILENT
            self.break_links("a")
            self.run_for(delay - 0.01)
            self.assertEqual(self.dialed(), [])
            self.run_for(0.6)
            self.assertEqual(self.attached(), ["b"])

    def test_the_same_leader_gets_only_as_long_as_the_search_has_lasted(self):
        self.hold_with_spares(grace=3)
        self.nodes["a"] = FROZEN  # A proxy before it is stuck.
        self.run_for(1.3)
        self.assertIn(self.attached(), (["b"], ["c"]))

    def test_a_balancer_that_has_led_to_the_dead_leader_is_not_dialed(self):
        self.begin("balancer")
        self.backends = iter("ab")
        self.acquire(3)
        self.requests.clear()
        del self.nodes["a"]
        for script in self.nodes.values():  # The followers still name it.
            script[wire.ATTACH] = pb.Error(code=pb.ERROR_CODE_UNAVAILABLE)
        self.break_links("a")
        self.run_for(0.9)
        self.assertEqual(set(self.dialed()), {"a"})

    def test_spares_do_not_hide_a_leader_that_advertises_the_balancer(self):
        self.begin("balancer")
        self.backends = iter("abbbcc")

        def elect(leader, hosts):
            self.elect(leader, hosts)
            for script in self.nodes.values():
                script[wire.HELLO].leader.client_address = b"balancer"
                script[wire.STATUS] = pb.StatusReply(
                    leader_id=1, node_id=1, members=[{"node_id": ord(each), "client_address": b"balancer"} for each in "abc"])

        elect("a", "abc")
        self.acquire(3)
        elect("c", "bc")
        self.break_links("a")
        self.run_for(30)
        self.assertEqual(self.attached(), ["b", "c"])
        self.assertEqual(self.open_hosts(), "c", "a spare would use up a place at the balancer")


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
