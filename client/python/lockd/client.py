"""Client: the entry point of the package."""
import os
import socket
import ssl
from collections.abc import Iterable
from typing import Any

from . import lock_pb2 as pb
from .background import Background
from .endpoints import parse_endpoints
from .errors import Unavailable
from .identity import File, find_identity
from .lock import Lock
from .session import Session

_CLOSING_SECONDS = 5.0
_WAIT_MAX = 100_000_000
_NAME_BYTES_MAX = 1024
_OWNER_BYTES_MAX = 256


class Client:
    """Locks of one cluster. Any thread may use it. It has one background thread and one connection."""

    def __init__(self, endpoints: str | Iterable[str] | None = None, *, ttl: float = 10.0, owner: str = "",
                 tls: ssl.SSLContext | None = None, token_file: File | None = None) -> None:
        """`endpoints`: some nodes, or all; None: LOCKD_ENDPOINTS, else 127.0.0.1:7420.
        `ttl`: when this process dies, its locks are free after so many seconds, 1 to 3600.
        `owner`: shown by `lockctl get`; else host name and process.
        `tls`: see `tls_context`; None: LOCKD_AUTHORITY, LOCKD_CERTIFICATE and LOCKD_KEY, else plain TCP.
        `token_file`: has a secret that the policy knows; None: LOCKD_TOKEN_FILE.
        """
        if not 1 <= ttl <= 3600:
            raise ValueError(f"the time to live must be 1 to 3600 seconds, not {ttl}")
        self._ttl = ttl
        self._owner = (owner or f"{socket.gethostname()}:{os.getpid()}").encode()[:_OWNER_BYTES_MAX]
        self._process = os.getpid()
        self._background = Background(parse_endpoints(endpoints), ttl, find_identity(tls, token_file))
        self._background.start()

    def lock(self, name: str | bytes, *, wait: float | None = None, shared: bool = False,
             permits: int = 0, of: int = 0) -> Lock:
        """Returns when the lock is granted. Release it, best by a `with` statement: until then it is renewed.

        `wait`: seconds; 0 only tries; None: without limit. `shared`: together with others who share it.
        `permits`, `of`: a semaphore; so many of all its permits.
        Raises TimedOut, Unavailable or Refused.
        """
        if wait is not None and not 0 <= wait <= _WAIT_MAX:
            raise ValueError(f"the time to wait must be 0 to {_WAIT_MAX} seconds, not {wait}")
        if shared and permits:
            raise ValueError("a lock is either shared or has permits")
        key = name.encode() if isinstance(name, str) else name
        if not 1 <= len(key) <= _NAME_BYTES_MAX:
            raise ValueError(f"the name of a lock has 1 to {_NAME_BYTES_MAX} bytes, not {len(key)}")
        mode = pb.LOCK_MODE_PERMITS if permits else pb.LOCK_MODE_SHARED if shared else pb.LOCK_MODE_EXCLUSIVE

        def acquire() -> Session:
            return self._acquire(pb.AcquireRequest(name=key, mode=mode, permits=permits, of=of), wait)

        return Lock(self._background, acquire)

    def _acquire(self, request: Any, wait: float | None) -> Session:
        """Returns a new session once it holds the lock. The session takes ownership of `request`."""
        if os.getpid() != self._process:
            raise Unavailable("this client belongs to the process that this one was forked from: make a new one")
        if self._background.is_current():
            raise RuntimeError("a callback of on_lost cannot wait for a lock")
        session = Session(request, wait, self._ttl, self._owner)
        self._background.add(session)
        try:
            session.settled.wait()
            if session.failure:
                raise session.failure
            if session.is_released:
                raise Unavailable(f"lock '{session.name}' is not granted. The client was closed")
            return session
        except BaseException:  # also KeyboardInterrupt: a grant that is on its way is given back
            self._background.release(session)
            raise

    def close(self) -> None:
        """Releases all locks. Without a cluster it takes a few seconds, and the locks end with their time to live."""
        if os.getpid() == self._process:
            self._background.stop(_CLOSING_SECONDS)
            if not self._background.is_current():
                self._background.join(2 * _CLOSING_SECONDS)

    def __enter__(self) -> "Client":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
