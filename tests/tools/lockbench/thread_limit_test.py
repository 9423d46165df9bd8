"""lockbench explains that it cannot start its threads."""
import subprocess
import unittest

from nodes import BIN, TIMEOUT, shared_cluster


class ThreadLimit(unittest.TestCase):
    def test_stacks_exceed_the_address_space(self):
        # With stacks this large, the one that fails leaves room for the allocations of the other threads.
        done = subprocess.run(["prlimit", f"--stack={1 << 30}", f"--as={15 << 28}", BIN / "lockbench", "--threads=16",
                               "--endpoints", shared_cluster().endpoints[0]],
                              capture_output=True, text=True, timeout=TIMEOUT, check=False)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertIn("cannot start another thread", done.stderr)


if __name__ == "__main__":
    unittest.main()
