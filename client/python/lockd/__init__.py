"""Locks of a lockd cluster, with fencing tokens.

    with lockd.Client("node-a:7420,node-b:7420") as client:
        with client.lock("invoices", wait=5) as lock:
            write(data, token=lock.token)
"""
from .client import Client
from .errors import Denied, LockdError, LockLost, Refused, TimedOut, Unavailable
from .identity import tls_context
from .lock import Lock

__all__ = ["Client", "Denied", "Lock", "LockdError", "LockLost", "Refused", "TimedOut", "Unavailable", "tls_context"]
