"""Inspects the calling thread's stack to find out whether it is inside a block.

The identity of the thread cannot answer that: a pool runs unrelated jobs in one thread, and a job can leave a block open
in a suspended generator.
"""
import dis
import inspect
import sys
from types import FrameType

_ENTERING = frozenset({"__enter__", "enter_context", "_enter_context", "enterContext"})
_CACHE = dis.opmap.get("CACHE")
_BEFORE_WITH = dis.opmap.get("BEFORE_WITH")  # up to Python 3.13
_LOAD_SPECIAL = dis.opmap.get("LOAD_SPECIAL")  # Later versions load `__enter__` with it, and then call that.


def callers() -> list[FrameType]:
    """Returns the frames of the calling function's callers, innermost first."""
    frames = []
    frame = sys._getframe(1).f_back
    while frame:
        frames.append(frame)
        frame = frame.f_back
    return frames


def entering_frames(frame: FrameType | None, with_calls: bool = False) -> list[FrameType]:
    """Given the frame of an `__enter__`, returns the frames whose `with` statements are entering the block.

    There are several if a context manager wraps the block. With `with_calls`, a function that calls `__enter__` or
    `enter_context` by name also counts. The loop of a pool, which calls whatever it is given, never counts.
    """
    frames, callee = [], ""
    while frame:
        code = frame.f_code
        is_wrapper = code.co_name in _ENTERING
        if _is_at_with(frame) or (with_calls and not is_wrapper and callee in _ENTERING and callee in code.co_names):
            frames.append(frame)
        if not is_wrapper and not code.co_flags & inspect.CO_GENERATOR:
            break
        frame, callee = frame.f_back, code.co_name
    return frames


def is_entered_next(caller: FrameType | None) -> bool:
    """Returns whether `caller` passes the result of the running function directly to a `with` statement.

    In doubt, returns False. The test relies on Python 3.11, where `f_lasti` points at the last cache entry of a call
    only if the call goes directly to a Python function, without a C function in between.
    """
    if caller is None:
        return False
    code, offset = caller.f_code.co_code, caller.f_lasti
    return code[offset] == _CACHE and code[offset + 2] == _BEFORE_WITH


def _is_at_with(frame: FrameType) -> bool:
    code, offset = frame.f_code.co_code, frame.f_lasti
    return code[offset] == _BEFORE_WITH or code[offset - 2] == _LOAD_SPECIAL
