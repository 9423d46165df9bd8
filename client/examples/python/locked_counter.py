"""Increments a counter in a file under a lock. Start it several times at once: no increment is lost.

    LOCKD_ENDPOINTS=127.0.0.1:7420 python3 locked_counter.py /tmp/counter
"""
import sys
from pathlib import Path

import lockd

counter = Path(sys.argv[1]).resolve()
with lockd.Client() as client, client.lock(counter, wait=30) as lock:
    if lock.previous != "released":
        print(f"the previous hold ended as {lock.previous}; its write may be incomplete", file=sys.stderr)
    count = int(counter.read_text()) + 1 if counter.exists() else 1
    counter.write_text(str(count))
    print(f"count {count}, fencing token {lock.token}")
