"""Executes commands from standard input with the client in client/examples/python.

usage: simple_client.py HOST:PORT,...
Lines: `acquire NAME`, `release NAME TOKEN`, `renew`. Each is answered by a line: `acquired NAME TOKEN` and so on.
"""
import sys

from lockd_client import Session


def main() -> None:
    endpoints = [(host, int(port)) for host, port in (each.split(":") for each in sys.argv[1].split(","))]
    session = Session(endpoints, owner=b"python")
    print("opened", flush=True)
    for line in sys.stdin:
        verb, *words = line.split()
        if verb == "acquire":
            answer = f"acquired {words[0]} {session.acquire(words[0].encode())}"
        elif verb == "release":
            session.release(words[0].encode(), int(words[1]))
            answer = f"released {words[0]}"
        else:
            session.renew()
            answer = f"renewed {session.held()}"
        print(answer, flush=True)


main()
