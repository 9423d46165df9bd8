"""An application with a module-level client, which hosts_test.py runs under Celery, gunicorn and multiprocessing."""
import os
import socket
import time
from collections.abc import Callable

import celery  # type: ignore[import]

import lockd

ENDPOINT = os.environ["HOSTED_APP_ENDPOINT"]
client = lockd.Client(ENDPOINT, ttl=3600, timeout=60)
client.lock("start", shared=True).release()  # The parent has a connection and a session when it forks.

app = celery.Celery(broker="filesystem://", backend=f"file://{os.getcwd()}")
app.conf.broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue", "polling_interval": 0.05}


@client.locked("job", wait=60)
def job(_: object = None) -> int:
    [holder] = client.get("job").holders
    assert (holder.token, holder.owner) == (lockd.current_lock().token, f"{socket.gethostname()}:{os.getpid()}")
    return holder.token


def site(environment: object, start_response: Callable[..., object]) -> list[bytes]:
    start_response("200 OK", [])
    return [b"%d" % job()]


task = app.task(job)


@app.task(soft_time_limit=2)
@client.locked("job")
def exceed_soft_limit() -> None:
    time.sleep(3600)


@app.task(time_limit=3)
def exceed_hard_limit() -> None:
    with lockd.Client(ENDPOINT, ttl=3600, grace=3).lock("job"):
        while True:
            try:
                time.sleep(3600)
            except SystemExit:  # Celery tries SIGTERM before SIGKILL.
                pass
