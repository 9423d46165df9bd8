"""The exceptions of the package."""


class LockdError(Exception):
    """The base class of all exceptions below."""


class TimedOut(LockdError):
    """The lock was busy for the whole of `wait`."""


class Unavailable(LockdError):
    """The cluster did not respond in time or has reached a limit, or the client is closed. No lock was acquired."""


class Refused(LockdError):
    """The request cannot succeed, and repeating it does not help."""


class Denied(Refused):
    """The policy of the cluster does not allow the request."""


class Deadlock(Refused, RuntimeError):
    """The request would wait forever for a lock that the same thread or task holds."""


class LockLost(LockdError):
    """The lock ended before it was released. Another client may hold it now."""
