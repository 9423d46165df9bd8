"""The deadline of a session, as its client counts it."""


class Lease:
    """Ends `length` seconds after the last request that renewed it was sent. An ended lease stays ended.

    Only the core renews a lease. Any thread or signal handler may call `remaining`; it needs no mutex, because its only
    write sets a flag that is never cleared.
    """

    def __init__(self, length: float, sent: float) -> None:
        self._length = length
        self._has_ended = False
        self.deadline = sent + length

    def remaining(self, now: float) -> float:
        """Returns the seconds that are left, or 0.0 if the lease has ended."""
        left = self.deadline - now
        if left <= 0:
            self._has_ended = True
        return 0.0 if self._has_ended else left

    def renew(self, sent: float, now: float) -> None:
        """Credits the reply to a request that was sent at `sent`. A reply after the deadline has no effect."""
        if self.remaining(now) > 0:
            self.deadline = max(self.deadline, sent + self._length)

    def end(self) -> None:
        self._has_ended = True
