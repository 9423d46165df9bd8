"""The re-entrant lock of the blocking front end."""
import sys
from types import FrameType
from typing import Any

from . import stacks
from .base import BaseClient, BaseRLock
from .core.operations import Spec
from .lock import Lock, current_thread


class _Entry:
    """One block of a re-entrant lock."""

    def __init__(self, outer: "_Entry | None", lock: Lock, frames: list[FrameType]) -> None:
        self.lock, self.frames, self.owner = lock, frames, current_thread()
        self.sharers: set[_Entry] = outer.sharers if outer else set()  # the open blocks under this grant
        self.keys: list[object] = []  # Inner blocks find this one under these keys.


class RLock(BaseRLock):
    """A re-entrant lock, as returned by `Client.rlock`. The outermost `with` block acquires and releases it.

    A new block counts as nested if the function that entered an open block is on the current call stack. Running in the
    same thread is not enough, because the jobs of a thread pool must exclude each other.
    """

    def __init__(self, client: BaseClient, spec: Spec) -> None:
        super().__init__(client, spec)
        self._entries: dict[_Entry, None] = {}  # oldest first

    def __enter__(self) -> Lock:
        outer = self._enclosing_entry()
        if outer:
            self._check_enclosing(outer.lock)
        lock = outer.lock if outer else Lock(self._client, self._spec)
        entry = _Entry(outer, lock, stacks.entering_frames(sys._getframe(), with_calls=True))
        entry.keys = [key for key in map(self._key, entry.frames) if key not in self._nestings]
        try:
            self._entries[entry] = None
            entry.sharers.add(entry)
            self._nestings.update(dict.fromkeys(entry.keys, entry))
            if not outer:
                lock.__enter__()  # No call follows it, so KeyboardInterrupt cannot be raised before the return.
        except BaseException:
            self._forget(entry)
            raise
        return lock

    def __exit__(self, *exception: Any) -> None:
        try:
            entry = self._ending_entry()
        except RuntimeError:
            raise
        except BaseException:  # KeyboardInterrupt must not skip the release.
            self.__exit__(*exception)
            raise
        try:
            self._leave(entry, *exception)
        except BaseException as error:
            self._leave(entry, type(error), error, None)  # does nothing unless the first call was interrupted
            raise

    def _enclosing_entry(self) -> _Entry | None:
        for frame in stacks.callers():
            entry: _Entry | None = self._nestings.get(self._key(frame))
            if entry:
                return entry
        return None

    def _ending_entry(self) -> _Entry:
        entries = [entry for entry in list(self._entries) if entry.lock._in_block]
        by_frame = {frame: entry for entry in entries for frame in entry.frames}
        for frame in stacks.callers():
            if frame in by_frame:
                return by_frame[frame]
        if not entries:
            raise RuntimeError(f"re-entrant lock '{self._spec.name}' has no block that could end")
        owner = current_thread()
        return ([entry for entry in entries if entry.owner == owner] or entries)[-1]

    def _leave(self, entry: _Entry, *exception: Any) -> None:
        self._forget(entry)
        if not entry.sharers:
            entry.lock.__exit__(*exception)

    def _forget(self, entry: _Entry) -> None:
        for key in entry.keys:
            self._nestings.pop(key, None)
        entry.keys, entry.frames = [], []
        self._entries.pop(entry, None)
        entry.sharers.discard(entry)
