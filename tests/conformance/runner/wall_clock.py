"""A wall clock that only chosen processes see. The machine's own clock never changes."""
import mmap
import unittest
from collections.abc import Sequence
from pathlib import Path

import nodes

CLOCK_SHIM = nodes.BIN.parent / "lib/libclock_shim.so"


class WallClock:
    """Starts 30 days ahead, so that new certificates stay valid when it steps back."""

    def __init__(self, scope: unittest.TestCase, folder: Path) -> None:
        self._path = folder / "clock-offset"
        with open(self._path, "w+b") as file:
            file.truncate(8)
            self._offset = scope.enterContext(memoryview(mmap.mmap(file.fileno(), 8)).cast("q"))
        self.step(30 * 86400)

    def shown_to(self, command: Sequence[str]) -> list[str]:
        """Returns a command that sees this clock, if it reads the time through the C library. Go does not."""
        return ["env", f"LD_PRELOAD={CLOCK_SHIM}", f"CLOCK_SHIM_OFFSET={self._path}", *command]

    def step(self, seconds: int) -> None:
        self._offset[0] += seconds
