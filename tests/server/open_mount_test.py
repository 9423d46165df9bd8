"""Starts a node on a mount where everything has mode 0777, as on SMB and NTFS. Needs root and bindfs."""
import ctypes
import subprocess
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Cluster, eventually, free_address

CLONE_NEWNS = 0x00020000


class OpenMountTest(unittest.TestCase):
    def test_every_start_needs_the_override(self):
        self.assertEqual(ctypes.CDLL(None).unshare(CLONE_NEWNS), 0, "no namespaces")
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        mount = Path(self.enterContext(tempfile.TemporaryDirectory()))
        # As a daemon, bindfs would outlive a test that is killed.
        bindfs = self.enterContext(subprocess.Popen(["bindfs", "-f", "--perms=0777", mount, mount]))
        self.addCleanup(bindfs.kill)
        self.assertTrue(eventually(mount.is_mount))
        self.addCleanup(subprocess.run, ["umount", "--no-mtab", "--lazy", mount], check=True)
        flags = [f"--data-dir={mount}/data", "--segment-bytes=1MiB"]

        def expect_refusal():
            refused = subprocess.run([BIN / "lockd", *flags, f"--client-listen={free_address(self)}",
                                      f"--peer-listen={free_address(self)}"], capture_output=True, text=True, timeout=TIMEOUT)
            self.assertEqual(refused.returncode, 12, refused.stderr)
            self.assertIn("--allow-open-data-dir", refused.stderr)

        expect_refusal()  # the first start, which creates the directory
        cluster = Cluster(self, 1, *flags, "--allow-open-data-dir")
        cluster.stop(0)
        expect_refusal()
        cluster.start(0)
        cluster.ask("lock", "a", "--", "true")
        cluster.stop(0)
        self.assertEqual(cluster.log(0).count("could tamper with locks"), 2, cluster.log(0))


unittest.main()
