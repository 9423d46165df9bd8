"""Raises KeyboardInterrupt at a chosen point inside the client, as a signal could."""
import os
import sys
from collections.abc import Callable
from types import FrameType

import lockd

_PACKAGE = os.path.dirname(lockd.__file__)
# Python can raise an exception before the first statement of a method, where no handler of the method is active yet.
_ENTRY_POINTS = ("__enter__", "__exit__", "release")


def interrupt_at(point: int, program: Callable[[], object]) -> bool:
    """Runs `program`, and returns False if it ended before the point with this number.

    CPython runs signal handlers when a Python function starts and when a C function returns. These are the points.
    """
    def count(frame: FrameType, event: str, _: object) -> None:
        nonlocal point
        code = frame.f_code
        if event not in ("call", "c_return") or not code.co_filename.startswith(_PACKAGE) or code.co_name == "__del__":
            return
        if event == "call" and (code.co_name in _ENTRY_POINTS or code.co_name in ("<genexpr>", "_enter_once")):
            return
        point -= 1
        if point < 0:
            raise KeyboardInterrupt  # This also removes the profile function.

    try:
        sys.setprofile(count)
        program()
        return False
    except KeyboardInterrupt:
        return True
    finally:
        sys.setprofile(None)


def interrupt_before(method: str, program: Callable[[], object]) -> None:
    """Runs `program`, and interrupts it before the first statement of one of the entry points."""
    def watch(frame: FrameType, event: str, _: object) -> None:
        if event == "call" and frame.f_code.co_name == method and frame.f_code.co_filename.startswith(_PACKAGE):
            raise KeyboardInterrupt

    try:
        sys.setprofile(watch)
        program()
    except KeyboardInterrupt:
        return
    finally:
        sys.setprofile(None)
    raise AssertionError(f"the program has not called {method}")
