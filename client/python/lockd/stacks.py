"""The only module that looks at the application's call stack.

A pool runs unrelated jobs in one thread, and programs pass locks to other threads without `hand_on`. So the thread alone
does not show whether a request is nested in a hold. In doubt, the answer here is no: the request waits, with a warning.
"""
import inspect
import itertools
import sys
import threading
from collections.abc import Callable
from types import FrameType
from typing import NamedTuple

from . import entry

_ENTERING = ("__enter__", "enter_context", "_enter_context", "enterContext")
_COMPREHENSIONS = ("<listcomp>", "<setcomp>", "<dictcomp>")  # They have frames only in Python 3.11.


class Place(NamedTuple):
    """Where a function has entered a block."""
    frame: FrameType
    position: int
    is_by_name: bool  # The function calls `rlock` or one of _ENTERING itself, so it is no pool that runs a job.

    def is_in_with(self) -> bool:
        """Returns whether the function is in the body of a `with` statement, and is not a pool that has called a job.

        The function must be at another source position now, and its code must come back to this one for the exit.
        """
        positions = list(self.frame.f_code.co_positions())[self.position // 2:]
        has_moved_on = len(set(positions[:max(0, self.frame.f_lasti - self.position) // 2 + 1])) > 1
        return has_moved_on and positions[0] in itertools.dropwhile(positions[0].__eq__, positions)


def caller() -> FrameType | None:
    """Returns the frame of the calling function's caller."""
    return sys._getframe(1).f_back


def callers() -> list[FrameType]:
    """Returns the frames of the calling function's callers, innermost first."""
    frames, frame = [], sys._getframe(1).f_back
    while frame:
        frames.append(frame)
        frame = frame.f_back
    return frames


def entering_places() -> list[Place]:
    """Returns where the calling `__enter__` is entered. There are several places if a context manager wraps it."""
    places, callee = [], sys._getframe(1)
    while frame := callee.f_back:
        if frame.f_globals is vars(entry) and frame.f_back:
            frame = frame.f_back
        name = callee.f_code.co_name
        if name in _ENTERING:
            is_by_name = not {name, "rlock"}.isdisjoint(frame.f_code.co_names)
            while frame.f_code.co_name in _COMPREHENSIONS and frame.f_back:
                frame = frame.f_back
            places.append(Place(frame, frame.f_lasti, is_by_name))
        elif not callee.f_code.co_flags & inspect.CO_GENERATOR:
            break
        callee = frame
    return places


def is_blocked_by_caller(place: Place) -> bool:
    """Returns whether this is a `with` statement of a caller, or of a coroutine whose event loop the caller blocks."""
    if place.frame.f_code.co_name in _ENTERING:  # A wrapper's block cannot end before it has started.
        return place.frame in callers()
    is_coroutine = bool(place.frame.f_code.co_flags & inspect.CO_COROUTINE)
    return (is_coroutine or place.frame in callers()) and place.is_in_with()


def is_only_thread() -> bool:
    others = {thread.name for thread in threading.enumerate() if thread is not threading.current_thread()}
    return others <= {"lockd", "lockd dial", "lockd look-up"} and "greenlet" not in sys.modules


def is_private(lock: Callable[[], object]) -> bool:
    """Returns whether only local variables of the callers of `Client.lock` refer to a weakly referenced Lock."""
    references = 0
    for frame in callers():
        code = frame.f_code
        if code.co_flags & inspect.CO_OPTIMIZED and {"lock", "campaign"}.intersection(code.co_names):
            variables = frame.f_locals  # Up to Python 3.12 this is a copy, with references of its own.
            count = sum(variables.get(name) is lock() for name in code.co_varnames if name not in code.co_cellvars)
            references += 2 * count if isinstance(variables, dict) else count
    return lock() is None or (hasattr(sys, "getrefcount") and sys.getrefcount(lock()) - 1 == references)
