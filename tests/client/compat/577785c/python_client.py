"""A program that uses what release 577785c added to the Python client."""
import asyncio
import os
import threading
import unittest
from datetime import timedelta

import lockd

check = unittest.TestCase()
keys = []


def job(lock, period):
    assert lock.held
    keys.append(period)


with lockd.Client(ttl=60, timeout=30, grace=30, connect_timeout=30) as client:
    lock = client.lock("a")
    lock.on_jeopardy(lambda: None)
    assert not lock.in_jeopardy
    threading.Thread(target=lock.hand_on().release).start()
    with client.lock("a"):
        assert not lock.held

    january = {"period": "2030-01", "keep": 3600, "wait": 30, "value": "here", "lock_delay": 0.001, "max_hold": 600}
    check.assertRaises(ZeroDivisionError, client.once, "pay", lambda *_: 1 / 0, **january)
    assert client.once("pay", job, **january) is True and client.once("pay", job, **january) is False
    check.assertRaises(lockd.TimedOut, client.lock, "pay/done/2030-01", wait=0)
    assert client.once("daily", job, every=timedelta(days=1))
    assert keys[0] == "2030-01" and keys[1].endswith("T00:00:00Z")
    assert issubclass(lockd.TooLate, lockd.LockdError)

    if (child := os.fork()) == 0:
        with client.lock("of the child", wait=30) as lock:
            is_held = lock.held
        os._exit(not is_held)
    assert os.waitpid(child, 0)[1] == 0

with lockd.Client(os.environ["SILENT"], connect_timeout=0.2) as client:
    check.assertRaises(lockd.Unavailable, client.lock, "a")


async def main():
    async def async_job(lock, period):
        job(lock, period)

    async with lockd.AsyncClient(ttl=60, timeout=30) as client:
        assert not await client.once("pay", async_job, **january)
        assert await client.once("pay", async_job, period="2030-02", keep=3600) and keys[-1] == "2030-02"
        lock = await client.lock("a")
        lock.on_jeopardy(lambda: None)
        await asyncio.create_task(lock.hand_on().release())
        assert not lock.held


asyncio.run(main())
