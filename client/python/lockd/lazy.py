"""Keeps `locked`, `once` and elections from returning an object whose code would run after the lock has been released."""
import contextlib
import inspect
import itertools
from typing import Any

from .callbacks import LOG

_LAZY_TYPES = (map, filter, contextlib._GeneratorContextManager, contextlib._AsyncGeneratorContextManager)
_WARNED: dict[str, object] = {}  # by the name of the function


def error(function: object, advice: str = "a `with` block inside that code") -> TypeError:
    return TypeError(f"the lock cannot protect {function!r}, whose code runs after the call has returned. Use {advice}")


def check_coroutine(function: object, result: object, is_blocking: bool) -> None:
    """Raises TypeError if `result` is a coroutine, whose code has not run."""
    if inspect.iscoroutine(result):
        result.close()
        raise error(function, "lockd.AsyncClient" if is_blocking else "`await` on the coroutine that it returns")


def check_result(function: object, result: object, is_blocking: bool) -> None:
    """Raises TypeError if `result` would run its code later, as a coroutine, a generator or a `map` does.

    Inspecting `function` is not enough. If another decorator wraps a generator function, the wrapper may return the
    generator, or it may run the generator to its end.
    """
    check_coroutine(function, result, is_blocking)
    if is_blocking and inspect.isawaitable(result):
        raise error(function, "lockd.AsyncClient")
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise error(function, "a `with` block inside the generator")
    if isinstance(result, _LAZY_TYPES):
        raise error(function)


def check_job(job: object, result: object, is_blocking: bool) -> None:
    """Like `check_result`, but also raises if `result` is or lists a future that has not succeeded."""
    check_result(job, result, is_blocking)
    for each in _futures_in(result):
        if not each.done():
            raise error(job, "a job that waits for its futures")
        each.result()


def warn_of_futures(function: object, result: object, lock_name: str) -> None:
    """Logs once for each function whose result is or lists an unfinished future. Waiting for it could be a deadlock."""
    if isinstance(result, (list, tuple, set)):  # A scan of a large result would prolong the hold.
        result = list(itertools.islice(result, 100))
    if any(not each.done() for each in _futures_in(result)):
        name, call = f"{getattr(function, '__module__', '')}.{getattr(function, '__qualname__', type(function).__name__)}", object()
        if _WARNED.setdefault(name, call) is call:
            LOG.warning("%s has returned an unfinished future, whose work continues without lock %r; wait for the future "
                        "before returning", name, lock_name)


def _futures_in(result: object) -> list[Any]:
    return [each for each in (result if isinstance(result, (list, tuple, set)) else [result])
            if hasattr(type(each), "add_done_callback") and hasattr(each, "done")]  # This spares the import of asyncio.
