"""Lets `Lock.__enter__` handle an interrupt that arrives just before it starts.

Python runs signal handlers at the start of a function, before any `try` is active. In `with client.lock(...)`, the lock
is already held then, and no variable refers to it. But a generator can resume inside a `try`. So the first block is
entered through a waiting generator, and only built-in callables, which run no signal handlers, lead to it.
"""
import functools
import itertools
import operator
import sys
import weakref
from collections.abc import Callable, Iterator
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])

# Later versions also run signal handlers after a built-in `__enter__` has returned, which would only move the gap.
IS_EFFECTIVE = sys.version_info < (3, 14)


def guarded(enter: F) -> F:
    """Returns a replacement for `enter` that calls the object's `_enter`."""
    method = functools.lru_cache(maxsize=0)(operator.methodcaller("_enter"))  # It caches nothing, but binds `self`.
    return cast(F, functools.wraps(enter)(method)) if IS_EFFECTIVE else enter


def guard_first(lock: Any) -> None:
    """Makes the first `__enter__` of a Lock release the unused grant if it is interrupted."""
    enter, reference = type(lock)._enter, weakref.ref(lock)  # A cycle would keep a dropped Lock alive.
    first = _enter_once(enter, reference)
    next(first)
    calls = itertools.chain([first.__next__], itertools.repeat(lambda: enter(reference())))
    lock._enter = map(operator.call, calls).__next__  # Only one thread can get the generator.


def _enter_once(enter: Callable[[Any], object], lock: Callable[[], Any]) -> Iterator[object]:
    try:
        yield None
        yield enter(lock())
    except GeneratorExit:
        raise
    except BaseException:
        if alive := lock():
            alive._discard_unclaimed()
        raise
