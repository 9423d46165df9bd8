"""Runs six asyncio jobs. At most two run at a time, counted over all processes that use the same semaphore.

    LOCKD_ENDPOINTS=127.0.0.1:7420 python3 async_workers.py
"""
import asyncio

import lockd

client = lockd.AsyncClient()


@client.locked("examples/workers", permits=1, of=2, wait=30)
async def job(number: int) -> None:
    print(f"job {number}, fencing token {lockd.current_lock().token}")
    await asyncio.sleep(0.05)


async def main() -> None:
    async with client:
        await asyncio.gather(*(job(number) for number in range(6)))


asyncio.run(main())
