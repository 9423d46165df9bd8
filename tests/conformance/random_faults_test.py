"""Shows that the random fault test can fail, and that it excuses only what it should."""
import itertools
import subprocess
import sys
import unittest
from pathlib import Path

from runner.episodes import (LONG, ROUTES, SHORT, SURVIVABLE, Fault, Setup, excused_routes, nodes_of, random_episodes,
                             random_setup, with_faults_of)
from runner.trial import judge
from runner.workers import Loss

FOLDER = Path(__file__).parent


def start(command, *flags):
    return subprocess.Popen([sys.executable, "random_faults.py", f"subject={command}", "--seed=1", "--holders=1", "--plain",
                             *flags], cwd=FOLDER, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


class Excuses(unittest.TestCase):
    def test_each_set_of_faults_excuses_only_its_routes(self):
        crash, silence = (Fault("crash", "leader", LONG), [0]), (Fault("silence", "cluster", SHORT), [0, 1, 2])
        closed_port, stalled_proxy = (Fault("closed peer port"), [1]), (Fault("stalled proxy"), [1])
        for faults, routes in [
            ([crash], ()),
            ([silence], ()),
            ([silence, (Fault("stalled resolver", "", 5), []), (Fault("full connection limit"), [])], ()),
            ([crash, (Fault("failing resolver"), [])], ()),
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

    def test_five_nodes_must_work_without_two(self):
        crash, closed_port = Fault("crash", "", LONG), (Fault("closed peer port"), [1])
        self.assertEqual(excused_routes([(crash, [0]), closed_port], 5), set())
        self.assertEqual(excused_routes([(crash, nodes_of("majority", 4, 5))], 5), set(ROUTES))
        self.assertEqual(excused_routes([(Fault("silence", "", SHORT), nodes_of("cluster", 0, 5)), closed_port], 5), set(ROUTES))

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


class Setups(unittest.TestCase):
    def test_most_seeds_use_tls_and_every_part_varies(self):
        setups = [random_setup(seed) for seed in range(100)]
        self.assertEqual(setups, [random_setup(seed) for seed in range(100)])
        self.assertGreater(sum(setup.tls for setup in setups), 75)
        self.assertEqual(max(setup.round_trip for setup in setups), 100)
        for part, plain in vars(Setup()).items():
            with self.subTest(part):
                self.assertIn(sum(getattr(setup, part) == plain for setup in setups), range(5, 80))

    def test_each_part_adds_all_its_faults_within_four_episodes(self):
        plain = list(itertools.islice(random_episodes(1), 4))
        for setup, kinds, steps in [(Setup(tls=True, nodes=5), set(), {0}),
                                    (Setup(names=True), {"failing resolver", "stalled resolver"}, {0}),
                                    (Setup(connection_limit=True), {"full connection limit"}, {0}),
                                    (Setup(clock_steps=True), set(), {-3600, -8, 8, 3600})]:
            with self.subTest(setup):
                episodes = list(with_faults_of(setup, 1, iter(plain)))
                self.assertEqual({fault.kind for new, old in zip(episodes, plain) for fault in {*new.lasting} - {*old.lasting}}, kinds)
                self.assertEqual({episode.clock_step for episode in episodes}, steps)

    def test_a_call_crosses_the_distance_to_the_leader_and_to_a_follower(self):
        with start("adapters/python_blocking.py", "--each=1", "--failure=restart of the follower", "--route=direct", "--pauses",
                   "--tls", "--round-trip=100") as run:
            output = run.communicate()[0]
        self.assertIn("| restart of the follower |", output)
        self.assertGreaterEqual(float(output.split("| restart of the follower |")[1].split()[0]), 0.19)


class BrokenClients(unittest.TestCase):
    def test_each_broken_client_fails_the_test(self):
        silence = ("--each=1", "--failure=silence of the cluster", "--route=direct")
        cases = [("GrantsLocally", silence, "FAILED: overlap"),
                 ("ReusesToken", silence, "FAILED: token"),
                 ("KeepsHiddenHold", silence, "FAILED: leftover: .*billing/hidden/"),
                 ("ShortensTtl", silence, r"FAILED: .*subject \(direct\)"),
                 ("TakesOnePermit", (*silence, "--route=balancer", "--route=relay"), "FAILED: overlap"),
                 ("WatchesHost", (*silence, "--clock-steps"), r"clock step .*FAILED: hidden loss"),
                 ("WatchesHost", (*silence, "--names", "--seed=5"), r"failing resolver.*FAILED: hidden loss"),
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
