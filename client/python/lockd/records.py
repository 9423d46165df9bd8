"""The results of reads and watches."""
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import Any

from . import lock_pb2 as pb

_HOLD_ENDS = {pb.HOLD_END_UNSPECIFIED: "released", pb.HOLD_END_EXPIRED: "expired", pb.HOLD_END_DISCONNECTED: "disconnected",
              pb.HOLD_END_REVOKED: "revoked", pb.HOLD_END_MAX_HOLD: "max_hold"}
_MODES = {number: name.removeprefix("LOCK_MODE_").lower() for name, number in pb.LockMode.items()}
_KINDS = {number: name.removeprefix("LOCK_EVENT_KIND_").lower() for name, number in pb.LockEventKind.items()}


@dataclass(frozen=True)
class Holder:
    """One hold of a lock."""
    owner: str
    session_id: int
    token: int
    mode: str  # "exclusive", "shared", "update", "permits", ...
    permits: int
    value: bytes
    since: datetime
    of: int = 0  # the limit that the holder gave with `permits`


@dataclass(frozen=True)
class LockInfo:
    """The state of a lock at the time of a read."""
    name: str
    status: str  # "free", "held", or "delayed" by at_least or lock_delay
    holders: tuple[Holder, ...]  # oldest first
    waiters: int
    previous: str  # how the last writer's hold ended, as in Lock.previous


@dataclass(frozen=True)
class Event:
    """A change of a lock.

    `kind` is "queued", "left", "granted", "converted", "value", "released" or "ended". A "state" event describes a hold
    that existed when the watch started. A "restart" event means that events were missed; "state" events follow it.
    """
    kind: str
    index: int  # the position in the cluster's log
    name: str = ""
    owner: str = ""
    session_id: int = 0
    token: int = 0
    mode: str = ""
    value: bytes = b""
    reason: str = ""  # for "ended": one of the words of Lock.previous


def decode(data: bytes) -> str:
    """Decodes a name or an owner. The result can be passed back to the API, even if the bytes are not UTF-8."""
    return data.decode(errors="surrogateescape")


def hold_end(number: int) -> str:
    return _HOLD_ENDS.get(number, "unknown")


def lock_info(record: Any, name: bytes) -> LockInfo:
    live = [hold for hold in record.holds if not hold.is_closed and not hold.is_restored]
    holders = tuple(
        Holder(decode(hold.owner_id), hold.session_id, hold.token, _MODES.get(hold.mode, "unknown"), hold.permits, hold.value,
               datetime.fromtimestamp(hold.timestamp / 1000, timezone.utc), hold.of)
        for hold in live if hold.token)  # A hold without a token is a reservation for a request with several names.
    may_omit_holders = record.hold_count > len(record.holds) and not record.is_delayed
    status = "held" if live or may_omit_holders else "delayed" if record.holds else "free"
    return LockInfo(decode(name), status, holders, record.waiters, hold_end(record.previous))


def event(message: Any) -> Event:
    reason = hold_end(message.reason) if message.kind == pb.LOCK_EVENT_KIND_ENDED else ""
    return Event(_KINDS.get(message.kind, "unknown"), message.index, decode(message.lock_id), decode(message.owner_id),
                 message.session_id, message.token, _MODES.get(message.mode, "unknown"), message.value, reason)
