"""The state machine of a client: one connection to the leader, a shared session, and the timeouts of operations."""
import hashlib
import heapq
import itertools
from collections import OrderedDict
from random import Random
from typing import Any

from .. import lock_pb2 as pb
from ..errors import LockdError, LockLost, OtherCluster, Unavailable
from . import wire
from .address_book import DialFailure
from .connection_pool import ConnectionPool, Mode
from .link import LONG_POLL, Link, LinkIdentity
from .locks import busy, not_granted, refusal
from .operations import NEVER, Acquire, Call, Config, Drain, Failure, Operation, Outputs, Release, SetValue
from .session import LIMIT_RETRY, Session
from .timers import MEMBERS_AGE

_WARN_AFTER = 10.0  # seconds of a wait without a cluster
_REPLY_SLACK = 0.5  # seconds after the end of a wait in which the cluster's own verdict can still arrive
_DRAIN_TIMEOUT = 5.0
_REOPEN_PAUSE = 0.05
_SLOWDOWN_MAX = 8
_LEADER_ERRORS = {pb.ERROR_CODE_NOT_LEADER, pb.ERROR_CODE_UNAVAILABLE}
# The connection is still good. No other process knows a session's nonce, so a late attach of this client causes STALE_EPOCH.
_DETACHING_ERRORS = {*_LEADER_ERRORS, pb.ERROR_CODE_STALE_EPOCH}
# After any other error, the client reconnects and repeats its requests.
_REQUEST_ERRORS = {pb.ERROR_CODE_INVALID_ARGUMENT, pb.ERROR_CODE_PERMISSION_DENIED, pb.ERROR_CODE_RESOURCE_EXHAUSTED,
                   pb.ERROR_CODE_SESSION_ENDED, pb.ERROR_CODE_BAD_SEQUENCE, pb.ERROR_CODE_WRONG_SECRET}


def _is_denial(reply: Any) -> bool:
    return isinstance(reply, pb.Error) and reply.code == pb.ERROR_CODE_PERMISSION_DENIED


class Machine:
    """Call `submit`, `receive` and `disconnected` as events occur, then `step`, and then execute `outputs`.

    `secret` is the source of all randomness, including session nonces. Only one thread may use a machine.
    """

    def __init__(self, config: Config, secret: bytes) -> None:
        self.outputs = Outputs()
        self._config, self._secret = config, secret
        self._numbers = itertools.count()
        self.pool = ConnectionPool(config, Random(self._draw()), self.outputs)
        self._link: Link | None = None
        self._sessions: list[Session] = []  # Only the last one can take new requests.
        self._calls: set[Call] = set()
        self._unsent_calls: OrderedDict[Call, None] = OrderedDict()
        self._calls_paused_until = -NEVER  # while the principal is above a quota
        self._drains: list[Drain] = []
        self._timers: list[tuple[float, int, Operation]] = []  # a heap; completed operations are removed lazily
        self._timers_max = 64
        self._wake_at = NEVER
        self._ping_timeout = min(max(config.silence_max / 6, 0.25), 0.5)
        self._slowdown = 1  # grows while the leader is slow, so that the client does not reconnect again and again
        self._warned_at = -NEVER
        self._has_fallen_back = False  # The last denial was answered with other credentials.
        self._has_dropped_spares = False  # after a denial, because their credentials may have been outdated

    @property
    def cluster_id(self) -> int:
        return self.pool.probe.cluster_id

    @property
    def access_token(self) -> bytes:
        """Of the link in use. It is empty if there is none."""
        return self._link.identity.access_token if self._link else b""

    def has_session(self) -> bool:
        return bool(self._sessions)

    def has_holds(self) -> bool:
        return any(session.locks.has_holds() for session in self._sessions)

    # ---- Inputs

    def submit(self, operation: Operation, now: float) -> None:
        self._check_leases(now)
        timeout = self._config.timeout
        if isinstance(operation, Acquire):
            operation.submitted_at, operation.wait_until = now, now + operation.spec.wait
            self._open_session(now).locks.add(operation)
            timeout = min(timeout, operation.spec.wait + _REPLY_SLACK, self._config.connect_timeout, _WARN_AFTER)
        elif isinstance(operation, Release):
            self._release(operation)
        elif isinstance(operation, SetValue):
            self._set_value(operation)
        elif isinstance(operation, Call):
            self._add_call(operation)
            timeout += operation.request.wait_ms / 1000 if operation.opcode == wire.WATCH else 0
        elif isinstance(operation, Drain):
            self._drains.append(operation)
            timeout = min(timeout, _DRAIN_TIMEOUT)
            for session in self._sessions:
                session.is_retired = True
        self._set_timer(operation, now + timeout)

    def fail(self, operation: Acquire | Call, failure: Failure) -> None:
        """Completes an operation with an error, and removes it from the cluster. Does nothing if it is complete."""
        if operation.is_done:
            return
        if isinstance(operation, Call):
            self._calls.discard(operation)
            self._unsent_calls.pop(operation, None)
        elif session := self._session_of(operation):
            session.locks.withdraw(operation)
        self.outputs.complete(operation, failure)

    def stop_renewals(self, hold: Acquire) -> None:
        """Lets the session of this hold expire, unless it is given back first."""
        for session in self._sessions:
            if session.locks.lease is hold.lease:
                session.locks.lost_until_ms = NEVER

    def greet(self, link_id: int, identity: LinkIdentity) -> None:
        """Sends the hello of a new dial, once the driver has chosen its credentials."""
        if link := self.pool.links.get(link_id):
            link.greet(identity, self.cluster_id)

    def connected(self, link_id: int, now: float) -> None:
        """Records that a node has accepted the TCP connection of a dial."""
        if link := self.pool.links.get(link_id):
            self.pool.on_connected(link, now)

    def receive(self, link_id: int, data: bytes, now: float) -> None:
        """`data` is empty if only a part of the TLS handshake has arrived."""
        link = self._find_link(link_id)
        if link is None:
            return
        self._check_leases(now)
        if not link.is_relay:
            link.on_heard(now)
        if not data:
            self.pool.on_handshake(link, self.has_holds(), now)
        try:
            for opcode, request_id, message in link.decoder.feed(data):
                if link is self._link:
                    self._on_message(link, opcode, request_id, message, now)
                elif pooled := self.pool.links.get(link_id):
                    self.pool.on_message(pooled, opcode, message, now)
        except wire.ProtocolError as error:
            self.disconnected(link_id, str(error), now, is_misconfigured=True)

    def disconnected(self, link_id: int, error: str, now: float, is_misconfigured: bool = False) -> None:
        link = self._find_link(link_id)
        if link is None:
            return
        if link is self._link:
            self._drop_link(link, error, now)
        else:
            self.pool.on_failure(link, error, DialFailure.PERMANENT if is_misconfigured else DialFailure.TRANSIENT, now)

    def step(self, now: float) -> float:
        """Handles timeouts and sends what is due. Returns the time by which `step` must be called again, or NEVER."""
        self._check_leases(now)
        timers = self._timers
        while timers and (timers[0][2].is_done or timers[0][0] <= now):
            operation = heapq.heappop(timers)[2]
            if not operation.is_done:
                self._on_timeout(operation, now)
        wake_at = NEVER
        for session in self._sessions:
            wake_at = min(wake_at, session.step(self._link, now))
        if self._unsent_calls and now < self._calls_paused_until:
            wake_at = min(wake_at, self._calls_paused_until)
        while self._unsent_calls and now >= self._calls_paused_until and self._link and self._link.has_room():
            call = self._unsent_calls.popitem(last=False)[0]
            self._link.send(call.opcode, call.request.SerializeToString(), now, self._on_call_reply, call,
                            call.opcode == wire.WATCH)
        if self._drains:
            self._complete_drains()
        self._wake_at = max(now, min(wake_at, self._maintain_link(now), timers[0][0] if timers else NEVER))
        return self._wake_at

    def _add_call(self, call: Call) -> None:
        self._calls.add(call)
        self._unsent_calls[call] = None

    # ---- Sessions

    def _draw(self) -> bytes:
        return hashlib.blake2b(b"%d" % next(self._numbers), key=self._secret, digest_size=16).digest()

    def _open_session(self, start_at: float) -> Session:
        if not self._sessions or self._sessions[-1].is_retired:
            self._sessions.append(Session(self._config, self._draw(), start_at, self.outputs))
        return self._sessions[-1]

    def _session_of(self, acquire: Acquire) -> Session | None:
        for session in self._sessions:
            if acquire in session.locks:
                return session
        return None

    def _check_leases(self, now: float) -> None:
        """Ends the sessions that are over, and moves their waiters to a new session."""
        has_changed = False
        for session in self._sessions:
            if now > self._wake_at:
                session.stall = max(session.stall, now - self._wake_at)
            if now >= session.locks.next_hold_end:
                session.locks.end_overdue_holds(now)
            if session.is_overdue(now):
                session.expire(self._describe_errors())
            if session.locks.fatal_error and not session.has_ended:
                session.end(session.locks.fatal_error)
            has_changed = has_changed or session.has_ended or bool(session.displaced)
        if has_changed:
            displaced = [acquire for session in self._sessions for acquire in session.displaced if not acquire.is_done]
            for session in self._sessions:
                session.displaced = []
                for release in session.locks.last_releases if session.has_ended else ():
                    self.outputs.complete(release)
            self._sessions = [session for session in self._sessions if not session.has_ended]
            for acquire in displaced:
                self._open_session(now + _REOPEN_PAUSE).locks.add(acquire)

    def _release(self, release: Release) -> None:
        acquire = release.acquire
        if not acquire.is_done:
            self.fail(acquire, not_granted(Unavailable, acquire, "the request was cancelled"))
        elif session := self._session_of(acquire):
            session.locks.release(release)
            return
        elif give_back := acquire.give_back:
            acquire.give_back = None
            give_back.holds -= 1
            if not give_back.holds:
                self._add_call(give_back)
        self.outputs.complete(release)

    def _set_value(self, change: SetValue) -> None:
        acquire = change.acquire
        if not acquire.loss and (session := self._session_of(acquire)):
            session.locks.set_value(change)
        else:
            cause = acquire.loss or "it was released"
            self.outputs.complete(change, Failure(LockLost, f"lock '{acquire.spec.shown}' is lost: {cause}"))

    def _complete_drains(self) -> None:
        for session in self._sessions:
            if session.has_ended:
                continue
            # Without a connection, only a release or cancellation in a live session is worth waiting for.
            is_busy = not session.locks.is_settled()
            if (is_busy or session.locks.is_empty()) if self._link else (is_busy and not session.has_expired):
                return
        for drain in self._drains:
            self.outputs.complete(drain)
        self._drains = []

    # ---- Timeouts

    def _set_timer(self, operation: Operation, at: float) -> None:
        if len(self._timers) >= self._timers_max:
            self._timers[:] = [timer for timer in self._timers if not timer[2].is_done]
            heapq.heapify(self._timers)
            self._timers_max = 2 * len(self._timers) + 64
        heapq.heappush(self._timers, (at, next(self._numbers), operation))

    def _describe_errors(self) -> str:
        overloads = [session.locks.overload for session in self._sessions if session.locks.overload]
        return "; ".join(filter(None, [*overloads, self.pool.describe_errors()])) or (
            f"{self._link.endpoint}: no response" if self._link else "no node responded")

    def _on_timeout(self, operation: Operation, now: float) -> None:
        cause = f"the cluster is unavailable ({self._describe_errors()})"
        if isinstance(operation, Acquire):
            self._on_acquire_timeout(operation, cause, now)
        elif isinstance(operation, Call):
            self.fail(operation, Failure(Unavailable, f"{operation.subject}: {operation.throttle or cause}"))
        elif isinstance(operation, SetValue):
            message = f"the new value of lock '{operation.acquire.spec.shown}' is not confirmed: {cause}"
            self.outputs.complete(operation, Failure(Unavailable, message))
        else:  # The caller stops waiting, but the release is repeated for as long as the session lives.
            if isinstance(operation, Release):
                name = operation.acquire.spec.shown
                self.outputs.warnings.append(f"the release of lock '{name}' is not confirmed, and continues: {cause}")
            else:  # After a Drain, the process may end before its releases time out.
                for session in self._sessions:
                    session.locks.warn_of_releases(cause)
            self.outputs.complete(operation)

    def _on_acquire_timeout(self, acquire: Acquire, cause: str, now: float) -> None:
        session = self._session_of(acquire)
        is_served = session is not None and session.is_attached and self.pool.mode is not Mode.SEARCHING
        is_waiting = is_served and acquire.was_queued
        # Even a short wait gets the whole timeout for its first reply: the client may have to connect first.
        timeout_at = acquire.submitted_at + self._config.timeout
        give_up_at = acquire.wait_until + _REPLY_SLACK
        if not acquire.was_queued:
            give_up_at = max(give_up_at, timeout_at)
        if not self.cluster_id:
            give_up_at = min(give_up_at, acquire.submitted_at + self._config.connect_timeout)
        if now >= give_up_at:
            self.fail(acquire, busy(acquire) if is_waiting else not_granted(Unavailable, acquire, cause))
            return
        interval = min(self._config.timeout, _WARN_AFTER)
        if not is_waiting and now >= max(acquire.submitted_at + interval, self._warned_at + 60):
            self._warned_at = now
            self.outputs.warnings.append(f"still waiting for lock '{acquire.spec.shown}': {cause}")
        wait_ends_at = acquire.wait_until + _REPLY_SLACK
        self._set_timer(acquire, min(give_up_at, now + interval, wait_ends_at if now < wait_ends_at else NEVER))

    # ---- The connection

    def _find_link(self, link_id: int) -> Link | None:
        return self._link if self._link and self._link.id == link_id else self.pool.links.get(link_id)

    def _set_link(self, link: Link | None) -> None:
        if self._link:
            if self._link.id not in self.pool.links:
                self.outputs.close.append(self._link.id)
            for pending in self._link.pending.values():
                if isinstance(pending.context, Call) and not pending.context.is_done:
                    self._unsent_calls[pending.context] = None
        self._link = link
        for session in self._sessions:
            session.on_disconnected()

    def _drop_link(self, link: Link, error: str, now: float, leader: Any = None, may_keep: bool = False) -> None:
        """`leader` is the pb.LeaderHint of the node's error."""
        self.pool.book.errors[link.endpoint] = error
        if may_keep and link.offers(wire.FEATURE_POLL):
            self.pool.take_back(link, now)
        self.pool.search(now, leader)
        self._set_link(None)

    def _maintain_link(self, now: float) -> float:
        """Searches for the leader if work is pending and there is no link, or the link's node is silent.

        That node keeps its link until another connection reaches a leader, because the node may only be slow. Returns
        the time of the next step.
        """
        link, pool = self._link, self.pool
        suspect_at = -NEVER
        if link:
            timeout = self._ping_timeout * self._slowdown + link.round_trip
            suspect_at = link.check_liveness(2 * timeout if link.is_relay else timeout, now)  # A relay has two hops.
        has_work = bool(self._calls or self._sessions) or pool.probe.is_astray(now)
        is_healthy = now < suspect_at
        if link and is_healthy:
            if pool.mode is not Mode.SETTLED:
                pool.settle(link, now)
        elif not has_work:
            pool.stop()
        elif pool.mode is not Mode.SEARCHING:
            if link:
                pool.book.errors[link.endpoint] = "no response"
            pool.search(now, is_silent=link is not None)
        wake_at = suspect_at if is_healthy else NEVER
        if not has_work and not pool.links:  # An idle client stays at its relay.
            return wake_at
        try:
            found = pool.step(now) if now >= pool.due_at else None
        except LockdError as error:
            self._end_search(error, now)
            return now
        if not found:
            return min(wake_at, pool.due_at)
        if link and not is_healthy and link.hello.leader == found.hello.leader:
            self._slowdown = min(2 * self._slowdown, _SLOWDOWN_MAX)
        self._set_link(found)
        return now

    def _end_search(self, error: LockdError, now: float) -> None:
        if isinstance(error, OtherCluster) and self.pool.may_follow() and not self.has_holds():
            self.pool.forget_cluster(now)
            self._set_link(None)
            for session in self._sessions:
                if session.id:
                    session.end("its cluster was replaced")
        else:
            self.pool.give_up(now)
            self._fail_all(type(error), str(error))

    def _fail_all(self, kind: type[LockdError], cause: str) -> None:
        for call in list(self._calls):
            self.fail(call, Failure(kind, f"{call.subject}: {cause}"))
        for session in self._sessions:
            session.has_ended |= session.has_expired
            for acquire in session.locks.take_waiters():
                self.outputs.complete(acquire, not_granted(kind, acquire, cause))

    def _falls_back(self, link: Link, opcode: int, reply: Any) -> bool:
        """Returns whether the reply is a denial that other credentials may avoid.

        A session belongs to its principal, so it tries other credentials until its lease ends. Other requests fall back
        only once, and only from new credentials, so that the caller learns of a real denial at once.
        """
        if not _is_denial(reply):
            return False
        if opcode == wire.ATTACH:
            return link.identity.has_fallback and self._has_detached_session()
        self._has_fallen_back = link.identity.is_unproven and not self._has_fallen_back
        return self._has_fallen_back

    def _has_detached_session(self) -> bool:
        return any(each.id and not (each.is_attached or each.has_expired or each.has_ended) for each in self._sessions)

    def _on_message(self, link: Link, opcode: int, request_id: int, message: Any, now: float) -> None:
        if opcode == wire.HELLO:  # The node has sent it while the link was still a spare.
            return
        if link.is_relay and opcode not in (wire.WATCH, wire.STATUS):  # A follower answers those itself.
            link.on_heard(now)
        if opcode == wire.PING and link.is_liveness_check(request_id) and not (
                isinstance(message, pb.Error) and message.code in _LEADER_ERRORS):
            link.take(opcode, request_id)
        elif request_id:
            if isinstance(message, pb.Error) and message.code not in _REQUEST_ERRORS:
                self._drop_link(link, wire.text(message.message), now, message.leader, may_keep=message.code in _DETACHING_ERRORS)
                return
            if link.is_reused and not link.is_accepted and not self._has_dropped_spares and _is_denial(message):
                self._has_dropped_spares = True
                self.pool.stop()
                self.disconnected(link.id, wire.text(message.message), now)
                return
            if not link.is_accepted and self._falls_back(link, opcode, message):
                self.outputs.denied.append((link.id, wire.text(message.message)))
                self.disconnected(link.id, wire.text(message.message), now)
                return
            pending = link.take(opcode, request_id)
            if opcode not in (wire.PING, wire.STATUS):
                self.pool.on_served()
            is_failover = opcode == wire.ATTACH and link.is_reused and not link.is_relay  # The leader is busy with the others.
            if opcode in (wire.OPEN, wire.ATTACH, wire.KEEP_ALIVE) and not is_failover and not isinstance(message, pb.Error):
                self._request_status(MEMBERS_AGE, now)
            if opcode == wire.KEEP_ALIVE:
                self._slowdown = 1
            pending.handler(pending.context, message, now)
            if not link.is_accepted and not isinstance(message, pb.Error) and not self._has_detached_session():
                link.is_accepted, self._has_fallen_back, self._has_dropped_spares = True, False, False
                self.outputs.accepted.append(link.id)
        elif isinstance(message, pb.NotLeader):
            self._drop_link(link, "the node is no longer the leader", now, message.leader, may_keep=True)
        elif isinstance(message, pb.Reason):
            self.disconnected(link.id, wire.text(message.message), now)
        elif isinstance(message, (pb.AcquireOutcome, pb.HoldMarked, pb.SessionEnded)):
            for session in self._sessions:
                if session.id == message.session_id and not session.has_ended:
                    self._on_push(session, opcode, message, now)
        else:
            raise wire.ProtocolError(f"the node sent an unexpected frame with opcode {opcode}")

    @staticmethod
    def _on_push(session: Session, opcode: int, message: Any, now: float) -> None:
        if opcode == wire.OUTCOME:
            session.locks.on_outcome(message, now)
        elif opcode == wire.HOLD_MARKED:
            session.locks.on_marks(message.marks)
        else:
            by_operator = message.reason == pb.SESSION_END_REASON_REVOKED
            session.end("an operator ended the session" if by_operator else "the cluster ended the session")

    def _on_call_reply(self, call: Call, reply: Any, now: float) -> None:
        is_exhausted = isinstance(reply, pb.Error) and reply.code == pb.ERROR_CODE_RESOURCE_EXHAUSTED
        if is_exhausted and self._waits_for_room(call, reply.limit_name, now):
            call.throttle = wire.text(reply.message)
            self._calls_paused_until = now + min(max(reply.retry_after_ms / 1000, 0.02), 1.0)
            if not call.is_done:
                self._unsent_calls[call] = None
        elif isinstance(reply, pb.Error):
            kind = refusal(reply)
            if is_exhausted:
                kind = Unavailable
            self.fail(call, Failure(kind, f"{call.subject}: {wire.text(reply.message)}"))
        else:
            call.reply, call.cluster_id = reply, self.cluster_id
            self._calls.discard(call)
            self.outputs.complete(call)
            if call.opcode == wire.WATCH and not reply.events:
                # A node that is cut off from the cluster still replies to watches, so it looks like an idle cluster.
                self._request_status(LONG_POLL / 2, now)

    @staticmethod
    def _waits_for_room(call: Call, limit_name: bytes, now: float) -> bool:
        if call.opcode == wire.ABANDON or limit_name == b"quota.requests_per_s":
            return True
        if limit_name != b"quota.connections":
            return False
        # The node may not have noticed yet that this client has closed its previous connection.
        call.limit_retries_until = min(call.limit_retries_until, now + LIMIT_RETRY)
        return now < call.limit_retries_until

    def _request_status(self, age_max: float, now: float) -> None:
        """Asks the node for the members and whether it knows a leader, unless it was asked within `age_max`."""
        if (link := self._link) and now >= link.checked_at + age_max:
            link.checked_at = now
            link.send(wire.STATUS, b"", now, self._on_status, link)

    def _on_status(self, link: Link, reply: Any, now: float) -> None:
        link.round_trip = min(link.round_trip, now - link.checked_at)
        if isinstance(reply, pb.StatusReply):
            self.pool.on_members(reply, now)
            if not reply.leader_id:
                self._drop_link(link, "the node knows no leader", now)
