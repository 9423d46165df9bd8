"""Keeps `locked`, `once` and elections from returning an object whose code would run after the lock has been released."""
import contextlib
import inspect
import types
from collections.abc import Iterable
from typing import Any

_LAZY_TYPES = (types.CoroutineType, types.GeneratorType, types.AsyncGeneratorType, map, filter,
               contextlib._GeneratorContextManager, contextlib._AsyncGeneratorContextManager)


def error(function: object, advice: str) -> TypeError:
    return TypeError(f"the lock cannot protect {function!r}, whose code runs after the call has returned. {advice}")


def check_result(function: object, result: object, is_blocking: bool) -> None:
    """Raises TypeError if `result` is or lists an unfinished future, a coroutine, a generator or the like.

    Call it while the lock is held. Waiting for a future instead could be a deadlock, because it may need the lock.

    Inspecting `function` is not enough. If another decorator wraps a generator function, the wrapper may return the
    generator, or it may run the generator to its end.
    """
    for each in _parts_of(result):
        if issubclass(type(each), _LAZY_TYPES):  # `isinstance` would make a lazy proxy load its object.
            if not inspect.iscoroutine(each):
                raise error(function, "Return a list, or use a `with` block inside the generator")
            each.close()
            raise error(function, "Use lockd.AsyncClient" if is_blocking else "Use `await` on the coroutine that it returns")
        if _is_future(each) and not each.done():
            raise error(function, "Wait for its futures before returning. If their work needs no lock, return them in a dict")
    if is_blocking and inspect.isawaitable(result):
        raise error(function, "Use lockd.AsyncClient")


def check_job(job: object, result: object, is_blocking: bool) -> None:
    """Like `check_result`, but also raises the exception of a future that has failed."""
    check_result(job, result, is_blocking)
    for each in filter(_is_future, _parts_of(result)):
        each.result()


def _parts_of(result: object) -> Iterable[Any]:
    return result if isinstance(result, (list, tuple, set)) else [result]


def _is_future(value: object) -> bool:
    return hasattr(type(value), "add_done_callback") and hasattr(value, "done")  # This spares the import of asyncio.
