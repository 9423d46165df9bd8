"""For how long a session is safe, as its client counts it."""
import threading
import time
from collections.abc import Callable

Clock = Callable[[], float]


def boot_clock() -> float:
    """Seconds since boot, with those asleep. NTP slews CLOCK_BOOTTIME, but not CLOCK_MONOTONIC_RAW."""
    asleep = time.clock_gettime(time.CLOCK_BOOTTIME) - time.clock_gettime(time.CLOCK_MONOTONIC)
    return time.clock_gettime(time.CLOCK_MONOTONIC_RAW) + asleep


class Lease:
    """Ends `length` seconds after the sending of the last request that renewed it. Once over, it stays over.

    Any thread may use it, and so may a signal handler that interrupts one that does.
    """

    def __init__(self, length: float, sent: float, clock: Clock = boot_clock) -> None:
        self._length, self._clock = length, clock
        self._mutex = threading.RLock()
        self._until = sent + length

    def remaining(self) -> float:
        """Seconds; 0.0 when it is over."""
        with self._mutex:
            left = self._until - self._clock()
            if left <= 0:
                self.end()
            return max(left, 0.0)

    def renew(self, sent: float) -> None:
        """A request that was sent at this time has been answered. An answer that comes too late changes nothing."""
        with self._mutex:
            if self.remaining() > 0:
                self._until = max(self._until, sent + self._length)

    def end(self) -> None:
        with self._mutex:
            self._until = float("-inf")
