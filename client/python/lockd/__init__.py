"""The Python client of lockd, a distributed lock service with fencing tokens.

    with lockd.Client("node-a:7420,node-b:7420") as client:
        with client.lock("invoices", wait=5) as lock:
            write(data, token=lock.token)
"""
from .async_client import AsyncClient, AsyncElection, AsyncWatch
from .async_lock import AsyncLock
from .base import current_lock
from .client import Client, Election, Watch
from .errors import Deadlock, Denied, LockdError, LockLost, Refused, TimedOut, TooLate, Unavailable
from .lock import Lock
from .records import Event, Holder, LockInfo
from .rlock import AsyncRLock, RLock
from .tls_files import tls_context

__version__ = "0.9.0"

__all__ = [
    "AsyncClient", "AsyncElection", "AsyncLock", "AsyncRLock", "AsyncWatch", "Client", "Deadlock", "Denied", "Election",
    "Event", "Holder", "Lock", "LockInfo", "LockLost", "LockdError", "RLock", "Refused", "TimedOut", "TooLate",
    "Unavailable", "Watch", "current_lock", "tls_context",
]
