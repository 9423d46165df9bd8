"""Shows that the scenarios of spares_test.py can fail: each catches a fault of adapters/broken_spares.py. It needs root.

usage: broken_spares_test.py [FAULT...]
"""
import sys
import unittest
from pathlib import Path

from runner.hosts import enter_own_network
from runner.programs import SPARE_SCENARIOS, add_addresses
from runner.suite import Job, Status, Suite
from runner.verdicts import Rule
from scenarios import spare_lifetime as lifetime
from scenarios import spare_limits as limits

ADAPTERS = Path(__file__).parent / "adapters"
sys.path.append(str(ADAPTERS))

# The slow cases come first. The text is part of the message, and shows which check has caught the fault.
CASES = [
    ("KeepsRemovedMember", lifetime.removed_member, Rule.WRONG_RESULT, "ports of the spares"),
    ("ServesHoldersLast", limits.limit_of_the_process, Rule.WRONG_RESULT, "whether the holders have spares"),
    ("KeepsItsShare", limits.limit_of_the_process, Rule.WRONG_RESULT, "expected [32, 32, 32]"),
    ("KeepsTooManySpares", limits.limit_of_the_process, Rule.WRONG_RESULT, "expected [36, 32, 32]"),
    ("RemembersRefusals", lifetime.certificate_renewed_after_refusal, Rule.WRONG_RESULT, "expected [1, 1, 1]"),
    ("KeepsOldFiles", lifetime.certificate_renewed_while_relayed, Rule.WRONG_RESULT, "still relayed"),
    ("ReadsFilesBetweenRenewals", lifetime.hanging_certificate_file, Rule.FALSE_LOSS, ""),
    ("KeepsOldCertificate", lifetime.renewed_certificate, Rule.WRONG_RESULT, "whether it has replaced a spare"),
    ("ClosesBeforeReplacing", lifetime.refused_certificate, Rule.WRONG_RESULT, ""),
    ("ClosesSparesAtEachCheck", lifetime.broken_certificate_file, Rule.WRONG_RESULT, ""),
    ("ClosesSparesAtEachCheck", lifetime.expired_certificate, Rule.WRONG_RESULT, "ports of the spares"),
    ("HasNoTcpKeepAlive", lifetime.rebooted_host, Rule.WRONG_RESULT, "new spares"),
    ("GivesUpLostSpare", lifetime.restarted_node, Rule.WRONG_RESULT, "whether it has dialled"),
    ("ReliesOnSpares", lifetime.failover_to_rebooted_host, Rule.FALSE_LOSS, ""),
    ("TakesNoRelay", lifetime.failover_to_unreachable_member, Rule.FALSE_LOSS, ""),
    ("ClosesSilentConnection", lifetime.all_nodes_stopped, Rule.FALSE_LOSS, ""),
    ("IgnoresMajority", lifetime.dials_while_all_nodes_are_stopped, Rule.WRONG_RESULT, "times in a pause"),
    ("IgnoresDescriptors", limits.lack_of_descriptors, Rule.WRONG_RESULT, "expected [8, 0, 0]"),
    ("StaysOpen", limits.one_spare_at_each_follower, Rule.WRONG_RESULT, "expected [3, 3, 3]"),
    ("NeverBacksOff", limits.member_refuses_tcp, Rule.WRONG_RESULT, "refused dials"),
    ("DelaysExit", limits.member_drops_tcp, Rule.LATE, "to exit"),
    ("DelaysExit", limits.short_lived_clients, Rule.LATE, "to exit"),
    ("WarnsAboutSpares", limits.member_drops_tcp, Rule.WARNING, "has logged"),
    ("ClosesProbes", limits.probes_become_spares, Rule.WRONG_RESULT, "dials"),
    ("ReplacesAllAtOnce", lifetime.renewed_certificate, Rule.EARLY, "both spares"),
    ("RetriesRefusedSpare", lifetime.other_cluster_at_members_address, Rule.WRONG_RESULT, "do not end"),
    ("RetriesRefusedSpare", lifetime.revoked_certificate, Rule.WRONG_RESULT, "do not end"),
    ("RetriesRefusedSpare", limits.full_node, Rule.WRONG_RESULT, "do not end"),
    ("RetriesRefusedSpare", limits.full_quota, Rule.WRONG_RESULT, "do not end"),
    ("ConnectsTwice", limits.short_lived_clients, Rule.WRONG_RESULT, "endpoint"),
]


class BrokenSparesTest(unittest.TestCase):
    def test_each_fault_and_each_scenario_has_a_case(self) -> None:
        from broken_spares import FAULTS
        self.assertCountEqual({fault for fault, *_ in CASES}, FAULTS)
        self.assertCountEqual({scenario.name for _, scenario, *_ in CASES}, SPARE_SCENARIOS)

    def test_each_fault_is_caught_by_its_scenario(self) -> None:
        cases = [case for case in CASES if case[0] in sys.argv[1:] or not sys.argv[1:]]
        suite = Suite(self, {fault: [sys.executable, str(ADAPTERS / "broken_spares.py"), fault] for fault, *_ in cases})
        results = suite.run([Job(scenario, [fault], []) for fault, scenario, *_ in cases])
        for result, (fault, scenario, rule, text) in zip(results, cases, strict=True):
            with self.subTest(fault=fault, scenario=scenario.name):
                # After an election, the runner repeats a scenario that has failed. Three such attempts fail the suite too.
                self.assertIn(result.status, (Status.FAILED, Status.INCONCLUSIVE), result)
                self.assertEqual(result.rule, rule, result)
                self.assertIn(text, result.detail)


enter_own_network()
add_addresses()
unittest.main(argv=sys.argv[:1])
