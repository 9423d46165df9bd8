"""The life cycle of one session: open, attach, renew, close (docs/reference/protocol.md, "Sessions")."""
from typing import Any

from .. import lock_pb2 as pb
from . import wire
from .lease import HoldClock, Lease
from .link import Link
from .locks import Locks, not_granted, refusal
from .operations import NEVER, Acquire, Config, GiveBack, Outputs

_IDLE_MAX = 60.0  # seconds after which a session without locks is closed
LIMIT_RETRY = 0.5  # seconds for which a request is repeated before a quota or a limit of the cluster is reported


class Session:
    """A session, with the locks that share it."""

    def __init__(self, config: Config, nonce: bytes, start_at: float, outputs: Outputs) -> None:
        self._hold_clock = HoldClock(config.clock_rate_min)
        self.locks = Locks(outputs, self._hold_clock)
        self.id = 0
        self.is_attached = False
        self.is_retired = False  # It takes no new requests, and is closed when its locks have ended.
        self.has_expired = False  # Its lease is over. It remains only to remove its requests from the cluster.
        self.has_ended = False
        self.displaced: list[Acquire] = []  # waiters that need another session
        self.stall = 0.0  # the longest time for which this process did not run since the last renewal
        self._config, self._nonce, self._outputs = config, nonce, outputs
        self._epoch = 0
        self._transmission = 0
        self._in_flight: set[int] = set()  # opcodes of unanswered opens, attaches, closes and pings
        self._retry_at = start_at
        self._limit_retries_until = NEVER
        self._has_warned_of_limit = False
        self._renew_at = NEVER
        self._idle_since = NEVER
        self._ping_after = min(max(config.silence_max / 10, 0.1), 0.5)
        self._pinged_at = -NEVER
        self._waiter_interval = 0.0  # of pings, if the leader has many clients
        self._is_in_jeopardy = False

    def is_overdue(self, now: float) -> bool:
        """Returns whether the lease has run out, and `expire` must be called."""
        lease = self.locks.lease
        return lease is not None and not self.has_expired and not self.has_ended and not lease.remaining(now)

    def expire(self, errors: str) -> None:
        cause = f"the session was not renewed within the TTL of {self._config.ttl:g} s"
        if self._config.grace:
            cause += f" or the grace period of {self._config.grace:g} s"
        if self.stall >= self._config.silence_max / 2:
            cause += (f", because this process did not run for {self.stall:.1f} s or more. It was suspended, or a long "
                      "call kept other threads from running. Use a longer ttl")
        else:
            cause += f" ({errors or 'no node responded'})"
        # If code may still run under a hold, the session must expire in the cluster, because only an expiry
        # triggers lock-delay and sets `previous`. If the session has only requests, they are cancelled and the session
        # is closed. Unlike an expiry, that undoes a grant which has not arrived.
        holds = self.locks.holds()
        give_back = GiveBack(self.id, self._nonce, len(holds))
        for hold in holds:
            hold.give_back = give_back
        self.has_ended = bool(holds) or self.locks.is_empty()
        self.has_expired = self.is_retired = True
        self.displaced += self.locks.take_waiters()
        self.locks.warn_of_releases(cause)
        self.locks.lose_all(cause, is_taken_away=False)

    def end(self, cause: str) -> None:
        """Handles the cluster's report that the session is over."""
        self.has_ended = self.is_retired = True
        if self.locks.lease:
            self.locks.lease.end()
        self.displaced += self.locks.take_waiters()
        self.locks.lose_all(cause, is_taken_away=True)

    def on_disconnected(self) -> None:
        self.is_attached = False
        self._in_flight.clear()

    def step(self, link: Link | None, now: float) -> float:
        """Sends what is due. Returns the time of the next step."""
        is_empty = self.locks.is_empty()
        self._idle_since = min(self._idle_since, now) if is_empty else NEVER
        if now >= self._idle_since + _IDLE_MAX:
            self.is_retired = True
        if is_empty and not self.locks.lease and not self._in_flight:
            self.has_ended = self.is_retired = True
            return now
        lease = self.locks.lease
        wake_at = self._check_jeopardy(lease, now) if lease and not self.has_expired else NEVER
        wake_at = min(wake_at, self.locks.next_hold_end)
        if link is None:
            return wake_at
        if not self.is_attached or (self.is_retired and is_empty):
            return min(wake_at, self._attach_or_close(link, now))
        if lease and lease.is_usable:
            wake_at = min(wake_at, self.locks.send(link, now))
        if self.has_expired or self.locks.lost_until_ms == NEVER:  # Renewals would keep the lost locks blocked.
            return wake_at
        if now >= self._renew_at:
            self._send_keep_alive(link, now)
        if (self._config.grace or not is_empty) and wire.PING not in self._in_flight:
            wake_at = min(wake_at, self._ping(link, now))
        return min(wake_at, self._renew_at)

    def _check_jeopardy(self, lease: Lease, now: float) -> float:
        """Reports the start of jeopardy. Returns when the state of the lease changes next."""
        was_in_jeopardy, self._is_in_jeopardy = self._is_in_jeopardy, now >= lease.jeopardy_at
        if self._is_in_jeopardy and not was_in_jeopardy:
            self._outputs.in_jeopardy += [hold for hold in self.locks.holds() if not hold.loss]
        return lease.deadline if self._is_in_jeopardy else lease.jeopardy_at

    def _ping(self, link: Link, now: float) -> float:
        """Pings reveal a silent leader long before the lease ends. A grace needs them even on a busy connection."""
        due_at = (self._pinged_at if self._config.grace else link.heard_at) + self._ping_after
        if now >= due_at and self._waiter_interval and not self._config.grace and not self.locks.has_holds():
            due_at = max(due_at, self._pinged_at + self._waiter_interval)  # Renewals still reveal silence in time.
        if now < due_at:
            return due_at
        self._transmission += 1
        self._pinged_at = now
        request = pb.PingRequest(session_id=self.id, epoch=self._epoch, transmission=self._transmission)
        self._send(link, wire.PING, request, now)
        return NEVER

    def _attach_or_close(self, link: Link, now: float) -> float:
        opcode = wire.CLOSE if self.is_attached else wire.ATTACH if self.id else wire.OPEN
        if opcode == wire.CLOSE and not self._hold_clock.has_passed(self.locks.lost_until_ms):
            if self.locks.lost_until_ms != NEVER:
                self.has_ended = True  # It is left to expire.
                return now
            opcode = wire.ABANDON
        if opcode in self._in_flight:
            return NEVER
        if now < self._retry_at:
            return self._retry_at
        if opcode == wire.CLOSE:
            request = pb.CloseSessionRequest(session_id=self.id)
        elif opcode == wire.ABANDON:
            request = pb.AbandonSessionRequest(session_id=self.id, nonce=self._nonce, is_lost=True)
        elif opcode == wire.ATTACH:
            request = pb.AttachSessionRequest(session_id=self.id, nonce=self._nonce)
        else:
            request = pb.OpenSessionRequest(nonce=self._nonce, ttl_ms=int(self._config.ttl * 1000 + 0.999),
                                            grace_ms=int(self._config.grace * 1000 + 0.999), owner_id=self._config.owner)
        self._send(link, opcode, request, now)
        return NEVER

    def _send_keep_alive(self, link: Link, now: float) -> None:
        self._transmission += 1
        self._renew_at = now + self._renewal_interval()
        request = pb.KeepAliveRequest(session_id=self.id, transmission=self._transmission,
                                      acknowledged_acquire_ids=self.locks.window.take_received_outcomes())
        self._send(link, wire.KEEP_ALIVE, request, now)

    def _renewal_interval(self) -> float:
        # The cluster sends no push when an operator ends a session, so the client learns of it only at a renewal. The
        # cap of 10 s bounds that delay for long TTLs.
        return min(self._config.ttl, 10.0) / 3

    def _send(self, link: Link, opcode: int, request: Any, now: float) -> None:
        self._in_flight.add(opcode)
        link.send(opcode, request.SerializeToString(), now, self._on_reply, (opcode, now))

    def _on_reply(self, context: tuple[int, float], reply: Any, now: float) -> None:
        opcode, sent = context
        self._in_flight.discard(opcode)
        if self.has_ended:
            return
        if isinstance(reply, pb.Error):
            self._on_error(opcode, reply, now)
        elif opcode in (wire.CLOSE, wire.ABANDON):
            self.has_ended = True
        elif opcode == wire.OPEN:
            if lease := self._new_lease(sent, now):  # Otherwise the open is repeated.
                self.id = self.locks.session_id = reply.session_id
                # If a renewal is as slow as the open and would come too late, the lease starts with that renewal.
                self.locks.lease = lease if lease.remaining(now) > now - sent else None
                self.locks.overload = ""
                self._hold_clock.on_renewal(sent, reply.stamp.cluster_time_ms)
                self._on_attached(reply.epoch, sent, now)
        elif opcode == wire.PING:
            self._waiter_interval = reply.waiter_interval_ms / 1000
            if self.locks.lease and reply.epoch == self._epoch:
                self.locks.lease.confirm(sent, now)
        else:
            self._hold_clock.on_renewal(sent, reply.stamp.cluster_time_ms)
            # Marks come first: the renewal must not extend a revoked hold, and a revoked grant must not be delivered.
            self.locks.on_marks(reply.marks)
            if self.locks.lease:
                self.locks.lease.renew(sent, now)
            else:
                self.locks.lease = self._new_lease(sent, now)
            if sent + self._renewal_interval() > now:
                self.stall = 0.0
            if opcode == wire.ATTACH:
                for outcome in reply.outcomes:
                    self.locks.on_outcome(outcome, now)
                self._on_attached(reply.epoch, sent, now)

    def _new_lease(self, sent: float, now: float) -> Lease | None:
        """Returns a lease that starts at `sent`, or None if it would be over already."""
        rate = self._config.clock_rate_min
        lease = Lease(self._config.ttl * rate, sent, self._config.grace * rate)
        return lease if lease.remaining(now) else None

    def _on_attached(self, epoch: int, sent: float, now: float) -> None:
        if self.locks.lease:
            self.locks.lease.confirm(sent, now)
        self.is_attached, self._epoch = True, epoch
        self._pinged_at = -NEVER  # Until the leader gets a ping with this epoch, a close starts no grace.
        self._renew_at = sent + self._renewal_interval()
        self.locks.on_attached()

    def _on_error(self, opcode: int, error: Any, now: float) -> None:
        message = wire.text(error.message)
        if error.code == pb.ERROR_CODE_RESOURCE_EXHAUSTED:
            self.locks.overload = message
            self._retry_at = now + min(max(error.retry_after_ms / 1000, 0.05), self._config.ttl / 6)
            if opcode == wire.KEEP_ALIVE:
                self._renew_at = self._retry_at
            elif opcode == wire.OPEN and error.limit_name:
                self._on_limit(message, now)
            return
        if opcode == wire.OPEN and error.code != pb.ERROR_CODE_SESSION_ENDED:
            for acquire in self.locks.take_waiters():
                self._outputs.complete(acquire, not_granted(refusal(error), acquire, message))
        self.end(f"the cluster ended the session ({message})")

    def _on_limit(self, message: str, now: float) -> None:
        """Handles an open that has met a quota or a limit. Requests that may still wait keep waiting."""
        self._limit_retries_until = min(self._limit_retries_until, now + LIMIT_RETRY)
        if now < self._limit_retries_until:
            return
        self.locks.fail_overdue_requests(message, now)
        if not self.locks.is_empty() and not self._has_warned_of_limit:
            self._has_warned_of_limit = True
            self._outputs.warnings.append(f"waiting for a session: {message}")
