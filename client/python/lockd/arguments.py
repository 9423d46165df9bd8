"""Validation of the arguments of the public API. Each error names the argument and its correct form."""
import math
import numbers
import os
import re
import socket
import uuid
from collections.abc import Iterable, Mapping
from datetime import timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any

from . import lock_pb2 as pb
from .core.operations import NEVER, Spec

Name = str | bytes | os.PathLike[str] | uuid.UUID
Names = Name | Iterable[Name] | Mapping[Any, str]
Duration = float | timedelta
Value = str | bytes

_NAME_BYTES_MAX = 1024
_NAMES_MAX, _NAMES_BYTES_MAX = 128, 32768
_OWNER_BYTES_MAX = 256
_VALUE_BYTES_MAX = 4096
_PERMITS_MAX = 10**9
_WAIT_MAX = 100_000_000  # seconds; a longer wait has no limit
_AT_LEAST_MAX = 31 * 24 * 3600
_LOCK_DELAY_MAX = 3600
_MAX_HOLD_MAX = 10**9
_UNITS_MS = {"d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}
_NUMBER = r"(\d+(?:\.\d+)?)"
_MODES = {"exclusive": pb.LOCK_MODE_EXCLUSIVE, "shared": pb.LOCK_MODE_SHARED, "update": pb.LOCK_MODE_UPDATE}


def seconds(argument: str, given: object, least: float = 0, most: float = NEVER) -> float:
    if isinstance(given, timedelta):
        result = given.total_seconds()
    elif isinstance(given, (int, float, Decimal, numbers.Real)) and not isinstance(given, bool):
        try:
            result = float(given)
        except OverflowError:
            result = -NEVER if given < 0 else NEVER
    else:
        raise TypeError(f"{argument} must be a number of seconds or a timedelta, not {given!r}")
    if not least <= result <= most:
        allowed = f"at least {least:.10g}" if most == NEVER else f"{least:.10g} to {most:.10g}"
        raise ValueError(f"{argument} must be {allowed} seconds, not {result:g}")
    return result


def time_limit(argument: str, given: object) -> float:
    """Returns a duration in seconds. None and very long durations give NEVER, which means no limit."""
    if given is None:
        return NEVER
    result = seconds(argument, int(given) if isinstance(given, bool) else given)
    return NEVER if result > _WAIT_MAX else result


def parse_duration(text: str) -> float | None:
    """Returns the seconds of a text such as 500ms, 1.5h, 1d12h or 10, or None if it is not a duration."""
    if re.fullmatch(_NUMBER, text):
        text += "s"
    match = re.fullmatch("".join(f"(?:{_NUMBER}{unit})?" for unit in _UNITS_MS), text)
    if not text or not match:
        return None
    ms = sum(math.ceil(Fraction(number) * unit) for number, unit in zip(match.groups("0"), _UNITS_MS.values()))
    return ms / 1000 if ms < 2**63 else None


def connect_timeout(given: object) -> float:
    argument = "connect_timeout"
    if given is None:
        argument = "LOCKD_CONNECT_TIMEOUT"
        if not (text := os.environ.get(argument, "").strip()):
            return NEVER
        if (given := parse_duration(text)) is None:
            raise ValueError(f"{argument} must be a duration such as 500ms, 10s or 1.5h, not {text!r}")
    return seconds(argument, given, 0.1)


def _bytes(argument: str, given: object, least: int, most: int, forms: str = "str or bytes") -> bytes:
    if isinstance(given, str):
        try:
            given = given.encode(errors="surrogateescape")
        except UnicodeEncodeError:
            raise ValueError(f"{argument} must be valid Unicode or bytes, not {given!r}") from None
    if not isinstance(given, (bytes, bytearray)):
        raise TypeError(f"{argument} must be {forms}, not {type(given).__name__}")
    if not least <= len(given) <= most:
        raise ValueError(f"{argument} must have {least} to {most} bytes, not {len(given)}")
    return bytes(given)


def name_bytes(given: object, argument: str = "name", least: int = 1) -> bytes:
    if not isinstance(given, str):
        if isinstance(given, os.PathLike):
            given = os.fspath(given)
        elif isinstance(given, uuid.UUID):
            given = str(given)
    return _bytes(argument, given, least, _NAME_BYTES_MAX, "str, bytes, a path or a UUID")


def value_bytes(given: object) -> bytes:
    return _bytes("value", given, 0, _VALUE_BYTES_MAX)


def owner_bytes(given: object) -> bytes:
    if given is None or given == "":
        return os.fsencode(f"{socket.gethostname()}:{os.getpid()}")[-_OWNER_BYTES_MAX:]
    return _bytes("owner", given, 0, _OWNER_BYTES_MAX)


def _count(argument: str, given: Any) -> int:
    if not hasattr(given, "__index__"):
        raise TypeError(f"{argument} must be an integer, not {given!r}")
    if not 0 <= given <= _PERMITS_MAX:
        raise ValueError(f"{argument} must be 1 to {_PERMITS_MAX}, not {given}")
    return int(given)


def _claims(names: object, mode: int) -> tuple[tuple[bytes, int], ...]:
    if isinstance(names, (str, bytes, bytearray, os.PathLike)) or not isinstance(names, Iterable):
        return ((name_bytes(names), mode),)
    if not isinstance(names, Mapping):
        claims = {name_bytes(name): mode for name in names}
    elif mode != pb.LOCK_MODE_EXCLUSIVE:
        raise ValueError("name is a mapping from names to modes, so shared, permits and of must not be given")
    else:
        claims = {}
        for name, word in names.items():
            if not isinstance(word, str) or word not in _MODES:
                raise ValueError(f"the mode of name {name!r} must be one of {', '.join(_MODES)}, not {word!r}")
            if claims.setdefault(name_bytes(name), _MODES[word]) != _MODES[word]:
                raise ValueError(f"name {name!r} is given twice, with different modes")
    size = sum(map(len, claims))
    if not 1 <= len(claims) <= _NAMES_MAX or size > _NAMES_BYTES_MAX:
        raise ValueError(f"name must have 1 to {_NAMES_MAX} names of at most {_NAMES_BYTES_MAX} bytes in total, "
                         f"not {len(claims)} names of {size} bytes")
    return tuple(sorted(claims.items()))


def _milliseconds(argument: str, given: object, most: float) -> int:
    return 0 if given is None else math.ceil(1000 * seconds(argument, given, 0, most))


def lock_spec(name: Names, wait: Duration | None, shared: bool, permits: int, of: int, value: Value,
              at_least: Duration | None, lock_delay: Duration | None, max_hold: Duration | None) -> Spec:
    mode = pb.LOCK_MODE_SHARED if shared else pb.LOCK_MODE_EXCLUSIVE
    if permits or of:
        permits, of, mode = _count("permits", permits or 1), _count("of", of or 0), pb.LOCK_MODE_PERMITS
        if shared:
            raise ValueError("shared=True cannot be combined with permits and of")
        if not of:
            raise ValueError(f"permits={permits} needs of, the size of the semaphore, as in permits=1, of=3")
    return Spec(_claims(name, mode), time_limit("wait", wait), permits, of, value_bytes(value),
                _milliseconds("at_least", at_least, _AT_LEAST_MAX), _milliseconds("lock_delay", lock_delay, _LOCK_DELAY_MAX),
                _milliseconds("max_hold", max_hold, _MAX_HOLD_MAX))
