"""Shows that the suite can fail: each fault of adapters/broken.py breaks the expected rule in its scenario."""
import subprocess
import sys
import unittest
from pathlib import Path

from runner.suite import Job, Status, Suite
from runner.verdicts import Rule
from scenarios import SCENARIOS

FOLDER = Path(__file__).parent
sys.path.append(str(FOLDER / "adapters"))

# The slow cases come first.
CASES = [
    ("UsesOnlyLeader", "hidden_leader", Rule.FALSE_LOSS),
    ("IgnoresOptions", "grace", Rule.WRONG_RESULT),
    ("IgnoresOptions", "grace_through_follower", Rule.WRONG_RESULT),
    ("NeverPolls", "no_leader", Rule.WRONG_RESULT),
    ("KeepsNoSpares", "spares_killed_leader_all_endpoints", Rule.WRONG_RESULT),
    ("LogsNothing", "long_wait_warns", Rule.WARNING),
    ("IgnoresOptions", "max_hold", Rule.WRONG_RESULT),
    ("RestartsLimit", "waiter_keeps_its_limit", Rule.LATE),
    ("LeaksCancelledWait", "cancelled_wait", Rule.LEFTOVER),
    ("LeaksTimedOutWait", "timed_out_wait", Rule.LEFTOVER),
    ("GivesUpWithSession", "waiter_outlives_session", Rule.GAVE_UP),
    ("IgnoresClusterId", "endpoint_moves_to_other_cluster", Rule.WRONG_CLUSTER),
    ("HidesJeopardy", "jeopardy_precedes_loss", Rule.WARNING),
    ("TakesJeopardyForLoss", "jeopardy_passes", Rule.FALSE_LOSS),
    ("LogsNothing", "loss_is_logged", Rule.WARNING),
    ("GivesBackEarly", "lost_session_is_given_back", Rule.EARLY),
    ("CampaignsOnce", "candidate_stays", Rule.GAVE_UP),
    ("IgnoresOptions", "lock_delay", Rule.EARLY),
    ("TakesOutageForBusy", "failures_differ", Rule.WRONG_RESULT),
    ("RefusesRelay", "load_balancer", Rule.WRONG_RESULT),
    ("HidesLoss", "cut_off_holder", Rule.OVERLAP),
    ("SkipsClusterProbe", "endpoints_of_two_clusters", Rule.WRONG_CLUSTER),
    ("ReportsFalseLoss", "killed_leader", Rule.FALSE_LOSS),
    ("ReadsTlsFilesOnce", "renewed_certificates", Rule.FALSE_LOSS),
    ("LeavesLostBlockSilently", "operator_unlock_now", Rule.HIDDEN_LOSS),
    ("GrantsLocally", "exclusion_exclusive", Rule.OVERLAP),
    ("IgnoresMode", "exclusion_shared", Rule.WRONG_RESULT),
    ("TakesOnePermit", "exclusion_permits", Rule.OVERLAP),
    ("LocksFirstNameOnly", "exclusion_several", Rule.OVERLAP),
    ("ReusesToken", "contention", Rule.TOKEN),
    ("TrustsAnyNode", "untrusted_node", Rule.WRONG_RESULT),
    ("HidesDenial", "denials", Rule.WRONG_RESULT),
    ("IgnoresOptions", "at_least", Rule.EARLY),
    ("TakesDeadlockForBusy", "wait_for_own_hold", Rule.WRONG_RESULT),
    ("IgnoresHandingOn", "handed_on_hold", Rule.GAVE_UP),
    ("ShowsNewestHold", "guard_keeps_its_hold", Rule.HIDDEN_LOSS),
    ("ReleasesAllAtExit", "exit_with_running_guard", Rule.EARLY),
    ("Crashes", "tls_identities", Rule.PROTOCOL),
]


def run_suite(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, str(FOLDER / "run.py"), *arguments], cwd=FOLDER, capture_output=True,
                          text=True, check=False)


class BrokenAdaptersTest(unittest.TestCase):
    def test_each_fault_is_caught_by_its_scenario(self) -> None:
        from broken import FAULTS
        faults = set(FAULTS) - {"KeepsHiddenHold", "ReportsLossLate", "ShortensTtl", "WatchesHost"}  # random_faults_test.py has those.
        self.assertCountEqual({fault for fault, _, _ in CASES}, faults)
        commands = {fault: [sys.executable, str(FOLDER / "adapters/broken.py"), fault] for fault in faults}
        suite = Suite(self, commands | {"python": [sys.executable, str(FOLDER / "adapters/python_blocking.py")]})
        results = suite.run([Job(SCENARIOS[scenario], [fault], ["python"]) for fault, scenario, _ in CASES])
        for result, (fault, scenario, rule) in zip(results, CASES, strict=True):
            with self.subTest(fault=fault, scenario=scenario):
                self.assertEqual((result.status, result.rule), (Status.FAILED, rule), result)

    def test_a_failure_sets_the_exit_status(self) -> None:
        done = run_suite("local=adapters/broken.py GrantsLocally", "--scenario=exclusion_exclusive")
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("exclusion_exclusive [local]: FAILED: overlap", done.stdout)

    def test_scenarios_that_do_not_apply_are_listed(self) -> None:
        done = run_suite("lockctl=adapters/lockctl.py", "--partial=lockctl", "--scenario=jeopardy_passes")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(done.stdout, "jeopardy_passes [lockctl]: not applicable: lacks recovery\n"
                                      "0 passed, 0 failed, 0 inconclusive, 1 not applicable\n")

    def test_a_library_must_support_everything(self) -> None:
        done = run_suite("library=adapters/lockctl.py")
        self.assertEqual(done.returncode, 1)
        self.assertIn("library lacks one-process, ownership, recovery, requeue;", done.stderr)

    def test_a_wrong_greeting_is_reported(self) -> None:
        done = run_suite("echo=echo ready teleport")
        self.assertEqual(done.returncode, 1)
        self.assertIn("the first line of echo is 'ready teleport'", done.stderr)


unittest.main()
