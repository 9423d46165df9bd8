"""Exit releases what has ended, and never what is still in use. The cases are in exiting_client.cc."""
import json
import os
import subprocess
import unittest

from nodes import BIN, eventually, shared_cluster

# One case calls exit() from a signal handler on purpose.
os.environ["TSAN_OPTIONS"] = os.environ.get("TSAN_OPTIONS", "") + " report_signal_unsafe=0"


class Exit(unittest.TestCase):
    def run_case(self, case, name):
        done = subprocess.run([BIN / "exiting_client", shared_cluster().endpoints[0], case, name], capture_output=True,
                              text=True, timeout=120, check=False)
        self.assertEqual((done.returncode, done.stderr), (0, ""))

    def locks(self, prefix):
        return json.loads(shared_cluster().ask("list", prefix, "--json"))

    def test_what_has_ended_is_released(self):
        for case in ("exit", "exec", "exec-after-hold", "dropped-handle", "static-handle", "static-mutex", "idle-cache"):
            with self.subTest(case):
                for attempt in range(10):  # A release that is merely started is sometimes in time.
                    self.run_case(case, f"{case}/{attempt}")
                self.assertTrue(eventually(lambda: not self.locks(f"{case}/")))

    def test_a_running_guard_keeps_its_lock_and_a_waiter_leaves(self):
        for case in ("main-returns", "thread-exits", "singleton", "cached-section", "revoked"):
            with self.subTest(case):
                self.run_case(case, case)
                self.assertTrue(eventually(lambda: shared_cluster().waiters(case) == 0))
                self.assertEqual(shared_cluster().lockctl("lock", "--try", case, "--", "true").returncode, 124)

    def test_a_signal_handler_may_exit_during_held(self):
        for attempt in range(10):
            self.run_case("signal-handler", f"signal/{attempt}")

    def test_a_destructor_may_close_a_session_and_join_its_waiter(self):
        self.run_case("joined-waiter", "joined")

    def test_a_client_from_before_a_fork_fails_at_once_with_the_cause(self):
        self.run_case("daemon", "daemon")

    def test_a_loss_is_signalled_when_no_thread_can_be_started(self):
        self.run_case("no-threads", "no-threads")

    def test_threads_may_keep_locking(self):
        for attempt in range(5):
            self.run_case("busy-threads", f"busy/{attempt}")


if __name__ == "__main__":
    unittest.main()
