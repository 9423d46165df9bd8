"""Reads the CPU time and the wake-ups of other processes, on Linux."""
import contextlib
import os
import re
import time
from pathlib import Path


def cpu_seconds(pid: int) -> float:
    """Reads the CPU clock of a process, which has nanoseconds and includes the threads that have ended."""
    return time.clock_gettime(~pid << 3 | 2)  # the id that clock_getcpuclockid(3) returns


def children_cpu_seconds(pid: int) -> float:
    """Returns the CPU time of all descendants. For those that have ended, the kernel reports only whole ticks."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    seconds = (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
    for child in _children(pid):
        with contextlib.suppress(OSError):
            seconds += cpu_seconds(child) + children_cpu_seconds(child)
    return seconds


def wake_ups(pid: int) -> int:
    """Returns how often the present threads of a process have gone to sleep."""
    return sum(int(count) for status in _read_threads(pid, "status")
               for count in re.findall(r"^voluntary_ctxt_switches:\s*(\d+)", status, re.MULTILINE))


def children_wake_ups(pid: int) -> int:
    return sum(wake_ups(child) + children_wake_ups(child) for child in _children(pid))


def _children(pid: int) -> list[int]:
    return [int(child) for children in _read_threads(pid, "children") for child in children.split()]


def _read_threads(pid: int, file: str) -> list[str]:
    texts = []
    with contextlib.suppress(OSError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(OSError):
                texts.append(Path(f"/proc/{pid}/task/{thread}/{file}").read_text())
    return texts
