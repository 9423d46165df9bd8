"""The deadline of a session, as its client counts it."""
import math
from collections import deque

_DRIFT = 199 / 201  # the lowest ratio between the rates of two clocks


class Lease:
    """Ends `length` seconds after the last request that renewed it was sent. An ended lease stays ended.

    With a `grace`, it also ends that long after the last request that `confirm` has credited.

    Only the core renews a lease. Any thread or signal handler may call `remaining`; it needs no mutex, because its only
    write sets a flag that is never cleared.
    """

    def __init__(self, length: float, sent: float, grace: float = 0.0) -> None:
        self._length, self._grace = length, grace
        self._has_ended = False
        self._renewed_at = sent
        self._confirmed_at = math.inf
        self._update()

    @property
    def is_usable(self) -> bool:
        """Whether locks may rely on the lease. With a grace, that needs a first confirmation."""
        return not self._grace or self._confirmed_at != math.inf

    def remaining(self, now: float) -> float:
        """Returns the seconds that are left, or 0.0 if the lease has ended."""
        left = self.deadline - now
        if left <= 0:
            self._has_ended = True
        return 0.0 if self._has_ended else left

    def renew(self, sent: float, now: float) -> None:
        """Credits the reply to a request that was sent at `sent`. A reply after the deadline has no effect."""
        if self.remaining(now) > 0:
            self._renewed_at = max(self._renewed_at, sent)
            self._update()

    def confirm(self, sent: float, now: float) -> None:
        """Credits a reply which shows that the session's connection was open at `sent`."""
        if not self._grace or not self.remaining(now):
            return
        if self.is_usable:
            self._confirmed_at = max(self._confirmed_at, sent)
        elif now < sent + self._grace / 2:  # After a slow open, the count starts with the first ping.
            self._confirmed_at = sent
        self._update()

    def end(self) -> None:
        self._has_ended = True

    def _update(self) -> None:
        self.deadline = min(self._renewed_at + self._length, self._confirmed_at + self._grace)
        self.jeopardy_at = min(self._renewed_at + self._length / 2, self._confirmed_at + self._grace / 2)


class HoldClock:
    """Converts the end of a maximum hold time from cluster time to local time."""

    def __init__(self, rate_min: float) -> None:
        self._rate_min = rate_min
        self._renewals: deque[tuple[float, int]] = deque(maxlen=8)

    def on_renewal(self, sent: float, cluster_time_ms: int) -> None:
        self._renewals.append((sent, cluster_time_ms))

    def has_passed(self, cluster_time_ms: float) -> bool:
        return cluster_time_ms <= max((stamp_ms for _, stamp_ms in self._renewals), default=0)

    def end_of(self, requested_at: float, granted_ms: int, max_hold_ms: int) -> float:
        """Returns a time before which the cluster does not end the hold.

        When a request was sent, cluster time was at most the stamp of its reply. So each renewal gives a safe result,
        and so does the acquire. The cluster allows for drift only after the grant.
        """
        ends = []
        for sent, stamp_ms in (*self._renewals, (requested_at, granted_ms)):
            until_grant_ms = granted_ms - stamp_ms
            ends.append(sent + (min(until_grant_ms, until_grant_ms * _DRIFT) + max_hold_ms) / 1000 * self._rate_min)
        return max(ends)
