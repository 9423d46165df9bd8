"""What can go wrong, in sentences for people."""


class LockdError(Exception):
    """Any of those below."""


class TimedOut(LockdError):
    """Somebody else had the lock for as long as the caller wanted to wait."""


class Unavailable(LockdError):
    """No node could help in time. Nothing is locked, or it is given back."""


class Refused(LockdError):
    """The cluster refuses the request, and would refuse it again."""


class Denied(Refused):
    """The policy of the cluster does not allow it."""


class LockLost(LockdError):
    """The lock ended before it was released: somebody else may have it now."""
