"""Decides which cluster a client uses (docs/reference/protocol.md, "Which cluster")."""
from ..endpoints import Endpoint
from ..errors import OtherCluster, Refused, Unavailable
from . import timers
from .address_book import Address, AddressBook, DialFailure
from .link import Link
from .operations import NEVER, Outputs

_FOLLOW_AFTER = 60.0  # seconds for which the endpoints must have led only to another cluster


class ClusterProbe:
    """The first search dials all endpoints at once and compares their cluster ids, because two clusters would grant the
    same lock twice. Every later hello carries that id, and nodes of other clusters are skipped.
    """

    def __init__(self, book: AddressBook, outputs: Outputs) -> None:
        self.cluster_id = 0
        self.follow_at = NEVER  # Another cluster's reply sets it, and any reply of this one clears it.
        self._book, self._outputs = book, outputs
        self._warned: set[Endpoint] = set()

    def compare(self, answered: list[Link], dials: list[Link], now: float) -> float:
        """Sets the cluster id once the other endpoints have had their time. Returns the end of that time."""
        heard = {link.address for link in answered}
        ends_at = min(link.heard_at + max(timers.STRAGGLER_TIMEOUT, link.heard_at - link.since) for link in answered)
        if now < ends_at and any(dial.address not in heard for dial in dials):
            return ends_at
        if (count := len({link.hello.cluster_id for link in answered})) > 1:
            members = "; ".join(sorted({f"cluster {link.hello.cluster_id}: {link.endpoint}" for link in answered}))
            raise Refused(f"the endpoints belong to {count} clusters, each of which would grant the same lock: {members}; "
                          "give endpoints of one cluster only (if they should be one cluster, check whether a node was "
                          "first started without --peers)")
        self.cluster_id = answered[0].hello.cluster_id
        return now

    def on_foreign(self, address: Address, detail: str, is_searching: bool, now: float) -> str:
        """Handles the reply of another cluster, and returns the error."""
        error = f"this node belongs to another cluster, but the client expects {self.cluster_id} ({detail})"
        if not address.is_endpoint:
            error += "; it is a node's advertised address, so unless the cluster was restored, correct --client-advertise"
        elif is_searching:
            self.follow_at = min(self.follow_at, now + _FOLLOW_AFTER)
        if address.endpoint not in self._warned:
            self._warned.add(address.endpoint)
            self._outputs.warnings.append(f"skipping {address.endpoint}: {error}")
        return error

    def check_failures(self, now: float) -> None:
        """Raises LockdError if the failures of this search show that waiting cannot help."""
        failures = [address.failure for address in self._book.endpoints]
        if not self.cluster_id and set(failures) == {DialFailure.PERMANENT}:
            raise Unavailable(f"cannot connect with these settings: {self._book.describe_errors()}")
        is_replaced = (2 if now >= self.follow_at else 1) * failures.count(DialFailure.FOREIGN) >= len(failures)
        if is_replaced and all(address.failure for address in self._book):
            raise OtherCluster("all endpoints now belong to another cluster, as after a restore; the client follows it "
                               f"after a minute, once its locks have ended ({self._book.describe_errors()})")

    def is_astray(self, now: float) -> bool:
        """Returns whether even an idle client must search, so that it notices if its own cluster returns in time."""
        return now < self.follow_at < NEVER

    def forget_cluster(self) -> None:
        self._outputs.warnings.append(f"following a new cluster: the endpoints have not led to cluster {self.cluster_id} for a minute")
        self.cluster_id = 0
        self._warned.clear()
