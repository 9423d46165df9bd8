"""Gives each node and proxy a second port for the HTTP API.

Scenarios use only the addresses of the binary protocol. The runner translates them for adapters that speak HTTP.
"""
import unittest
from collections.abc import Mapping, Sequence

import nodes
from http_proxies import HttpProxy

_addresses: dict[str, str] = {}
_is_enabled = False
http_proxy = ""  # If it is "nginx" or "haproxy", each HTTP client gets such a proxy, and all nodes use TLS.


def enable() -> None:
    """Opens API ports in all clusters and proxies that start from now on."""
    global _is_enabled
    _is_enabled = True


def reserve(scope: unittest.TestCase, address: str) -> str | None:
    """Returns the API address that belongs to this address, or None if no adapter speaks HTTP."""
    if _is_enabled and address not in _addresses:
        _addresses[address] = nodes.free_address(scope)
        scope.addCleanup(_addresses.pop, address)
    return _addresses.get(address)


def address_of(address: str) -> str:
    """The host may be any name of 127.0.0.1, and stays the same."""
    host, port = address.split(":")
    return _addresses[f"127.0.0.1:{port}"].replace("127.0.0.1", host)


def start_http_proxy(scope: unittest.TestCase, endpoints: Sequence[str],
                     identity: Mapping[str, str]) -> tuple[list[str], dict[str, str]]:
    """Returns the endpoints and the identity with which a client uses the new proxy."""
    proxy = HttpProxy(scope, http_proxy, [address_of(endpoint) for endpoint in endpoints], identity)
    _addresses[proxy.address] = proxy.address
    scope.addCleanup(_addresses.pop, proxy.address)
    return [proxy.address], {**identity, "LOCKD_AUTHORITY": proxy.authority}
