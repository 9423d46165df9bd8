"""Gives a process the processors before the test's clients, as if it had a host of its own."""
import contextlib
from pathlib import Path

# Linux can share the processors among sessions first (sched(7), "autogroup"), so the session needs the priority too.
# Without the right to raise it, the command runs with the usual one.
_SCRIPT = '''{ echo "$0" >/proc/self/autogroup; renice -n "$0" $$; } >/dev/null 2>&1; exec "$@"'''


def with_nice_value(value: int, command: list[str]) -> list[str]:
    """Returns a command that runs `command` in a new session, in the same process."""
    return ["setsid", "sh", "-c", _SCRIPT, str(value), *command]


def set_nice_value_of_session(value: int, pid: int) -> None:
    """For a process that already leads a session of its own."""
    with contextlib.suppress(OSError):
        Path(f"/proc/{pid}/autogroup").write_text(str(value))
