"""A monotonic clock that keeps counting while the machine sleeps. Leases are measured with it."""
import sys
import time
from collections.abc import Callable


def _linux_clock() -> float:
    # CLOCK_BOOTTIME counts sleep, but NTP can slew it by up to 8 %. CLOCK_MONOTONIC_RAW is not slewed, but stops during
    # sleep. So the time asleep is added to the raw clock.
    asleep = time.clock_gettime(time.CLOCK_BOOTTIME) - time.clock_gettime(time.CLOCK_MONOTONIC)
    return time.clock_gettime(time.CLOCK_MONOTONIC_RAW) + asleep


def _macos_clock() -> float:
    # On macOS, this clock counts sleep, and time.monotonic() does not.
    return time.clock_gettime(time.CLOCK_MONOTONIC_RAW)


def choose_clock(platform: str) -> Callable[[], float]:
    if platform == "darwin":
        return _macos_clock
    if hasattr(time, "CLOCK_BOOTTIME") and hasattr(time, "CLOCK_MONOTONIC_RAW"):
        return _linux_clock
    return time.monotonic  # On Windows, it counts sleep.


now = choose_clock(sys.platform)
RATE_MIN = 0.9 if now is time.monotonic else 1.0  # NTP can slow a clock that is not raw.
