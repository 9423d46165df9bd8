"""Shows that the random fault test can fail, and that it excuses only what it should."""
import itertools
import subprocess
import sys
import unittest
from pathlib import Path

from runner.episodes import LONG, ROUTES, SHORT, SURVIVABLE, Fault, excused_routes, random_episodes
from runner.trial import judge
from runner.workers import Loss

FOLDER = Path(__file__).parent


def start(command, *flags):
    return subprocess.Popen([sys.executable, "random_faults.py", f"subject={command}", "--seed=1", "--holders=1", *flags],
                            cwd=FOLDER, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


class Excuses(unittest.TestCase):
    def test_each_set_of_faults_excuses_only_its_routes(self):
        crash, silence = (Fault("crash", "leader", LONG), [0]), (Fault("silence", "cluster", SHORT), [0, 1, 2])
        closed_port, stalled_proxy = (Fault("closed peer port"), [1]), (Fault("stalled proxy"), [1])
        for faults, routes in [
            ([crash], ()),
            ([silence], ()),
            ([(Fault("stalled balancer", "", SHORT), [])], ()),
            ([crash, (Fault("closed client ports"), [0])], ()),
            ([crash, (Fault("slow link", "", 0.1), [1]), (Fault("slow disk", "", 0.1), [2])], ()),
            ([(Fault("closed client ports"), [1]), (Fault("restart"), [2])], ()),
            ([closed_port, (Fault("restart"), [2])], ROUTES),
            ([crash, stalled_proxy], ("relay",)),
            ([(Fault("stalled balancer", "", LONG), [])], ("balancer", "balancer-only")),
            ([crash, closed_port], ROUTES),
            ([silence, closed_port], ROUTES),
            ([(Fault("crash", "majority", LONG), [0, 1])], ROUTES),
        ]:
            with self.subTest(faults):
                self.assertEqual(excused_routes(faults), set(routes))

    def test_only_a_long_stall_shortly_before_a_loss_makes_it_doubtful(self):
        loss = Loss(100.0, "python", "direct", "")
        for routes, stalls, verdict in [
            ({"relay"}, [], "needless"),
            ({"direct"}, [], "excused"),
            (set(), [(95.0, 95.6), (97.0, 97.6)], "doubtful"),
            (set(), [(95.0, 95.6)], "needless"),
            (set(), [(80.0, 90.5), (99.8, 110.0)], "needless"),
        ]:
            with self.subTest(routes=routes, stalls=stalls):
                self.assertEqual(judge(loss, routes, stalls), verdict)

    def test_a_seed_repeats_its_episodes_and_has_every_failure(self):
        first, again, other = (list(itertools.islice(random_episodes(seed), 14)) for seed in (1, 1, 2))
        self.assertEqual(first, again)
        self.assertNotEqual(first, other)
        self.assertLessEqual(set(SURVIVABLE), {episode.failure for episode in first})


class BrokenClients(unittest.TestCase):
    def test_each_broken_client_fails_the_test(self):
        silence = ("--each=1", "--failure=silence of the cluster", "--route=direct")
        cases = [("GrantsLocally", silence, "FAILED: overlap"),
                 ("ReusesToken", silence, "FAILED: token"),
                 ("ShortensTtl", silence, r"FAILED: .*subject \(direct\)"),
                 # The first episode of this seed stalls the balancer for longer than the TTL.
                 ("ReportsLossLate", ("--seed=68", "--episodes=1", "--route=direct", "--route=balancer-only"),
                  "FAILED: overlap")]
        runs = [self.enterContext(start(f"adapters/broken.py {fault}", *flags)) for fault, flags, _ in cases]
        for run, (fault, _, expected) in zip(runs, cases):
            with self.subTest(fault):
                output = run.communicate()[0]
                self.assertRegex(output, expected)
                self.assertRegex(output, r"to repeat: .* --seed=\d+\n$")
                self.assertEqual(run.returncode, 1)


unittest.main()
