"""Addresses of nodes: `node-a:7420,node-b,[::1]:7430`."""
import ipaddress
import os
import re
from collections.abc import Iterable
from typing import NamedTuple

DEFAULT_PORT = 7420
_ADDRESS = re.compile(r"(?:\[(?P<ipv6>[^\[\]]+)\]|(?P<host>[\w.-]+))(?::(?P<port>[0-9]{1,5}))?")


class Endpoint(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_endpoints(given: str | Iterable[str] | None) -> list[Endpoint]:
    """Parses a list of addresses. None means LOCKD_ENDPOINTS or, if that is not set, the node on this machine."""
    if given is None:
        given = os.environ.get("LOCKD_ENDPOINTS") or f"127.0.0.1:{DEFAULT_PORT}"
    texts = given.split(",") if isinstance(given, str) else list(given) if isinstance(given, Iterable) else None
    if texts is None or not all(isinstance(text, str) for text in texts):
        raise TypeError(f"endpoints must be a string such as 'node-a:7420,node-b:7420' or a list of strings, not {given!r}")
    if not texts:
        raise ValueError("endpoints must not be empty: give the address of at least one node")
    return [_parse(text.strip()) for text in texts]


def _parse(text: str) -> Endpoint:
    match = _ADDRESS.fullmatch(text)
    port = int(match["port"] or DEFAULT_PORT) if match else 0
    try:
        if not match or not 0 < port < 65536:
            raise ValueError
        if match["ipv6"]:
            ipaddress.IPv6Address(match["ipv6"])
        else:
            match["host"].encode("idna")  # The look-up also does this. It rejects empty and overlong labels.
    except ValueError:
        raise ValueError(f"{text!r} is not the address of a node, such as node-a:7420 or [::1]:7420") from None
    return Endpoint(match["ipv6"] or match["host"], port)
