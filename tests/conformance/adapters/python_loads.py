"""The commands `load` and `resume`, for the adapters in Python whose workers are threads."""
import itertools
import queue
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from line_protocol import Load, emit

HOLDS_IN_FLIGHT = 64


class Gate:
    """Pauses a load. Only one worker at a time calls `enter`, because that worker has the lock or is alone."""

    def __init__(self, command: Load) -> None:
        self.command = command
        self.resumed: queue.SimpleQueue[int] = queue.SimpleQueue()
        self.holds: list[object] = []
        self._passes_left = 0
        self._leaders_seen = itertools.count(1)

    def enter(self, items: int = 1) -> None:
        if not self._passes_left:
            emit("reached", self.command.id, items)
            self._passes_left = self.resumed.get()
        self._passes_left -= 1

    def count_leader(self) -> None:
        if next(self._leaders_seen) % self.command.size == 0:
            emit("reached", self.command.id, self.command.size)

    def repeat(self, operation: Callable[[int], object]) -> None:
        """Starts the workers. Each calls `operation` with 0, 1, 2 and so on."""
        def work() -> None:
            for number in itertools.count():
                operation(number)

        for _ in range(self.command.size):
            self._start(work)

    def gather(self, acquire: Callable[[int], object]) -> None:
        """Starts the operation `hold`."""
        def take(first: int) -> None:
            self.holds.extend([acquire(number) for number in range(first, self.command.size, HOLDS_IN_FLIGHT)])

        def take_all() -> None:
            with ThreadPoolExecutor(HOLDS_IN_FLIGHT) as pool:
                list(pool.map(take, range(HOLDS_IN_FLIGHT)))
            emit("reached", self.command.id, len(self.holds))

        self._start(take_all)

    def _start(self, work: Callable[[], None]) -> None:
        def run() -> None:
            try:
                work()
            except Exception as error:
                emit("failed", self.command.id, "error", repr(error))

        threading.Thread(target=run, daemon=True).start()
