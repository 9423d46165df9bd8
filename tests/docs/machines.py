"""Machines for the operators' pages, in private namespaces. Needs root.

All machines share one network, in which 10.0.0.N exists. Each has its own /run and home folder, and its own /etc, /usr and
/var as overlays of this system's. The programs in stand_ins/ replace apt, ssh and systemd; they read the packages' own
scripts and units.
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT

HERE = Path(__file__).resolve().parent
PROMETHEUS = HERE.parents[1] / "build/prometheus"  # Debian's package, as tools/install_packages unpacks it
PATH = "/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"
SET_UP = """
mount --no-mtab -t tmpfs -o mode=755 none /run
for tree in etc usr var; do
  layer=/run/layers/$tree  # An upper layer cannot be on an overlay, as /tmp is in a container.
  mkdir -p $layer $layer.work
  mount --no-mtab -t overlay overlay -o lowerdir=/$tree,upperdir=$layer,workdir=$layer.work /$tree
done
cp "$1"/* /usr/local/sbin/
ln -s "$2" /run/prometheus-package
echo "$3" >machine  # for stand_ins/ssh
echo ready
exec sleep infinity
"""


def enter_namespaces() -> None:
    """Starts this program again with a network and processes of its own. When it ends, so does all that it started."""
    if os.getpid() != 1:
        os.execvp("unshare", ["unshare", "--net", "--pid", "--mount-proc", "--fork", "--kill-child", sys.executable, *sys.argv])
    for words in ("link set lo up", "address add 10.0.0.1/8 dev lo"):
        subprocess.run(["ip", *words.split()], check=True, env={"PATH": PATH})


class Machine:
    def __init__(self, test: unittest.TestCase, name: str) -> None:
        self._test = test
        self.name = name
        self._folder = Path(test.enterContext(tempfile.TemporaryDirectory()))
        self._folder.chmod(0o755)
        self.home = self._folder / "home"
        self.home.mkdir(0o700)
        self._keeper = test.enterContext(subprocess.Popen(
            ["unshare", "--mount", "sh", "-ec", SET_UP, "-", HERE / "stand_ins", PROMETHEUS, name],
            cwd=self._folder, stdout=subprocess.PIPE))
        test.addCleanup(self._keeper.kill)
        test.assertEqual(self._keeper.stdout.readline(), b"ready\n")
        (self._folder / "variables").touch()
        (self.home / "lockd_0.deb").write_text(f"{BIN.resolve()}\n{HERE.parents[1]}\n")

    def path(self, name: str) -> Path:
        """Returns the path under which the test sees a file of this machine. A relative name is in the home folder."""
        return Path(f"/proc/{self._keeper.pid}/root{self.home / name}")

    def copy_to(self, other: "Machine", *names: str) -> None:
        for name in names:
            shutil.copy(self.path(name), other.home)

    def attempt(self, script: str) -> tuple[int, str]:
        """Runs a script until its first failure. Returns its exit status and output. Later scripts see what it exports."""
        variables = self._folder / "variables"
        script = f". {variables}; cd {self.home}; trap 'export -p >{variables}' EXIT\n{script}"
        with tempfile.TemporaryFile("w+", errors="replace") as output:  # Not a pipe, which background commands keep open.
            status = subprocess.run(["nsenter", "--mount", f"--target={self._keeper.pid}", "bash", "-ec", script],
                                    env={"PATH": PATH, "HOME": str(self.home), "LC_ALL": "C.UTF-8"}, stdin=subprocess.DEVNULL,
                                    stdout=output, stderr=output, timeout=2 * TIMEOUT, check=False).returncode
            output.seek(0)
            return status, output.read()

    def run(self, script: str) -> str:
        status, output = self.attempt(script)
        if status != 0:
            journal = self.attempt("journalctl -u lockd | tail -n 20")[1]
            self._test.fail(f"exit status {status} on {self.name}:\n{script}\n--- output\n{output}--- journal\n{journal}")
        return output
