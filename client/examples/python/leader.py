"""Takes part in an election, leads for some steps, and resigns. Start it in several terminals.

    LOCKD_ENDPOINTS=127.0.0.1:7420 python3 leader.py NAME STEPS
"""
import sys

import lockd


def lead(lock: lockd.Lock) -> None:
    for step in range(int(sys.argv[2])):
        if lock.wait_until_lost(0.1):
            return  # run() campaigns again.
        print(f"step {step}, fencing token {lock.token}")


with lockd.Client() as client:
    election = client.election("examples/leader")
    if leader := election.leader():
        print(f"waiting behind {leader.value.decode()}")
    election.run(lead, value=sys.argv[1])
