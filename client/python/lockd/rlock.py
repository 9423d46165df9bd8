"""The re-entrant locks of both front ends."""
from collections.abc import Callable
from types import FrameType
from typing import Any, Generic, TypeVar

from . import stacks
from .async_lock import AsyncLock, current_task
from .base import BaseClient, BaseLock
from .core.operations import Spec
from .errors import LockLost
from .lock import Lock, current_thread

L = TypeVar("L", bound=BaseLock)


class _Entry(Generic[L]):
    """One block of a re-entrant lock. The keys of `scopes` are the stack frames and the task that have entered it."""

    def __init__(self, outer: "_Entry[L] | None", lock: L, scopes: dict[Any, Any]) -> None:
        if outer and not lock.held:
            raise LockLost(f"lock '{lock._spec.shown}' of the enclosing block is no longer held")
        self.lock, self.scopes, self.thread = lock, scopes, current_thread()
        self.sharers: set[_Entry[L]] = outer.sharers if outer else set()  # the open blocks under this grant


class _BaseRLock(Generic[L]):
    """Blocks of different objects can be nested if the objects have the same client, names, modes and permits."""

    def __init__(self, client: BaseClient, spec: Spec) -> None:
        self._client, self._spec, self._key = client, spec, (spec.claims, spec.permits, spec.of)
        self._entries: dict[_Entry[L], None] = {}  # oldest first

    def _newest_in(self, scope: object, matches: Callable[[_Entry[L], Any], bool]) -> _Entry[L] | None:
        """Returns the newest open block of this process in `scope` for which `matches(entry, scope)` is true."""
        entries: list[_Entry[L]] = list(self._client._nestings.get((scope, self._key), ()))
        for entry in reversed(entries):
            if not entry.lock._driver.is_inherited() and matches(entry, scope):
                return entry
        return None

    def _is_mine(self, entry: _Entry[L], _: object) -> bool:
        return entry in self._entries

    def _ending(self, in_scope: _Entry[L] | None) -> list[_Entry[L]]:
        """Returns the blocks that an exit may belong to, oldest first. `in_scope` is this object's block in its scope."""
        entries = [in_scope] if in_scope else [entry for entry in list(self._entries) if entry.lock._in_block]
        if not entries:
            raise RuntimeError(f"re-entrant lock '{self._spec.shown}' has no block that could end")
        return entries

    def _add(self, entry: _Entry[L]) -> None:
        self._entries[entry] = None
        entry.sharers.add(entry)
        for scope in entry.scopes:
            self._client._nestings.setdefault((scope, self._key), {})[entry] = None

    def _remove(self, entry: _Entry[L]) -> bool:
        """Returns whether the grant has no other block. It can be repeated after an interrupt."""
        for scope in entry.scopes:
            entries = self._client._nestings.get((scope, self._key), {})
            entries.pop(entry, None)
            if not entries:
                self._client._nestings.pop((scope, self._key), None)
        entry.sharers.discard(entry)
        self._entries.pop(entry, None)
        return not entry.sharers

    def _abort(self, *entries: _Entry[L]) -> None:
        """Ends these blocks, or else all blocks of this object, without waiting."""
        for entry in entries or list(self._entries):
            if self._remove(entry):
                entry.lock._abort()


class RLock(_BaseRLock[Lock]):
    """A re-entrant lock, as returned by `Client.rlock`. The outermost `with` block acquires and releases it.

    A new block counts as nested if the function that entered an open block is on the current call stack. Running in the
    same thread is not enough, because the jobs of a thread pool must exclude each other.
    """

    def __enter__(self) -> Lock:
        outer = self._innermost(stacks.caller(), _encloses)
        lock = outer.lock if outer else Lock(self._client, self._spec)
        entry = _Entry(outer, lock, {place.frame: place for place in stacks.entering_places()})
        try:
            self._add(entry)
            return lock if outer else lock.__enter__()
        except BaseException:
            self._abort(entry)
            raise

    def __exit__(self, *exception: Any) -> None:
        entry = None
        try:
            if self._remove(entry := self._ending_entry()):
                entry.lock.__exit__(*exception)
        except BaseException:  # KeyboardInterrupt must not skip the release.
            self._abort(entry or self._ending_entry())
            raise

    def _ending_entry(self) -> _Entry[Lock]:
        entries = self._ending(self._innermost(stacks.caller(), self._is_mine))
        return ([entry for entry in entries if entry.thread == current_thread()] or entries)[-1]

    def _innermost(self, frame: FrameType | None, matches: Callable[[_Entry[Lock], FrameType], bool]) -> _Entry[Lock] | None:
        """Searches `frame` and then its callers."""
        while frame:
            if (frame, self._key) in self._client._nestings and (entry := self._newest_in(frame, matches)):
                return entry
            frame = frame.f_back
        return None


def _encloses(entry: _Entry[Lock], frame: FrameType) -> bool:
    place: stacks.Place = entry.scopes[frame]
    return place.is_by_name or place.is_in_with()


class AsyncRLock(_BaseRLock[AsyncLock]):
    """A re-entrant lock, as returned by `AsyncClient.rlock`. A task's blocks share a grant until the last one ends."""

    async def __aenter__(self) -> AsyncLock:
        scopes = dict.fromkeys(filter(None, [stacks.caller(), current_task()]))
        outer = self._newest_in(current_task(), lambda *_: True)
        lock = outer.lock if outer else await AsyncLock(self._client, self._spec).__aenter__()
        self._add(_Entry(outer, lock, scopes))
        return lock

    async def __aexit__(self, *exception: Any) -> None:
        # The event loop closes an abandoned generator in a new task, so the frame comes first.
        entries = self._ending(self._newest_in(stacks.caller(), self._is_mine) or self._newest_in(current_task(), self._is_mine))
        if len({entry.lock for entry in entries}) > 1:
            raise RuntimeError(f"re-entrant lock '{self._spec.shown}' must be left by the task that entered it")
        if self._remove(entries[-1]):
            await entries[-1].lock.__aexit__(*exception)
