"""A replica in Python, for the front end `blocking` or `asyncio`. replicas.py describes its input and output."""
import asyncio
import sys

import lockd

WORDS = {ChildProcessError: "failed", SystemExit: "failed", lockd.LockLost: "unmarked", lockd.TimedOut: "busy",
         lockd.TooLate: "late", lockd.Unavailable: "unavailable", ValueError: "refused"}


def job(lock, period):
    print("start", period, lock.token, flush=True)
    if (reply := input()) != "ok":
        raise SystemExit if reply == "abort" and not is_async else ChildProcessError


async def async_job(lock, period):
    job(lock, period)


is_async = sys.argv[1] == "asyncio"
client = (lockd.AsyncClient if is_async else lockd.Client)(ttl=int(sys.argv[2]) / 1000)
for key, *times in map(str.split, sys.stdin):
    every, keep, wait = (int(each) / 1000 for each in times)
    options = {"keep": keep or None, "wait": wait} | ({"every": every} if every else {"period": key})
    try:
        ran = asyncio.run(client.once("job", async_job, **options)) if is_async else client.once("job", job, **options)
        print("ran" if ran else "done", flush=True)
    except tuple(WORDS) as error:
        print(WORDS[type(error)], error if isinstance(error, lockd.TooLate) else "", flush=True)
