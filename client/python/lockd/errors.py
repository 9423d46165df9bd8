"""The exceptions of the package."""

_LINE_BREAKERS = {code: "".join(f"\\x{byte:02x}" for byte in chr(code).encode())
                  for code in (*range(0x20), *range(0x7f, 0xa0), 0x2028, 0x2029)}


def one_line(text: str) -> str:
    """Escapes control characters as lockctl does, so that a name cannot forge a line of a log."""
    return text.translate(_LINE_BREAKERS)


class LockdError(Exception):
    """The base class of all exceptions below."""


class TimedOut(LockdError):
    """The lock was busy for the whole of `wait`."""


class TooLate(LockdError):
    """`once` has not run its job, because the period's marker may have expired during the wait, or the clock is wrong."""


class Unavailable(LockdError):
    """The request has failed, and has acquired no lock.

    Usually the cluster did not respond in time or has reached a limit. It is also raised if an operator has cancelled
    the request, if the cluster has failed it to break a deadlock, or if the client is closed.
    After `set_value` has raised it, the value may still have been set.
    """


class OtherCluster(Unavailable):
    """The endpoints lead only to another cluster. Programs catch it as Unavailable."""


class Refused(LockdError):
    """The request cannot succeed, and repeating it does not help."""


class Denied(Refused):
    """The policy of the cluster does not allow the request."""


class Deadlock(Refused, RuntimeError):
    """A request without `wait` would wait forever for a lock that the same thread or task holds."""


class LockLost(LockdError):
    """The operation needs a lock that is no longer held. Another client may hold it now.

    Usually the session has expired, an operator has revoked the lock, or the client was closed. It is also raised by
    `set_value` after a release, and if a forked process uses a lock of its parent.
    """
