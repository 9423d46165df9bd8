"""Sequence numbers, which make the mutations of a session take effect exactly once (docs/reference/protocol.md)."""
from typing import Any, NamedTuple

SIZE = 1024
_ACKNOWLEDGEMENTS_MAX = 1024  # in one request


class Mutation(NamedTuple):
    sequence: int
    opcode: int
    payload: bytes  # Every repetition sends the same bytes.
    subject: Any
    created_at: float


class Window:
    """The mutations that have a sequence number but no final reply."""

    def __init__(self) -> None:
        self.unanswered: dict[int, Mutation] = {}
        self.received_outcomes: list[int] = []  # ids of queued acquires whose outcome the cluster may forget
        self._last = 0
        self._answered_through = 0

    def room(self) -> int:
        return self._answered_through + SIZE - self._last

    def oldest(self) -> Mutation:
        return self.unanswered[self._answered_through + 1]

    def add(self, session_id: int, opcode: int, request: Any, subject: Any, now: float) -> Mutation:
        self._last += 1
        head = request.mutation
        head.session_id, head.sequence, head.acknowledged_through = session_id, self._last, self._answered_through
        if self.received_outcomes:
            head.acknowledged_acquire_ids.extend(self.take_received_outcomes())
        mutation = self.unanswered[self._last] = Mutation(self._last, opcode, request.SerializeToString(), subject, now)
        return mutation

    def take_received_outcomes(self) -> list[int]:
        taken = self.received_outcomes[-_ACKNOWLEDGEMENTS_MAX:]
        del self.received_outcomes[-_ACKNOWLEDGEMENTS_MAX:]
        return taken

    def settle(self, sequence: int) -> None:
        self.unanswered.pop(sequence, None)
        while self._answered_through < self._last and self._answered_through + 1 not in self.unanswered:
            self._answered_through += 1
