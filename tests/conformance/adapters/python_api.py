"""Translates between the line protocol and the Python client, for its blocking and its asyncio adapter."""
from typing import Any

import lockd
from line_protocol import Acquire, Open, emit

_REASONS = ((lockd.TimedOut, "timeout"), (lockd.Denied, "denied"), (lockd.Unavailable, "unavailable"),
            (lockd.Deadlock, "deadlock"), (lockd.Refused, "invalid"), (ValueError, "invalid"))


class WorkFailed(Exception):
    """The error of `end=error`."""


class Resign(BaseException):
    """Ends an election after its first term, even if that was lost."""


def _durations(**milliseconds: int) -> dict[str, float]:
    return {name: value / 1000 for name, value in milliseconds.items() if value}


def client_arguments(command: Open) -> dict[str, Any]:
    tls = lockd.tls_context(command.ca, command.certificate, command.key) if command.ca else None
    return {"endpoints": command.endpoints, "owner": command.id, "tls": tls, "token_file": command.token_file,
            **_durations(ttl=command.ttl_ms, timeout=command.timeout_ms, grace=command.grace_ms)}


def lock_arguments(command: Acquire) -> dict[str, Any]:
    arguments: dict[str, Any] = {"name": command.names[0] if len(command.names) == 1 else command.names,
                                 "wait": None if command.wait_ms is None else command.wait_ms / 1000}
    arguments |= _durations(max_hold=command.max_hold_ms, at_least=command.at_least_ms, lock_delay=command.lock_delay_ms)
    if command.mode == "update":
        return arguments | {"name": dict.fromkeys(command.names, "update")}
    return arguments | {"shared": command.mode == "shared", "permits": command.permits, "of": command.of}


def once_arguments(command: Acquire) -> dict[str, Any]:
    arguments = lock_arguments(command)
    return {key: arguments.get(key) for key in ("name", "wait", "max_hold", "lock_delay")} | {"period": "1", "keep": 3600}


def emit_grant(command: Acquire, lock: Any) -> None:
    emit("granted", command.id, lock.token, getattr(lock, "previous", ""))
    lock.on_lost(lambda: emit("lost", command.id))
    lock.on_jeopardy(lambda: emit("jeopardy", command.id))


def end_term(command: Acquire, lock: Any) -> None:
    is_held = lock.held
    emit("released", command.id, "ok" if is_held else "lost")
    if not is_held:
        raise lockd.LockLost("the term is over")


def emit_failure(command: Acquire, error: Exception) -> None:
    if command.form == "future" and isinstance(error, TypeError):
        emit("released", command.id, "refused")
        return
    reason = next((reason for kind, reason in _REASONS if isinstance(error, kind)), "error")
    emit("failed", command.id, reason, repr(error))
