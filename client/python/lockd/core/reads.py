"""Reads that take several requests. Each is a generator that yields calls; the front end completes them."""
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
    return pages


def _list(prefix: bytes) -> Read[list[Any]]:
    pages = yield from _pages(prefix)
    if prefix and any(page.is_filtered for page in pages):
        raise Denied(f"the policy lets you read only a part of the prefix '{wire.text(prefix)}'; lockctl whoami shows your rights")
    found = {record.lock_id: record for page in pages for record in page.locks}
    return [found[name] for name in sorted(found)]


def _holders(record: Any) -> tuple[Holder, ...]:
    return records.lock_info(record, record.lock_id).holders


def get(name: bytes) -> Read[LockInfo]:
    return records.lock_info((yield from _get(name)).lock, name)


def list_locks(prefix: bytes) -> Read[list[LockInfo]]:
    locks = []
    for record in (yield from _list(prefix)):
        if record.hold_count > 1:  # A page has only the oldest hold of each lock.
            locks.append((yield from get(record.lock_id)))
        else:
            locks.append(records.lock_info(record, record.lock_id))
    return [lock for lock in locks if lock.status != "free"]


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
        self._state_index: dict[bytes, int] = {}  # Events up to this index are already part of the lock's initial state.
        self._state_index_max = 0

    def start(self) -> Read[None]:
        """Reads the current position and the holds that exist."""
        yield (call := self._watch(0, 0, 0))
        index = call.reply.through_index
        names = [self._name] if self._name else [record.lock_id for record in (yield from _list(self._prefix))]
        holders, state_index, truncated = {}, {}, set()
        for name in names:
            reply = yield from _get(name)
            holders[name], state_index[name] = list(_holders(reply.lock)), reply.stamp.applied_index
            if reply.lock.hold_count > len(reply.lock.holds):
                truncated.add(name)
        if truncated:
            pages = yield from _pages(self._name or self._prefix, each_hold=True, whole_name=bool(self._name))
            for name in truncated:
                holders[name], state_index[name] = [], pages[0].stamp.applied_index
            listed = [record for page in pages for record in page.locks if record.lock_id in truncated]
            for record in sorted(listed, key=lambda each: int(each.token)):
                holders[record.lock_id] += _holders(record)
        state = [Event("state", state_index[name], records.decode(name), each.owner, each.session_id, each.token, each.mode,
                       each.value) for name in names for each in holders[name]]
        self.events += [Event("restart", index), *state] if self.is_started else state
        self._cluster_id, self._index, self._event_count, self.is_started = call.cluster_id, index, 0, True
        self._state_index, self._state_index_max = state_index, max(state_index.values(), default=0)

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
        self.events += [records.event(each) for each in reply.events if each.index > self._state_index.get(each.lock_id, 0)]
        self._index, self._event_count = max(position, (reply.through_index, reply.through_events))
        if self._index >= self._state_index_max:
            self._state_index = {}

    def _watch(self, index: int, event_count: int, wait_ms: int) -> Call:
        request = pb.WatchRequest(name=self._name, prefix=self._prefix, after_index=index, after_events=event_count,
                                  wait_ms=wait_ms)
        return Call(wire.WATCH, request, f"the watch of '{wire.text(self._name or self._prefix)}' has failed")


def leader(name: bytes) -> Read[Holder | None]:
    holders = (yield from get(name)).holders
    return next((holder for holder in holders if holder.mode == "exclusive"), None)


def is_same_leader(a: Holder | None, b: Holder | None) -> bool:
    # `since` is left out, because each node converts it to its own wall clock.
    return (a and (a.token, a.value)) == (b and (b.token, b.value))
