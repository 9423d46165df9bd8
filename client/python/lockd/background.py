"""The background thread of a client. It has one connection, to any node, for the sessions of all locks."""
import selectors
import socket
import threading
import time
from typing import Any, NamedTuple

from . import lock_pb2 as pb
from .addresses import Addresses
from .cluster_probe import ClusterProbe, LeaderCheck, describe_conflict
from .connection import ACQUIRE, Connection
from .endpoints import Endpoint
from .errors import Unavailable
from .identity import Identity
from .lease import boot_clock
from .session import Session

_PAUSE = 0.1  # seconds before the next node is tried
_HAS_ENDED = "The background thread has ended"
_NODE_PATIENCE_MIN, _NODE_PATIENCE_MAX = 0.25, 2.0


class _Question(NamedTuple):
    session: Session
    opcode: int
    sent: float


class Background(threading.Thread):
    def __init__(self, endpoints: list[Endpoint], ttl: float, identity: Identity) -> None:
        super().__init__(name="lockd", daemon=True)
        self._endpoints, self._identity = endpoints, identity
        self._addresses = {endpoint: Addresses(endpoint) for endpoint in endpoints}
        self._patience = min(max(ttl / 6, _NODE_PATIENCE_MIN), _NODE_PATIENCE_MAX)  # for an answer that needs no waiting
        self._probe = ClusterProbe(identity, self._patience)
        self._leader_check = LeaderCheck(self._probe)
        self._connection: Connection | None = None
        self._cluster_id = 0
        self._questions: dict[int, _Question] = {}
        self._troubles: dict[Endpoint, str] = {}
        self._bell, self._ringer = socket.socketpair()
        self._bell.setblocking(False)
        self._ringer.setblocking(False)

        self._mutex = threading.Lock()
        self._sessions: list[Session] = []  # guarded by the mutex, and so are the next two
        self._stops_at: float | None = None
        self._has_ended = False

    # ---- For any thread

    def add(self, session: Session) -> None:
        with self._mutex:
            if self._stops_at is not None:
                raise Unavailable("this client is closed")
            if self._has_ended:
                raise Unavailable(_HAS_ENDED)
            self._sessions.append(session)
        self._ring()

    def release(self, session: Session) -> None:
        session.is_released = True
        self._ring()

    def wait_for_end(self, session: Session, seconds: float) -> None:
        if not self.is_current():
            session.ended.wait(seconds)

    def is_current(self) -> bool:
        """In a callback of `on_lost`: what this thread does next cannot be waited for."""
        return threading.current_thread() is self

    def stop(self, patience: float) -> None:
        """Releases all locks."""
        with self._mutex:
            self._stops_at = boot_clock() + patience
            for session in self._sessions:
                session.is_released = True
        self._ring()

    def _ring(self) -> None:
        try:
            self._ringer.send(b"!")
        except OSError:
            pass  # it rings already, or the thread has ended

    # ---- The thread

    def run(self) -> None:
        for addresses in self._addresses.values():  # all at once, so that each node can be reached from the start
            addresses.look_up()
        try:
            while sessions := self._next_sessions():
                try:
                    self._turn(sessions)
                except OSError as error:
                    self._leave(sessions, error)
                troubles = "; ".join(f"{endpoint}: {trouble}" for endpoint, trouble in self._troubles.items())
                for session in sessions:
                    session.end_if_lost(troubles)
        finally:
            with self._mutex:
                self._has_ended = True
            for session in self._sessions:
                session.end("" if session.is_released else _HAS_ENDED)
            if self._connection:
                self._connection.close()
            self._bell.close()
            self._ringer.close()

    def _next_sessions(self) -> list[Session]:
        """Waits until there is one. An empty list: the thread ends."""
        while True:
            with self._mutex:
                self._sessions = [session for session in self._sessions if not session.ended.is_set()]
                if self._stops_at is not None and (not self._sessions or boot_clock() >= self._stops_at):
                    return []
                if self._sessions:
                    return list(self._sessions)
            self._wait(None)

    def _choose_cluster(self) -> str:
        """Probes the endpoints. Returns an error message if they belong to several clusters."""
        cluster_ids = self._probe.ask_all(self._addresses)
        conflict = describe_conflict(cluster_ids)
        if cluster_ids and not conflict:
            self._cluster_id = next(iter(cluster_ids.values()))
            self._endpoints.sort(key=lambda endpoint: endpoint not in cluster_ids)  # Silent endpoints are tried last.
        return conflict

    def _turn(self, sessions: list[Session]) -> None:
        if not self._cluster_id and len(self._addresses) > 1 and (conflict := self._choose_cluster()):
            for session in sessions:
                session.reject(conflict)
            return
        if not self._connection:
            endpoint = self._endpoints[0]
            connected = self._addresses[endpoint].connect(self._patience)
            self._connection = Connection(connected, endpoint.host, self._patience, self._identity, self._cluster_id)
            self._cluster_id = self._connection.cluster_id
        for session in sessions:
            now = boot_clock()  # before the sending: the lease counts from here
            opcode = session.due(now)
            if opcode is not None:
                request_id = self._connection.send(opcode, session.message(opcode, now))
                self._questions[request_id] = _Question(session, opcode, now)
        self._wait(min(self._patience / 2, *(session.lease.remaining() for session in sessions)))
        for request_id, message in self._connection.receive():
            if request_id not in self._questions:
                raise ConnectionError("the node answers what nobody has asked")
            self._take(self._questions.pop(request_id), message)
        # Only now: after a pause of this process the answers are there, and late.
        oldest = min((each.sent for each in self._questions.values() if each.opcode != ACQUIRE), default=boot_clock())
        if boot_clock() - oldest > self._patience:
            raise TimeoutError("the node does not answer")

    def _take(self, question: _Question, message: Any) -> None:
        session, opcode, sent = question
        endpoint = str(self._endpoints[0])
        if not isinstance(message, pb.Error):
            self._troubles.clear()
            self._leader_check.reset()
            session.answered(opcode, sent, message, endpoint)
        elif not session.refused(opcode, message, endpoint):
            cause = ""
            if message.code == pb.ERROR_CODE_NOT_LEADER:
                cause = self._leader_check.explain(message.leader.client_address.decode(errors="replace"), self._cluster_id)
            raise ConnectionError(cause or message.message.decode(errors="replace"))

    def _leave(self, sessions: list[Session], error: OSError) -> None:
        """The next node is asked, and what has no answer is asked again."""
        self._troubles[self._endpoints[0]] = error.strerror or str(error)
        if self._connection:
            self._connection.close()
        self._connection = None
        self._questions.clear()
        self._endpoints = self._endpoints[1:] + self._endpoints[:1]
        for session in sessions:
            session.disconnected()
        time.sleep(_PAUSE)

    def _wait(self, seconds: float | None) -> None:
        """Until the node says something, somebody rings, or the time is over."""
        with selectors.PollSelector() as selector:  # needs no file of its own, of which there may be none left
            selector.register(self._bell, selectors.EVENT_READ)
            if self._connection and seconds is not None:
                selector.register(self._connection, selectors.EVENT_READ)
            for key, _ in selector.select(seconds):
                if key.fileobj is self._bell:
                    self._bell.recv(4096)
