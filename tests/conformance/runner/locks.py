"""The kinds of lock, and which of them conflict."""
from collections.abc import Iterable
from dataclasses import dataclass

KINDS = ("exclusive", "shared", "update", "permits", "several")
PERMITS_TOTAL = 3


@dataclass(frozen=True)
class Lock:
    """What a client requests: one or more names in one mode."""

    names: tuple[str, ...]
    mode: str = "exclusive"
    permits: int = 0

    @staticmethod
    def of_kind(kind: str, prefix: str) -> "Lock":
        """Returns a lock that includes the name `prefix + "b"`, so locks with the same prefix compete."""
        if kind == "several":
            return Lock((prefix + "a", prefix + "b"))
        return Lock((prefix + "b",), kind, 2 if kind == "permits" else 0)

    def blocker(self) -> "Lock":
        """Returns a lock that blocks this one at its last name. A waiter then reserves its other names."""
        return Lock(self.names[-1:])

    def fits(self, others: Iterable["Lock"]) -> bool:
        """Returns whether this lock may be granted while `others` are held."""
        rivals = [other for other in others if set(other.names) & set(self.names)]
        if self.mode == "permits" and all(other.mode == "permits" for other in rivals):
            return self.permits + sum(other.permits for other in rivals) <= PERMITS_TOTAL
        return all({self.mode, other.mode} in ({"shared"}, {"shared", "update"}) for other in rivals)

    def __str__(self) -> str:
        """Returns the fields NAMES and MODE of the line protocol."""
        mode = f"permits:{self.permits}:{PERMITS_TOTAL}" if self.permits else self.mode
        return f"{','.join(self.names)} {mode}"
