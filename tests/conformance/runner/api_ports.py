"""Gives each node and proxy a second port for the HTTP API.

Scenarios use only the addresses of the binary protocol. The runner translates them for adapters that speak HTTP.
"""
import unittest

import nodes

_addresses: dict[str, str] = {}
_is_enabled = False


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
    return _addresses[address]
