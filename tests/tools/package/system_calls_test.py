"""Runs a node under the system call filter of lockd.service. The argument is the path of systemd-analyze."""
import ctypes
import errno
import os
import subprocess
import sys
import unittest
from pathlib import Path

from nodes import SecureCluster

SYSTEMD_ANALYZE = sys.argv.pop()
UNIT = Path(__file__).parents[3] / "tools/package/lockd.service"
ACTION_ALLOW, ACTION_ERRNO = 0x7FFF0000, 0x00050000  # from libseccomp, which systemd also uses


def calls_of(name: str) -> set[str]:
    if not name.startswith("@"):
        return {name}
    listed = subprocess.run([SYSTEMD_ANALYZE, "syscall-filter", name], check=True, capture_output=True, text=True).stdout
    return {call for line in listed.splitlines()[1:] if line.strip() and "#" not in line for call in calls_of(line.strip())}


def allowed_calls() -> set[str]:
    allowed: set[str] = set()
    for line in UNIT.read_text().splitlines():
        key, _, value = line.partition("=")
        if key == "SystemCallFilter":
            calls = {call for name in value.lstrip("~").split() for call in calls_of(name)}
            allowed = allowed - calls if value.startswith("~") else allowed | calls
    return allowed


def allow_only(calls: set[str]) -> None:
    """Installs the filter for this process and its children."""
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(ACTION_ERRNO | errno.EPERM))
    for call in calls:
        number = seccomp.seccomp_syscall_resolve_name(call.encode())
        if number >= 0:  # negative for a call of another architecture
            seccomp.seccomp_rule_add(rules, ACTION_ALLOW, number, 0)
    if seccomp.seccomp_load(rules) != 0:
        raise OSError("the filter cannot be loaded")


class SystemCallsTest(unittest.TestCase):
    def test_a_node_serves(self) -> None:
        allow_only(allowed_calls())
        self.assertRaises(PermissionError, os.sched_setaffinity, 0, os.sched_getaffinity(0))
        cluster = SecureCluster(self, 1)
        cluster.ask("lock", "a", "--", "true")
        cluster.ask("snapshot", "take")
        cluster.stop(0)


unittest.main()
