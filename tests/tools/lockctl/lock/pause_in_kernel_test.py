"""--pause with processes that wait inside the kernel, where SIGSTOP does not act. Needs root, bindfs and strace."""
import ctypes
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from lockctl_runs import LockctlTest, Run, run_side_by_side
from nodes import TIMEOUT, eventually

CLONE_NEWNS = 0x00020000


class PauseInKernelTest(LockctlTest):
    def start_job(self, program: str) -> Run:
        job = self.start("lock", "a", "--pause=10m", "--wait=1m", "--", sys.executable, "-uc",
                         f"import os; print(os.getpid(), 'up'); {program}").expect("up\n")
        self.pid = int(job.out.split()[0])
        return job

    def status(self) -> str:
        try:
            return Path(f"/proc/{self.pid}/status").read_text()
        except (FileNotFoundError, ProcessLookupError):
            return ""

    def await_state(self, state: str) -> None:
        self.assertTrue(eventually(lambda: f"State:\t{state}" in self.status()))

    def freeze(self, job: Run) -> None:
        self.cluster.nodes[0].send_signal(signal.SIGSTOP)
        job.expect("froze the command")

    def thaw_after_the_time_for_kill(self, job: Run) -> None:
        time.sleep(3)
        self.cluster.nodes[0].send_signal(signal.SIGCONT)
        job.expect("the command continues")

    def attach_strace(self) -> subprocess.Popen[bytes]:
        self.await_state("T")
        time.sleep(3)  # until lockctl has seen the stop
        strace = self.enterContext(subprocess.Popen(["strace", "-qq", "-o/dev/null", f"-p{self.pid}"]))
        self.addCleanup(strace.kill)
        self.await_state("t")
        return strace

    def test_a_process_in_one_long_write_is_killed(self) -> None:
        mount = self.cluster.folder / "mount"
        mount.mkdir()
        bindfs = self.enterContext(subprocess.Popen(["bindfs", "-f", mount, mount]))
        self.addCleanup(bindfs.kill)
        self.assertTrue(eventually(mount.is_mount))
        self.addCleanup(subprocess.run, ["umount", "--no-mtab", "--lazy", mount], check=True)
        job = self.start_job("f = open('mount/file', 'wb', 0); print('open'); os.read(0, 1); print('writing'); f.write(b'x')")
        job.expect("open")
        bindfs.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, bindfs.pid, os.WSTOPPED)
        job.close_input().expect("writing")
        self.freeze(job)
        # KILL ends the write, and the process frees its memory. To close its file, it needs bindfs again.
        self.assertTrue(eventually(lambda: "VmSize" not in self.status()))
        bindfs.kill()
        job.expect(f"process {self.pid} did not stop").exits(122)

    def test_a_parent_that_waits_in_vfork_survives(self) -> None:
        fifo = self.cluster.folder / "fifo"
        os.mkfifo(fifo)
        job = self.start_job("os.posix_spawnp('true', ['true'], {}, file_actions=[(os.POSIX_SPAWN_OPEN, 0, 'fifo', 0, 0)])")
        self.await_state("D")
        self.freeze(job)
        self.thaw_after_the_time_for_kill(job)
        self.addCleanup(os.close, os.open(fifo, os.O_RDWR))
        job.exits(0)

    def test_a_process_that_strace_looks_at_is_still_stopped(self) -> None:
        job = self.start_job("os.read(0, 1)")
        self.freeze(job)
        strace = self.attach_strace()
        time.sleep(0.5)
        strace.terminate()
        strace.wait(TIMEOUT)
        self.thaw_after_the_time_for_kill(job)
        job.close_input().exits(0)

    def test_a_process_that_is_continued_under_strace_is_killed(self) -> None:
        job = self.start_job("os.read(0, 1); all(iter(os.getppid, 0))")
        self.freeze(job)
        self.attach_strace()
        job.close_input()
        os.kill(self.pid, signal.SIGCONT)
        job.expect(f"continued process {self.pid}").exits(122)


if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
    raise OSError("no namespaces")
subprocess.run(["mount", "--make-rprivate", "/"], check=True)
run_side_by_side(PauseInKernelTest)
