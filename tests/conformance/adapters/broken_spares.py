#!/usr/bin/python3
"""usage: broken_spares.py FAULT

The adapter for the blocking Python client, with one deliberate fault in its spare connections. broken_spares_test.py shows
that the suite catches each of them.
"""
import atexit
import logging
import socket
import sys
import time
from collections.abc import Callable
from typing import Any
from unittest import mock

import lockd
from lockd import transport
from lockd.core import timers
from lockd.core.address_book import AddressBook
from lockd.core.connection_choice import ConnectionChoice
from lockd.core.connection_pool import ConnectionPool
from lockd.core.link import Link, State
from lockd.core.machine import Machine
from lockd.core.operations import NEVER
from lockd.core.search_plan import SearchPlan
from lockd.core.spare_plan import SparePlan
from lockd.spare_budget import SpareBudget
from lockd.spares import Spares
from python_blocking import serve


def replace(owner: object, name: str, value: object) -> Any:
    """Returns a patch. Starting it fails if the client has no such name any more."""
    return mock.patch.object(owner, name, value)


def wrap(owner: object, name: str, wrapper: Callable[..., Any]) -> Any:
    """Returns a patch that calls `wrapper` with the real function and its arguments."""
    real = getattr(owner, name)
    return replace(owner, name, lambda *arguments: wrapper(real, *arguments))


def ignore(*arguments: object) -> None:
    pass


def spares_of(pool: ConnectionPool) -> list[Link]:
    return [link for link in pool.links.values() if link.state is State.SPARE]


def close(pool: ConnectionPool, spare: Link) -> None:
    pool._close(spare)
    pool.due_at = -NEVER


def read_files(real: Callable[..., float], spares: Spares, has_holds: bool, now: float) -> float:
    spares._identity.has_changed()
    return real(spares, has_holds, now)


def close_spares(real: Callable[..., None], spares: Spares, now: float) -> None:
    real(spares, now)
    for link in spares_of(spares._machine.pool):
        close(spares._machine.pool, link)


def replace_all(real: Callable[..., None], spares: Spares, now: float) -> None:
    for _ in spares_of(spares._machine.pool):
        real(spares, now)


def warn(real: Callable[..., None], *arguments: Any) -> None:
    logging.getLogger("lockd").warning("a spare has failed")
    real(*arguments)


def close_probes(real: Callable[..., None], pool: ConnectionPool, used: Link, now: float) -> None:
    real(pool, used, now)
    for link in list(pool.links.values()):
        pool._close(link)


def close_when_silent(real: Callable[..., float], machine: Machine, now: float) -> float:
    link, wake_at = machine._link, real(machine, now)
    if link and link is machine._link and link.check_liveness(1, now) <= now:
        machine.pool.stop()
        machine._drop_link(link, "no response", now)
    return wake_at


def delay_exit(real: Callable[..., None], pool: ConnectionPool, *arguments: Any) -> None:
    atexit.unregister(time.sleep)
    atexit.register(time.sleep, 1.5)
    real(pool, *arguments)


def connect_twice(real: Callable[..., None], pool: ConnectionPool, used: Link, now: float) -> None:
    real(pool, used, now)
    socket.create_connection(used.endpoint).close()


FAULTS = {
    "KeepsRemovedMember": wrap(AddressBook, "set_members", lambda real, book, *rest: book.members or real(book, *rest)),
    "RetriesRefusedSpare": replace(timers, "REFUSED_SPARE_PAUSE", 2.0),
    "NeverBacksOff": replace(timers, "SPARE_PAUSE_MAX", 1.0),
    "GivesUpLostSpare": wrap(SparePlan, "on_failure", lambda real, plan, link, is_refused, now: real(plan, link, True, now)),
    "WarnsAboutSpares": wrap(SparePlan, "on_failure", warn),
    "KeepsOldCertificate": replace(ConnectionPool, "replace", ignore),
    "KeepsOldFiles": replace(Spares, "_on_files_read", ignore),
    "ReadsFilesBetweenRenewals": wrap(Spares, "review", read_files),
    "RemembersRefusals": replace(ConnectionPool, "on_new_credentials", ignore),
    "ReplacesAllAtOnce": wrap(Spares, "_on_files_read", replace_all),
    "ClosesBeforeReplacing": replace(ConnectionPool, "replace", close),
    "ClosesSparesAtEachCheck": wrap(Spares, "_on_files_read", close_spares),
    "HasNoTcpKeepAlive": replace(transport, "_probe_while_idle", ignore),
    "ReliesOnSpares": wrap(SearchPlan, "is_wanted", lambda real, plan, *arguments: not plan._book.members and real(plan, *arguments)),
    "IgnoresMajority": replace(SearchPlan, "_has_majority", ignore),
    "TakesNoRelay": replace(ConnectionChoice, "relay_at", lambda *arguments: NEVER),
    "ClosesSilentConnection": wrap(Machine, "_maintain_link", close_when_silent),
    "IgnoresDescriptors": replace(SpareBudget, "on_descriptor", ignore),
    "KeepsTooManySpares": replace(timers, "SPARES_MAX", 66),
    "ServesHoldersLast": wrap(SpareBudget, "ask", lambda real, budget, wanted, is_holder, now: real(budget, wanted, False, now)),
    "KeepsItsShare": wrap(SpareBudget, "ask", lambda real, budget, wanted, *rest: real(budget, wanted, *rest) if wanted else 0),
    "ClosesProbes": wrap(ConnectionPool, "settle", close_probes),
    "DelaysExit": wrap(ConnectionPool, "settle", delay_exit),
    "StaysOpen": replace(lockd.Client, "close", ignore),
    "ConnectsTwice": wrap(ConnectionPool, "settle", connect_twice),
}

if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in FAULTS:
        sys.exit(f"usage: broken_spares.py FAULT, where FAULT is one of {', '.join(FAULTS)}")
    FAULTS[sys.argv[1]].start()
    serve(lockd.Client)
