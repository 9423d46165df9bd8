"""Reads that take several requests. Each is a generator that yields calls; the front end completes them."""
import dataclasses
from collections import deque
from collections.abc import Generator
from typing import Any, TypeVar

from .. import lock_pb2 as pb
from .. import records
from ..errors import Denied
from ..records import Event, Holder, LockInfo
from . import wire
from .link import LONG_POLL
from .operations import Call

T = TypeVar("T")
Read = Generator[Call, None, T]

_HOLDS_PER_GET = 100  # at most


def _call(opcode: int, request: Any, subject: str) -> Read[Any]:
    call = Call(opcode, request, subject)
    yield call
    return call.reply


def _get(name: bytes) -> Read[Any]:
    return _call(wire.GET, pb.GetLockRequest(name=name), f"lock '{wire.text(name)}' was not read")


def _pages(prefix: bytes, each_hold: bool = False, whole_name: bool = False) -> Read[list[Any]]:
    pages: list[Any] = []
    while not pages or pages[-1].next_cursor:
        request = pb.ListLocksRequest(prefix=prefix, cursor=pages[-1].next_cursor if pages else 0, count_max=1000,
                                      each_hold=each_hold, whole_name=whole_name)
        page = yield from _call(wire.LIST, request, f"the locks with prefix '{wire.text(prefix)}' were not listed")
        if pages and page.stamp.term != pages[0].stamp.term:
            pages.clear()  # A cursor is valid only at the leader that returned it.
        else:
            pages.append(page)
    if prefix and not whole_name and any(page.is_filtered for page in pages):
        raise Denied(f"the policy lets you read only a part of the prefix '{wire.text(prefix)}'; lockctl whoami shows your rights")
    return pages


def _by_name(pages: list[Any]) -> dict[bytes, list[Any]]:
    """Returns the records of the pages, sorted by name and then by token."""
    found: dict[bytes, list[Any]] = {}
    for record in sorted((record for page in pages for record in page.locks), key=lambda each: (each.lock_id, each.token)):
        found.setdefault(record.lock_id, []).append(record)
    return found


def get(name: bytes) -> Read[LockInfo]:
    return records.lock_info((yield from _get(name)).lock, name)


def list_locks(prefix: bytes) -> Read[list[LockInfo]]:
    # Pages of holds alone would not do, because they can miss a lock that passes to its next holder between two pages.
    pages = yield from _pages(prefix)
    locks = {name: found[-1] for name, found in _by_name(pages).items()}
    shared = {name: lock.hold_count for name, lock in locks.items() if lock.hold_count > 1}  # Only the oldest hold is listed.
    are_pages_fewer = len(pages) + sum(shared.values()) // _HOLDS_PER_GET < len(shared)
    holds = _by_name((yield from _pages(prefix, each_hold=True))) if are_pages_fewer else {}
    for name in shared:
        parts = holds.get(name, [])
        if {part.hold_count for part in parts} == {len(parts)}:  # Otherwise, the lock has changed between two pages.
            locks[name] = parts[0]
            locks[name].holds.extend(part.holds[0] for part in parts[1:])
        else:
            locks[name] = (yield from _get(name)).lock
    infos = [records.lock_info(lock, name) for name, lock in locks.items()]
    return [info for info in infos if info.status != "free"]


class WatchCursor:
    """The position of a watch.

    `start` and `poll` change the position only after their last reply, so they can be repeated if they fail or are
    cancelled.
    """

    def __init__(self, name: bytes, prefix: bytes) -> None:
        self.events: deque[Event] = deque()
        self.is_started = False
        self._name, self._prefix = name, prefix
        self._cluster_id = self._index = self._event_count = 0
        self._state_index = 0  # Events up to this index are already part of the state.

    def start(self) -> Read[None]:
        """Reads the current position and the holds that exist."""
        yield (call := self._watch(0, 0, 0))
        index = call.reply.through_index
        state_index, last_index, locks = yield from self._read_state()
        state = [Event("state", state_index, records.decode(name), each.owner, each.session_id, each.token, each.mode, each.value)
                 for name, parts in locks.items() for part in parts for each in records.lock_info(part, name).holders]
        if last_index > state_index:
            state = yield from self._catch_up(state, state_index, last_index)
        self.events += [Event("restart", index), *state] if self.is_started else state
        self._cluster_id, self._index, self._event_count, self.is_started = call.cluster_id, index, 0, True
        self._state_index = state_index

    def _read_state(self) -> Read[tuple[int, int, dict[bytes, list[Any]]]]:
        """Returns the indexes at which the read began and ended, and the records of each name."""
        if self._name:  # Unlike a list, this request does not search the other locks.
            reply = yield from _get(self._name)
            if reply.lock.hold_count <= len(reply.lock.holds):
                return reply.stamp.applied_index, reply.stamp.applied_index, {self._name: [reply.lock]}
        pages = yield from _pages(self._name or self._prefix, each_hold=True, whole_name=bool(self._name))
        return pages[0].stamp.applied_index, pages[-1].stamp.applied_index, _by_name(pages)

    def _catch_up(self, state: list[Event], first: int, last: int) -> Read[list[Event]]:
        """Applies the grants and ends since the first page. Pages alone can miss a lock that passes on between two of them."""
        holds = {(each.name, each.token): each for each in state}
        position = first, 0
        while position[0] < last:
            yield (call := self._watch(*position, 0))
            for event in map(records.event, call.reply.events):
                if event.kind == "granted":
                    holds.setdefault((event.name, event.token), dataclasses.replace(event, kind="state", index=first))
                elif event.kind in ("released", "ended"):
                    holds.pop((event.name, event.token), None)
            before, position = position, (call.reply.through_index, call.reply.through_events)
            if call.reply.is_gone or position <= before:
                break  # The polls repair the state, or restart the watch.
        return [holds[key] for key in sorted(holds)]

    def poll(self, seconds: float) -> Read[None]:
        """Waits for events, and appends them to `events`. Waits for `seconds`, but at most for LONG_POLL."""
        position = self._index, self._event_count
        yield (call := self._watch(*position, int(1000 * max(min(seconds, LONG_POLL), 0))))
        reply = call.reply
        if position != (self._index, self._event_count):
            return  # Another task has polled in the meantime.
        if reply.is_gone or call.cluster_id != self._cluster_id:
            yield from self.start()
            return
        self.events += [records.event(each) for each in reply.events if each.index > self._state_index]
        self._index, self._event_count = max(position, (reply.through_index, reply.through_events))

    def _watch(self, index: int, event_count: int, wait_ms: int) -> Call:
        request = pb.WatchRequest(name=self._name, prefix=self._prefix, after_index=index, after_events=event_count,
                                  wait_ms=wait_ms)
        return Call(wire.WATCH, request, f"the watch of '{wire.text(self._name or self._prefix)}' has failed")


def leader(name: bytes) -> Read[Holder | None]:
    holders = (yield from get(name)).holders
    return next((holder for holder in holders if holder.mode == "exclusive"), None)


def first_leader(name: bytes, cursor: WatchCursor) -> Read[Holder | None]:
    """Starts `cursor`, which is for `name`, and returns the current leader."""
    yield from cursor.start()
    cursor.events.clear()
    return (yield from leader(name))


def next_leader(name: bytes, cursor: WatchCursor, known: Holder | None) -> Read[Holder | None]:
    """Waits until the leader or its value differs from `known`. One read covers all events that have arrived together."""
    while True:
        yield from cursor.poll(LONG_POLL)
        may_differ = any(event.kind not in ("queued", "left") for event in cursor.events)
        cursor.events.clear()
        if may_differ:
            found = yield from leader(name)
            # `since` is left out, because each node converts it to its own wall clock.
            if (found and (found.token, found.value)) != (known and (known.token, known.value)):
                return found
