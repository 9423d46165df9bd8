"""Addresses of nodes: `node-a:7420,node-b,[::1]:7430`."""
import ipaddress
import logging
import os
import re
from collections.abc import Iterable
from typing import NamedTuple

DEFAULT_PORT = 7420
_ADDRESS = re.compile(r"(?:\[(?P<bracketed>[\w.:%-]+)\]|(?P<host>[\w.-]+))(?::(?P<port>[0-9]{1,5}))?")
_PORT = re.compile(r"[1-9][0-9]{0,4}")


class Endpoint(NamedTuple):
    host: str
    port: int

    def is_ip_address(self) -> bool:
        return ":" in self.host or self.host.replace(".", "").isdigit()

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_endpoints(given: str | Iterable[str] | None) -> list[Endpoint]:
    """Parses a list of addresses. None means LOCKD_ENDPOINTS or, if that is not set, the node on this machine."""
    if given is None:
        given = _entries(os.environ.get("LOCKD_ENDPOINTS", "")) or ["127.0.0.1"]
    texts = [given] if isinstance(given, str) else list(given) if isinstance(given, Iterable) else None
    if "@" in repr(texts or given):  # This comes first, because the other messages quote their input.
        raise ValueError("an endpoint cannot contain a user name or password; use a token file or a certificate")
    if texts is None or not all(isinstance(text, str) for text in texts):
        raise TypeError(f"endpoints must be a string such as 'node-a:7420,node-b:7420' or a list of strings, not {given!r}")
    entries = _entries(",".join(texts))
    for port in list(filter(_PORT.fullmatch, entries)):
        logging.getLogger("lockd").warning("skipping the endpoint %s, which is a port without a host; write HOST:%s", port, port)
        entries.remove(port)
    if not entries:
        raise ValueError("endpoints must not be empty: give the address of at least one node")
    return [_parse(entry) for entry in entries]


def _entries(text: str) -> list[str]:
    return [entry.strip() for entry in text.split(",") if entry.strip()]


def _parse(text: str) -> Endpoint:
    match = _ADDRESS.fullmatch(text)
    port = int(match["port"] or DEFAULT_PORT) if match else 0
    try:
        if not match or not 0 < port < 65536:
            raise ValueError
        host = match["bracketed"] or match["host"]
        if ":" in host:
            ipaddress.IPv6Address(host)
        else:
            host.encode("idna")  # The look-up also does this. It rejects empty and overlong labels.
    except ValueError:
        raise ValueError(f"{text!r} is not the address of a node, such as node-a:7420 or [::1]:7420") from None
    return Endpoint(host, port)
