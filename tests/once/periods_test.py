"""Replicas in all interfaces share one job for 200 periods, while runs fail and replicas and leaders die."""
import collections
import random
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from nodes import TIMEOUT, ApiCluster
from replicas import COMMANDS, Replica

PERIODS = 200


class PeriodsTest(unittest.TestCase):
    def test_each_period_succeeds_once(self):
        self.cluster = ApiCluster(self, 3, "--segment-bytes=1MiB")
        self.running = threading.Lock()
        self.successes = collections.Counter()
        self.results = [[] for _ in range(PERIODS)]
        self.killed = set()
        self.schedule = threading.Barrier(len(COMMANDS) + 1, timeout=3 * TIMEOUT)
        with ThreadPoolExecutor(self.schedule.parties) as pool:
            tasks = [pool.submit(self.kill_leaders), *(pool.submit(self.serve, language) for language in COMMANDS)]
            for task in tasks:
                task.add_done_callback(lambda done: done.exception() and self.schedule.abort())
        for task in sorted(tasks, key=lambda each: isinstance(each.exception(), threading.BrokenBarrierError)):
            task.result()

        print(dict(collections.Counter(word for words in self.results for word in words)))
        for period, words in enumerate(self.results):
            self.assertLessEqual(words.count("ran"), 1, period)
            self.assertEqual(self.successes[period], words.count("ran") + words.count("unmarked"), period)
            self.assertTrue(self.successes[period] or set(words) <= {"failed", "killed", "unavailable"}, (period, words))
        self.assertEqual(self.killed, set(COMMANDS))
        self.assertGreater(sum("ran" in words for words in self.results), 0.9 * PERIODS)

    def periods(self):
        """Replicas drift apart by up to four periods."""
        for period in range(PERIODS):
            if period % 4 == 0:
                self.schedule.wait()
            yield period

    def kill_leaders(self):
        for period in self.periods():
            if period % 40 == 19:
                leader = self.cluster.leader()
            elif period % 40 == 20:
                time.sleep(random.uniform(0, 0.05))
                self.cluster.nodes[leader].kill()
                self.cluster.nodes[leader].wait()
                self.cluster.start(leader)

    def serve(self, language):
        replica = Replica(self, self.cluster, language)
        for period in self.periods():
            time.sleep(random.uniform(0, 0.02))
            word = replica.fire(period).read()
            if word == "start":
                word = self.run_job(replica, language, period)
            else:
                self.assertIn(word, ("done", "unavailable") if self.successes[period] else ("unavailable",), language)
            self.results[period].append(word)
            if word == "killed":
                replica = Replica(self, self.cluster, language)

    def run_job(self, replica, language, period):
        self.assertEqual(replica.period, str(period))
        self.assertTrue(self.running.acquire(blocking=False), f"{language} overlaps with another run")
        self.assertNotIn("ran", self.results[period], language)
        time.sleep(0.2 if random.random() < 0.03 else 0.002)
        if period >= 50 and language not in self.killed:
            self.killed.add(language)
            replica.kill()
            self.running.release()
            # The TTL is so long that no other lock is lost. results_test.py waits for an expiry instead.
            self.cluster.lockctl("unlock", "job", "--token", replica.token, "--now")
            return "killed"
        succeeds = period != 50 and random.random() < 0.75  # In period 50, every replica gets its turn.
        self.successes[period] += succeeds
        self.running.release()
        return replica.send("ok" if succeeds else "fail").read()


unittest.main()
