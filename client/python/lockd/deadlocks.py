"""Decides whether a thread is waiting for a lock that only this thread could release."""
import inspect
import sys
import threading
from collections.abc import Sequence
from types import FrameType

from . import stacks
from .holds import Hold

_INTERNAL_THREADS = ("lockd", "lockd dial", "lockd look-up")
_ACQUIRING = frozenset({"lock", "campaign"})


def stuck_holds(holds: Sequence[Hold]) -> set[Hold]:
    """Returns those of the calling thread's holds that cannot end while the thread waits.

    If it is uncertain whether another thread could release a hold, the hold is left out.
    """
    if _is_only_thread():
        return set(holds)
    stack = set(stacks.callers())
    return {hold for hold in holds if _is_stuck(hold, stack)}


def _is_only_thread() -> bool:
    if "greenlet" in sys.modules:  # Green threads are not listed.
        return False
    current = threading.current_thread()
    return all(thread is current or thread.name in _INTERNAL_THREADS for thread in threading.enumerate())


def _is_stuck(hold: Hold, stack: set[FrameType]) -> bool:
    if block := hold.block:
        # A suspended coroutine needs the event loop that this thread is blocking.
        return any(frame in stack or frame.f_code.co_flags & inspect.CO_COROUTINE for frame in block.frames)
    return _is_private(hold, stack)


def _is_private(hold: Hold, stack: set[FrameType]) -> bool:
    """Returns whether no other thread can reach the hold's Lock to release it.

    That is the case if the only references to the Lock are local variables of functions on `stack` that call `lock` or
    `campaign`.
    """
    lock = hold.lock
    if lock is None or not hasattr(sys, "getrefcount"):
        return False
    if lock() is None:
        return True
    references = 0
    for frame in stack:
        code = frame.f_code
        if code.co_flags & inspect.CO_OPTIMIZED and not _ACQUIRING.isdisjoint(code.co_names):
            variables = frame.f_locals  # Up to Python 3.12 this is a copy, with references of its own.
            count = sum(variables.get(name) is lock() for name in code.co_varnames if name not in code.co_cellvars)
            references += 2 * count if isinstance(variables, dict) else count
    return sys.getrefcount(lock()) - 1 == references
