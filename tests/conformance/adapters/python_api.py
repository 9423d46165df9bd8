"""Translates between the line protocol and the Python client, for its blocking and its asyncio adapter."""
import logging
from typing import Any

import lockd
from line_protocol import Acquire, Open, emit

_REASONS = ((lockd.TimedOut, "timeout"), (lockd.Denied, "denied"), (lockd.Unavailable, "unavailable"))

logging.getLogger("lockd").setLevel(logging.ERROR)  # The scenarios cause outages, and the warnings would hide failures.


def client_arguments(command: Open) -> dict[str, Any]:
    tls = lockd.tls_context(command.ca, command.certificate, command.key) if command.ca else None
    return {"endpoints": command.endpoints, "ttl": command.ttl_ms / 1000, "timeout": command.timeout_ms / 1000,
            "owner": command.id, "tls": tls, "token_file": command.token_file}


def lock_arguments(command: Acquire) -> dict[str, Any]:
    arguments: dict[str, Any] = {"name": command.names[0] if len(command.names) == 1 else command.names,
                                 "wait": None if command.wait_ms is None else command.wait_ms / 1000}
    if command.mode == "update":
        return arguments | {"name": dict.fromkeys(command.names, "update")}
    return arguments | {"shared": command.mode == "shared", "permits": command.permits, "of": command.of}


def emit_failure(command: Acquire, error: Exception) -> None:
    reason = next((reason for kind, reason in _REASONS if isinstance(error, kind)), "error")
    emit("failed", command.id, reason, repr(error))
