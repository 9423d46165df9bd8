"""The lock requests and holds of one session."""
import heapq
from collections import OrderedDict, deque
from typing import Any

from .. import lock_pb2 as pb
from ..errors import Denied, LockdError, LockLost, Refused, TimedOut, Unavailable
from . import window, wire
from .lease import HoldClock, Lease
from .link import Link
from .operations import NEVER, Acquire, Failure, Outputs, Release, SetValue
from .window import Mutation, Window

_RESERVED_ROOM = window.SIZE // 2  # Acquires leave this part of the window to releases and cancellations.
_BLOCKING_MAX = 1.0  # seconds for which an unanswered acquire may block a full window
_UNLOCKED = "unlocked by an operator"


def refusal(error: Any) -> type[LockdError]:
    """Returns the exception for a pb.Error that is a final reply."""
    return Denied if error.code == pb.ERROR_CODE_PERMISSION_DENIED else Refused


def not_granted(kind: type[LockdError], acquire: Acquire, cause: str) -> Failure:
    return Failure(kind, f"lock '{acquire.spec.shown}' was not granted: {cause}")


def busy(acquire: Acquire) -> Failure:
    after = f"gave up after {acquire.spec.wait:g} s; " if acquire.spec.wait else ""
    return Failure(TimedOut, f"lock '{acquire.spec.shown}' is held or delayed, or an earlier request waits for it; "
                             f"{after}see lockctl explain")


class _Attempt:
    """An acquire that was sent in this session. It exists until the cluster has confirmed its end."""
    id = 0
    token = 0
    granted_ms = 0  # in cluster time; only with a maximum hold time
    is_revoked = False
    releases: list[Release] | None = None  # not None once the release has started

    def __init__(self, acquire: Acquire, sent_at: float) -> None:
        self.spec, self.sent_at = acquire.spec, sent_at
        self.acquire: Acquire | None = acquire  # None if the application no longer wants the result


class Locks:
    """Turns operations into mutations, and replies into results.

    While the session lives, an attempt is kept until the cluster has confirmed its end, or until it is left to end as
    lost. So the client needs no Reconcile request.
    """

    def __init__(self, outputs: Outputs, hold_clock: HoldClock) -> None:
        self.window = Window()
        self.session_id = 0
        self.lease: Lease | None = None
        self.overload = ""  # the last RESOURCE_EXHAUSTED message
        self.fatal_error = ""  # set if a reply shows that the session is over
        self.next_hold_end = NEVER  # when `end_overdue_holds` must be called
        self.lost_until_ms = 0.0  # Until this cluster time, a close would release a lost hold as complete.
        self.last_releases: list[Release] = []  # These complete when the session has ended.
        self._outputs, self._hold_clock = outputs, hold_clock
        self._held: set[_Attempt] = set()  # granted, and not being released
        self._hold_ends: list[tuple[float, int]] = []  # a heap of times and attempt ids; ended holds are removed lazily
        self._unsent: OrderedDict[Acquire, None] = OrderedDict()
        self._urgent: deque[tuple[int, Any, Any]] = deque()  # opcode, request and subject of all other mutations
        self._repeats: list[int] = []
        self._paused_until = -NEVER
        self._attempts: dict[int, _Attempt] = {}
        self._attempt_of: dict[Acquire, _Attempt] = {}
        self._confirming: set[int] = set()  # revoked acquire ids without an attempt, whose release is in progress

    def __contains__(self, acquire: Acquire) -> bool:
        return acquire in self._attempt_of or acquire in self._unsent

    def is_empty(self) -> bool:
        return not self._attempts and self.is_settled()

    def is_settled(self) -> bool:
        return not (self._unsent or self._urgent or self.window.unanswered)

    def has_holds(self) -> bool:
        return bool(self._held)

    def holds(self) -> list[Acquire]:
        """Returns the holds that have no Release yet, including the lost ones."""
        return [acquire for acquire, attempt in self._attempt_of.items() if attempt in self._held]

    def warn_of_releases(self, cause: str) -> None:
        """Logs the releases that callers still wait for."""
        names = [attempt.spec.shown for attempt in self._attempt_of.values()
                 if any(not release.is_done for release in attempt.releases or ())]
        if names:
            others = f" and {len(names) - 1} more" if len(names) > 1 else ""
            self._outputs.warnings.append(f"the release of lock '{names[0]}'{others} is not confirmed, so others may have to "
                                          f"wait until the session expires in the cluster: {cause}")

    # ---- Operations

    def add(self, acquire: Acquire) -> None:
        self._unsent[acquire] = None

    def withdraw(self, acquire: Acquire) -> None:
        """Cancels an acquire that has not been granted. A grant that is already on its way will be released."""
        self._unsent.pop(acquire, None)
        if attempt := self._attempt_of.pop(acquire, None):
            attempt.acquire = None
            self._urgent.append((wire.CANCEL, pb.CancelRequest(acquire_id=attempt.id), attempt))

    def release(self, release: Release) -> None:
        acquire = release.acquire
        attempt = self._attempt_of[acquire]
        if attempt.releases is not None:
            attempt.releases.append(release)
        elif not acquire.lost_until_ms or attempt.is_revoked or release.is_unused:
            self._start_release(attempt, release.is_unused).append(release)
        else:  # A release would waive the lock-delay, and tell the next holder that the work is complete.
            self.lost_until_ms = max(self.lost_until_ms, acquire.lost_until_ms)
            self._forget(attempt)
            self._report_end(acquire, attempt)
            if self.lost_until_ms == NEVER and not self.has_holds():
                self.last_releases.append(release)
            else:
                self._outputs.complete(release)

    def set_value(self, change: SetValue) -> None:
        request = pb.SetValueRequest(acquire_id=self._attempt_of[change.acquire].id, value=change.value)
        self._urgent.append((wire.SET_VALUE, request, change))

    def fail_overdue_requests(self, cause: str, now: float) -> None:
        """Fails the unsent acquires whose wait is over."""
        for acquire in [each for each in self._unsent if each.wait_until <= now]:
            self.withdraw(acquire)
            self._outputs.complete(acquire, not_granted(Unavailable, acquire, cause))

    def end_overdue_holds(self, now: float) -> None:
        ends = self._hold_ends
        while ends and (ends[0][0] <= now or ends[0][1] not in self._attempts):
            attempt = self._attempts.get(heapq.heappop(ends)[1])
            if attempt and attempt.releases is None and attempt.acquire:
                # The cluster adds about 1%, and may need several log entries to end many holds.
                attempt.acquire.lost_until_ms = attempt.granted_ms + 1.02 * attempt.spec.max_hold_ms + 1000
                self._lose(attempt, f"its maximum hold time of {attempt.spec.max_hold_ms / 1000:g} s is over", False)
        self.next_hold_end = ends[0][0] if ends else NEVER

    def _add_hold_end(self, attempt: _Attempt, end: float) -> None:
        if len(self._hold_ends) > 2 * len(self._attempts) + 64:
            self._hold_ends = sorted(each for each in self._hold_ends if each[1] in self._attempts)
        heapq.heappush(self._hold_ends, (end, attempt.id))
        self.next_hold_end = self._hold_ends[0][0]

    def take_waiters(self) -> list[Acquire]:
        """Withdraws and returns all acquires that have not been granted, oldest first."""
        waiters = [acquire for acquire in self._attempt_of if not acquire.is_done] + list(self._unsent)
        for acquire in waiters:
            self.withdraw(acquire)
        return waiters

    def lose_all(self, cause: str, is_taken_away: bool) -> None:
        """Ends all holds and completes their operations. Call `take_waiters` first."""
        for acquire, attempt in self._attempt_of.items():
            if attempt.releases is None or is_taken_away:
                self._lose(attempt, cause, is_taken_away)
            self._report_end(acquire, attempt)
            attempt.acquire = None
        self._attempt_of.clear()
        for subject in [each[2] for each in self._urgent] + [each.subject for each in self.window.unanswered.values()]:
            if isinstance(subject, SetValue):
                self._outputs.complete(subject, Failure(LockLost, f"lock '{subject.acquire.spec.shown}' is lost: {cause}"))

    # ---- Sending

    def on_attached(self) -> None:
        self._repeats = list(self.window.unanswered)
        self._paused_until = -NEVER

    def send(self, link: Link, now: float) -> float:
        """Sends the mutations that are due. Returns the time of the next step."""
        is_paused = now < self._paused_until
        if self._repeats and not is_paused:
            for sequence in sorted(self._repeats):
                if mutation := self.window.unanswered.get(sequence):
                    self._transmit(link, mutation, now)
            self._repeats = []
        while self._urgent and self.window.room() > 1:  # The last sequence number is for `_unblock`.
            self._transmit(link, self.window.add(self.session_id, *self._urgent.popleft(), now), now)
        while self._unsent and not is_paused and self.window.room() > _RESERVED_ROOM and link.has_room():
            self._send_acquire(link, self._unsent.popitem(last=False)[0], now)
        wake_at = self._paused_until if is_paused else NEVER
        if (self._urgent or self._unsent) and self.window.room() <= _RESERVED_ROOM:
            wake_at = min(wake_at, self._unblock(link, now))
        return wake_at

    def _send_acquire(self, link: Link, acquire: Acquire, now: float) -> None:
        request = acquire.spec.to_request()
        request.wait_ms = -1 if acquire.wait_until == NEVER else max(0, int((acquire.wait_until - now) * 1000 + 0.999))
        attempt = _Attempt(acquire, now)
        mutation = self.window.add(self.session_id, wire.ACQUIRE, request, attempt, now)
        attempt.id = mutation.sequence
        self._attempts[attempt.id] = self._attempt_of[acquire] = attempt
        self._transmit(link, mutation, now)

    def _transmit(self, link: Link, mutation: Mutation, now: float) -> None:
        link.send(mutation.opcode, mutation.payload, now, self._on_reply, mutation)

    def _unblock(self, link: Link, now: float) -> float:
        """Cancels the oldest mutation and queues it anew, if it is an acquire that keeps the window from advancing.

        An overloaded leader can reject an acquire again and again. Returns the time of the next check, or NEVER.
        """
        oldest = self.window.oldest()
        if oldest.opcode != wire.ACQUIRE or not self.overload or not self.window.room():
            return NEVER
        if now < oldest.created_at + _BLOCKING_MAX:
            return oldest.created_at + _BLOCKING_MAX
        if acquire := oldest.subject.acquire:
            self.withdraw(acquire)
            self.add(acquire)
        for cancel in self._urgent:
            if cancel[2] is oldest.subject:
                self._urgent.remove(cancel)
                self._transmit(link, self.window.add(self.session_id, *cancel, now), now)
                break
        return NEVER

    def _start_release(self, attempt: _Attempt, is_unused: bool) -> list[Release]:
        request = pb.ReleaseRequest(name=attempt.spec.claims[0][0], token=attempt.token, is_unused=is_unused)
        if attempt.is_revoked:
            request.acquire_id = attempt.id
        self._urgent.append((wire.RELEASE, request, attempt))
        self._held.discard(attempt)
        attempt.releases = []
        return attempt.releases

    # ---- Replies and pushes

    def on_outcome(self, outcome: Any, now: float) -> None:
        self.window.received_outcomes.append(outcome.acquire_id)
        if attempt := self._attempts.get(outcome.acquire_id):
            self._on_result(attempt, outcome, now)

    def on_marks(self, marks: Any) -> None:
        for acquire_id in marks.revoked_acquire_ids:
            if attempt := self._attempts.get(acquire_id):
                attempt.is_revoked = True
                if attempt in self._held:
                    self._lose(attempt, _UNLOCKED, True)
            elif acquire_id not in self._confirming:  # The cluster repeats the mark until a release names it.
                self._confirming.add(acquire_id)
                self._urgent.append((wire.RELEASE, pb.ReleaseRequest(acquire_id=acquire_id), acquire_id))

    def reject(self, mutation: Mutation, error: Any) -> None:
        """Handles a pb.Error that is the final reply to a mutation."""
        self.window.settle(mutation.sequence)
        subject, cause = mutation.subject, wire.text(error.message)
        if mutation.opcode == wire.ACQUIRE:
            # The cluster has ignored these acknowledgements, and counts their outcomes towards its limits on waiters.
            self.window.received_outcomes += pb.AcquireRequest.FromString(mutation.payload).mutation.acknowledged_acquire_ids
            if acquire := self._forget(subject):
                self._outputs.complete(acquire, not_granted(refusal(error), acquire, cause))
        elif mutation.opcode == wire.SET_VALUE:
            message = f"the value of lock '{subject.acquire.spec.shown}' was not set: {cause}"
            self._outputs.complete(subject, Failure(refusal(error), message))
        else:  # Only the end of the session can free the lock now.
            self.fatal_error = f"the cluster refused a release or cancellation: {cause}"

    def _on_reply(self, mutation: Mutation, reply: Any, now: float) -> None:
        if mutation.sequence not in self.window.unanswered:
            return  # The outcome has arrived by another way.
        if isinstance(reply, pb.Error):
            self._on_error(mutation, reply, now)
            return
        opcode, subject = mutation.opcode, mutation.subject
        if opcode == wire.ACQUIRE:
            self.overload = ""
            self._on_result(subject, reply, now)
        elif opcode == wire.RELEASE:
            self._on_released(subject, reply.result == pb.RELEASE_RESULT_RELEASED, now)
        elif opcode == wire.SET_VALUE:
            self._on_value_set(subject, reply)
        elif reply.result == pb.CANCEL_RESULT_TOO_LATE:
            self._on_result(subject, reply.outcome, now)
        elif not subject.token:
            self._forget(subject)
        self.window.settle(mutation.sequence)

    def _on_error(self, mutation: Mutation, error: Any, now: float) -> None:
        if error.code == pb.ERROR_CODE_RESOURCE_EXHAUSTED:
            self.overload = wire.text(error.message)
            self._repeats.append(mutation.sequence)
            self._paused_until = now + min(max(error.retry_after_ms / 1000, 0.02), 1.0)
        elif error.code in (pb.ERROR_CODE_INVALID_ARGUMENT, pb.ERROR_CODE_PERMISSION_DENIED):
            self.reject(mutation, error)
        else:
            self.fatal_error = f"the cluster ended the session ({wire.text(error.message)})"

    def _on_result(self, attempt: _Attempt, reply: Any, now: float) -> None:
        """Handles a pb.AcquireReply or a pb.AcquireOutcome. A result can arrive more than once."""
        if attempt.token or attempt.id not in self._attempts:
            return
        result = reply.result
        if result == pb.ACQUIRE_RESULT_GRANTED:
            self._on_granted(attempt, reply.grant, now)
        elif result == pb.ACQUIRE_RESULT_QUEUED:
            if (acquire := attempt.acquire) and not acquire.was_queued:
                acquire.was_queued = True
                self._outputs.queued.append(acquire)
        else:
            cause = _describe_result(reply)
            if acquire := self._forget(attempt):
                self._outputs.complete(acquire, not_granted(Unavailable, acquire, cause) if cause else busy(acquire))

    def _on_granted(self, attempt: _Attempt, grant: Any, now: float) -> None:
        if not grant.token:
            raise wire.ProtocolError("the node sent a grant without a fencing token")
        attempt.token = grant.token
        self.window.settle(attempt.id)
        acquire = attempt.acquire
        if acquire and not attempt.is_revoked and self.lease and self.lease.remaining(now):
            acquire.token, acquire.fence_floor, acquire.previous = attempt.token, grant.fence_floor, grant.previous
            acquire.leader_ms = grant.timestamp
            if max_hold_ms := attempt.spec.max_hold_ms:
                acquire.ends_at = self._hold_clock.end_of(attempt.sent_at, grant.granted_time_ms, max_hold_ms)
                attempt.granted_ms = grant.granted_time_ms
                self._add_hold_end(attempt, acquire.ends_at)
            acquire.lease = self.lease
            self._held.add(attempt)
            self._outputs.complete(acquire)
            return
        self._start_release(attempt, True)
        if acquire:  # The hold ended before the application saw it, so the request keeps waiting.
            attempt.acquire = None
            del self._attempt_of[acquire]
            self.add(acquire)

    def _on_released(self, subject: _Attempt | int, was_held: bool, now: float) -> None:
        if isinstance(subject, int):
            self._confirming.discard(subject)
            return
        if not was_held and subject.acquire and now < subject.acquire.ends_at:
            self._lose(subject, _UNLOCKED, True)
        if acquire := self._forget(subject):
            self._report_end(acquire, subject)

    def _on_value_set(self, change: SetValue, reply: Any) -> None:
        name, failure = change.acquire.spec.shown, None
        if reply.result == pb.SET_VALUE_RESULT_LIMIT:
            cause = wire.text(reply.limit_message) or "the cluster has no room for more values"
            failure = Failure(Unavailable, f"the value of lock '{name}' was not set: {cause}")
        elif reply.result != pb.SET_VALUE_RESULT_DONE:
            failure = Failure(LockLost, f"lock '{name}' is no longer held")
            if (attempt := self._attempt_of.get(change.acquire)) and attempt.releases is None:
                self._lose(attempt, _UNLOCKED, True)
        self._outputs.complete(change, failure)

    def _lose(self, attempt: _Attempt, cause: str, is_taken_away: bool) -> None:
        acquire = attempt.acquire
        if acquire and not acquire.loss:
            acquire.was_taken_away = is_taken_away
            acquire.loss = cause
            if attempt.releases is None:
                self._outputs.lost.append(acquire)

    def _report_end(self, acquire: Acquire, attempt: _Attempt) -> None:
        acquire.lease = None
        self._outputs.released.append(acquire)
        for release in attempt.releases or ():
            self._outputs.complete(release)

    def _forget(self, attempt: _Attempt) -> Acquire | None:
        self.window.settle(attempt.id)
        self._attempts.pop(attempt.id, None)
        self._held.discard(attempt)
        acquire, attempt.acquire = attempt.acquire, None
        if acquire:
            del self._attempt_of[acquire]
        return acquire


def _describe_result(reply: Any) -> str:
    """Returns why an acquire has failed, or an empty string if the lock was busy."""
    if reply.result in (pb.ACQUIRE_RESULT_BUSY, pb.ACQUIRE_RESULT_TIMED_OUT):
        return ""
    if reply.result == pb.ACQUIRE_RESULT_LIMIT:
        return wire.text(reply.limit_message) or f"the cluster has reached its limit {wire.text(reply.limit_name)}"
    if reply.result == pb.ACQUIRE_RESULT_CANCELLED:
        return "an operator has cancelled the request"
    if reply.result == pb.ACQUIRE_RESULT_DEADLOCK:
        return "the cluster has found a deadlock; try again"
    raise wire.ProtocolError(f"the node sent the unknown acquire result {reply.result}")
