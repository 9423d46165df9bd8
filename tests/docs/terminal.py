"""An interactive bash on a pseudo-terminal, so that programs behave as they do for a reader of the manual."""
import contextlib
import os
import select
import signal
import subprocess
import termios
import time
from collections.abc import Callable
from pathlib import Path

PROMPT = "<end of command>"
TIMEOUT = 60.0


class Terminal:
    def __init__(self, folder: Path, environment: dict[str, str]) -> None:
        self._master, slave = os.openpty()
        termios.tcsetwinsize(slave, (50, 120))
        attributes = termios.tcgetattr(slave)
        attributes[3] &= ~termios.ECHO
        termios.tcsetattr(slave, termios.TCSANOW, attributes)
        # A test that was started in the background inherits an ignored SIGINT, which would disable Ctrl-C.
        self._shell = subprocess.Popen(
            ["setsid", "--ctty", "env", "--default-signal", "bash", "--norc", "--noprofile", "--noediting", "+H", "-i"],
            cwd=folder, stdin=slave, stdout=slave, stderr=slave,
            env={**environment, "PS1": PROMPT + "\n", "PS2": "", "TERM": "dumb", "HISTFILE": ""})
        os.close(slave)
        self._unread = b""
        self.is_busy = True
        self.read()

    def type(self, command: str) -> None:
        self.is_busy = True
        os.write(self._master, command.encode() + b"\n")

    def interrupt(self) -> None:
        os.write(self._master, b"\x03")

    def read(self, is_enough: Callable[[list[str]], bool] = lambda lines: False) -> list[str]:
        """Returns the next lines, up to the end of the command, `is_enough` or the timeout."""
        lines: list[str] = []
        deadline = time.monotonic() + TIMEOUT
        while self.is_busy and not is_enough(lines):
            if b"\n" in self._unread:
                raw, self._unread = self._unread.split(b"\n", 1)
                line = raw.decode(errors="replace").rstrip()
                self.is_busy = not line.endswith(PROMPT)
                if line != PROMPT:
                    lines.append(line.removesuffix(PROMPT))
            elif select.select([self._master], [], [], max(0.0, deadline - time.monotonic()))[0]:
                self._unread += os.read(self._master, 65536)
            else:
                break
        while lines and not lines[-1] and not self.is_busy:  # bash prints an empty line after Ctrl-C.
            lines.pop()
        return lines

    def close(self) -> None:
        """Ends the running command, if there is one, and then the shell."""
        if self.is_busy:
            self.interrupt()
            self.read()
        if self.is_busy and (group := os.tcgetpgrp(self._master)) > 0:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(group, signal.SIGKILL)
        self._shell.kill()
        self._shell.wait()
        os.close(self._master)
