"""`once` of both front ends. Runs against a real node."""
import asyncio
import sys
import unittest
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from unittest import mock

import lockd
from lockd import clock, once
from nodes import TIMEOUT, capture_log, eventually, free_address, shared_cluster

HOUR, DAY = 3600, 86400


class BlockingTest(unittest.TestCase):
    def setUp(self):
        self.cluster, self.name, self.runs = shared_cluster(), self.id(), []
        self.marker = self.name + "/done/p"
        self.settings = {"endpoints": self.cluster.endpoints, "ttl": TIMEOUT, "timeout": TIMEOUT}
        self.threads = self.enterContext(ThreadPoolExecutor())
        self.rival = self.enterContext(lockd.Client(**self.settings))
        self.log = capture_log(self)

    def call(self, job, **arguments):
        with lockd.Client(**self.settings) as client:
            return client.once(self.name, job, **arguments)

    def record(self, lock, period):
        self.assertTrue(lock.held)
        self.runs.append(period)

    def once(self, job=None, **arguments):
        return self.call(job or self.record, **{"period": "p", "keep": HOUR} | arguments)

    def start_waiter(self, **arguments):
        waiter = self.threads.submit(self.once, **arguments)
        self.assertTrue(eventually(lambda: self.rival.get(self.name).waiters))
        return waiter

    def test_a_job_that_releases_its_own_lock_is_told_so(self):
        with self.assertRaisesRegex(lockd.LockLost, "is lost: it was released"):
            self.rival.once(self.name, lambda lock, period: lock.release(), period="p", keep=HOUR)

    def test_each_period_runs_once_until_an_operator_removes_its_marker(self):
        self.assertEqual([self.once(), self.once()], [True, False])
        self.assertEqual([(each.name, each.status) for each in self.rival.list(self.name)], [(self.marker, "delayed")])
        self.cluster.ask("unlock", self.marker, "--now")
        self.assertEqual([self.once(period="q"), self.once(), self.runs], [True, True, ["p", "q", "p"]])

    def test_a_key_that_would_never_change_is_refused(self) -> None:
        lines = (Path(__file__).parents[2] / "once/period_keys.txt").read_text().splitlines()
        for key, result in (line.split() for line in lines if not line.startswith("#")):
            with self.subTest(key):
                if result == "accepted":
                    self.assertTrue(self.once(period=key))
                else:
                    self.assertRaisesRegex(ValueError, result, self.once, period=key)

    def test_a_key_with_the_part_of_a_marker_runs_with_one_warning(self) -> None:
        keys = ["undone/1", "done/1", "a/failed/1", "a/done/2"]
        self.enterContext(mock.patch.object(once, "_WARNED", {}))
        with self.assertLogs("lockd") as log:
            self.assertEqual([[self.once(period=key), self.once(period=key)] for key in keys], [[True, False]] * len(keys))
        self.assertEqual([line.split('"')[1] for line in log.output], keys[1:3])
        self.assertIn("under another job", log.output[0])

    def test_a_waiter_takes_over_after_a_failure_even_with_hold_options(self):
        def fail(lock, period):
            self.assertEqual(self.rival.get(self.name).holders[0].value, b"v")
            self.waiter = self.start_waiter()
            raise lockd.TimedOut("the job's own")

        self.assertRaisesRegex(lockd.TimedOut, "job's own", self.once, fail, value="v", lock_delay=HOUR, max_hold=HOUR)
        self.assertTrue(self.waiter.result())

    def test_a_running_job_is_not_done_until_it_ends(self):
        def job(lock, period):
            self.assertIsInstance(self.threads.submit(self.once, wait=0).exception(), lockd.TimedOut)
            self.waiter = self.start_waiter()

        self.assertEqual([self.once(job), self.waiter.result(), self.runs], [True, False, []])

    def test_a_run_that_loses_its_lock_is_not_marked(self):
        def job(lock, period):
            self.cluster.ask("unlock", self.name)
            self.assertTrue(eventually(lambda: not lock.held))

        self.assertRaisesRegex(lockd.LockLost, "may run again", self.once, job)
        self.assertTrue(self.once())

    def test_the_probe_of_another_caller_is_no_marker_and_a_missing_marker_is_reported(self):
        with self.rival.lock(self.marker, shared=True):
            self.assertRaisesRegex(lockd.LockLost, "may run again", self.once)
        self.assertEqual(self.runs, ["p"])

    def test_a_loss_during_the_probe_does_not_claim_that_the_job_ran(self):
        with mock.patch.object(once.Period, "check_start", side_effect=lockd.LockLost("the probe was lost")):
            self.assertRaisesRegex(lockd.Unavailable, "did not run", self.once)

    def test_a_late_caller_does_not_run(self):
        with mock.patch.object(once, "clock", wraps=clock) as late:
            with self.rival.lock(self.name):
                waiter = self.start_waiter()
                late.now = lambda: clock.now() + HOUR
            self.assertIsInstance(waiter.exception(), lockd.TooLate)
        self.assertEqual((self.runs, self.rival.list(self.name)), ([], []))

    def test_the_key_is_fixed_before_the_wait(self):
        with self.rival.lock(self.name), mock.patch("time.time_ns", return_value=(DAY + HOUR + 5) * 10**9):
            waiter = self.start_waiter(period=None, keep=None, every=HOUR)
        self.assertEqual((waiter.result(), self.runs), (True, ["1970-01-02T01:00:00Z"]))

    def test_an_outage_is_reported(self):
        self.settings |= {"endpoints": free_address(self), "timeout": 0.1}
        self.assertRaises(lockd.Unavailable, self.once, wait=0)

    def test_a_job_that_only_returns_a_coroutine_is_not_done(self):
        self.assertRaises(TypeError, self.once, lambda lock, period: asyncio.sleep(0))
        self.assertTrue(self.once())

    def test_a_job_that_returns_an_unfinished_or_failed_future_is_not_done(self):
        future = Future()
        self.assertRaises(TypeError, self.once, lambda lock, period: future)
        self.assertRaises(TypeError, self.once, lambda lock, period: [future])
        future.set_exception(OSError())
        self.assertRaises(OSError, self.once, lambda lock, period: future)
        self.assertTrue(self.once())

    def test_a_job_that_exits_has_failed_and_that_is_logged(self) -> None:
        self.assertRaises(SystemExit, self.once, lambda lock, period: sys.exit(0))
        self.assertEqual([each.name for each in self.rival.list(self.name)], [self.name + "/failed/p"])
        self.assertIn("period p is not marked as done", "".join(self.log))

    def test_invalid_arguments_run_nothing(self):
        for arguments in ({"keep": None}, {"period": None}, {"every": 1}, {"period": 7}, {"shared": True}, {"at_least": 1}):
            self.assertRaises(TypeError, self.once, **arguments)
        for arguments in ({"keep": 0}, {"keep": 32 * DAY}, {"period": ""}, {"period": "p" * 1020},
                          {"period": None, "every": 0}, {"period": None, "every": DAY}):
            self.assertRaises(ValueError, self.once, **arguments)
        self.assertEqual(self.runs, [])


class AsyncTest(BlockingTest):
    def call(self, job, **arguments):
        async def run(lock, period):
            return job(lock, period)

        async def main():
            async with lockd.AsyncClient(**self.settings) as client:
                return await client.once(self.name, run, **arguments)

        return asyncio.run(main())

    def test_a_cancelled_job_is_not_done(self):
        async def job(lock, period):
            asyncio.current_task().cancel()
            await asyncio.sleep(TIMEOUT)

        client = lockd.AsyncClient(**self.settings)
        self.assertRaises(asyncio.CancelledError, asyncio.run, client.once(self.name, job, period="p", keep=HOUR))
        self.assertTrue(self.once(wait=TIMEOUT))
        asyncio.run(client.close())


class PeriodTest(unittest.TestCase):
    def test_the_shared_table(self):
        lines = (Path(__file__).parents[2] / "once/periods.txt").read_text().splitlines()
        for every, now, key, sleep, keep in (line.split() for line in lines if not line.startswith("#")):
            with mock.patch("time.time_ns", return_value=int(now) * 10**6):
                period = once.Period("job", int(every) / 1000, None, None, None)
            self.assertEqual((period.key, round(1000 * period.starts_in), round(1000 * period.keep)), (key, int(sleep), int(keep)))


unittest.main()
