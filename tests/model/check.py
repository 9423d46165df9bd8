#!/usr/bin/env python3
"""usage: tests/model/check.py [--trace FAULT]

Checks lease.pml with Spin: the promises hold, each broken rule violates them, and the model reaches the situations that
matter. With --trace, prints the steps by which one broken rule violates a promise.
"""
import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

MODEL = Path(__file__).resolve().with_name("lease.pml")


@dataclass(frozen=True)
class Case:
    parameters: str  # of lease.pml
    true_claims: str = ""
    false_claims: str = ""


def broken(fault: str, parameters: str = "CONNECTIONS=2") -> Case:
    return Case(f"{parameters} FAULT={fault}", false_claims="never_early holder_knows_first")


GIVING_BACK = "CONNECTIONS=2 GIVES_BACK=true"
CASES = [
    Case("CONNECTIONS=3", "promises"),
    Case("CONNECTIONS=2 TERMS=3 TTL=4", "promises",
         "never_ends never_held_after_silence never_held_after_failover no_grace_after_failover "
         "no_late_attach_beside_deposed_leader"),
    Case("CONNECTIONS=2 TTL=2 GRACE=3", "promises"),
    Case("CONNECTIONS=3 GRACE=0", "promises", "never_ends never_held_after_failover"),
    # A grace at every close fails, but only if an attach is late and a leader is deposed.
    broken("EVERY_CLOSE_STARTS_GRACE"),
    Case("CONNECTIONS=2 FAULT=EVERY_CLOSE_STARTS_GRACE LATE_ATTACHES=false", "promises"),
    Case("CONNECTIONS=2 FAULT=EVERY_CLOSE_STARTS_GRACE TERMS=1", "promises"),
    broken("PING_WITHOUT_EPOCH_COUNTS"),
    broken("DEPOSED_LEADER_RENEWS"),
    broken("DISCONNECT_IGNORES_EPOCH"),
    broken("KEEP_ALIVE_ANSWERED_AFTER_CLOSE"),
    broken("ATTACH_LEAVES_GRACE_RUNNING"),
    broken("CLIENT_COUNTS_FROM_REPLY"),
    broken("CLIENT_COUNTS_PING_AS_RENEWAL"),
    broken("CLIENT_USES_OLD_CONNECTIONS"),
    broken("CLIENT_RETURNS_TO_OLD_CONNECTION"),
    Case("CONNECTIONS=2 FAULT=CLIENT_WAITS_FOR_TIMER", "never_early", "holder_knows_first"),
    Case(GIVING_BACK, "promises", "never_given_back"),
    broken("GIVE_BACK_BEFORE_DEADLINE", GIVING_BACK),
    broken("GIVE_BACK_WHILE_PAUSED", GIVING_BACK),
    broken("GIVE_BACK_AFTER_TICKET", GIVING_BACK),
    Case(f"{GIVING_BACK} FAULT=GIVE_BACK_UNDER_GUARD", false_claims="guard_ends_first"),
]


def run(folder: Path, *command: str) -> str:
    result = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"{' '.join(command)} failed:\n{result.stdout}")
    return result.stdout


def defines(case: Case) -> list[str]:
    return [f"-D{parameter}" for parameter in case.parameters.split()]


def build_verifier(folder: Path, case: Case, *flags: str) -> None:
    """Compiles a verifier that stores every state whole, so that it skips none."""
    shutil.copy(MODEL, folder)  # Spin writes its files beside the model.
    run(folder, "spin", *defines(case), "-a", MODEL.name)
    run(folder, "gcc", "-w", "-DSAFETY", "-DNOREDUCE", "-DMEMLIM=1024", *flags, "-o", "pan", "pan.c")


def verify(folder: Path, claim: str) -> tuple[bool, int]:
    """Returns whether the claim is true, and the number of states searched. Exits if the search proves neither."""
    output = run(folder, "./pan", "-n", "-w22", "-N", claim)
    counts = re.search(r"errors: (\d+)\s+(\S+) states, stored", output)
    if counts and re.search(rf"never claim\s+\+ \({claim}\)", output):
        if counts[1] == "0" and not re.search("Search not completed|search depth too small|MEMLIM|out of memory", output):
            return True, int(float(counts[2]))
        if "assertion violated" in output and "invalid array index" not in output:
            return False, int(float(counts[2]))
    sys.exit(f"the search for {claim} is incomplete:\n{output}")


def check(folder: Path, case: Case) -> bool:
    build_verifier(folder, case, "-O1" if case is CASES[0] else "-O0")  # Only the first search is worth optimising.
    has_passed = True
    for claim in case.true_claims.split() + case.false_claims.split():
        is_true, states = verify(folder, claim)
        is_expected = is_true == (claim in case.true_claims.split())
        print(f"{'ok    ' if is_expected else 'FAILED'} {case.parameters}: {claim} is {str(is_true).lower()} ({states:,} states)",
              flush=True)
        if not is_expected and not is_true:
            print(counterexample(folder, case))
        has_passed &= is_expected
    return has_passed


def counterexample(folder: Path, case: Case) -> str:
    """Returns the steps that the last search has recorded."""
    output = run(folder, "spin", *defines(case), "-t", "-T", MODEL.name)
    return "\n".join(re.findall(r"(?m)^(?:connection \d|term \d|a tick|the ).*", output))


def main() -> int:
    faults = {case.parameters.partition("FAULT=")[2]: case for case in CASES if "FAULT=" in case.parameters and case.false_claims}
    parser = argparse.ArgumentParser(usage=__doc__.removeprefix("usage: "))
    parser.add_argument("--trace", metavar="FAULT", choices=faults, help=", ".join(faults))
    fault = parser.parse_args().trace
    if not shutil.which("spin"):
        sys.exit("spin is missing; install it with `tools/install_packages ci`")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        if fault:
            build_verifier(folder, faults[fault], "-DBFS")  # finds a shortest counterexample
            verify(folder, faults[fault].false_claims.split()[-1])
            print(counterexample(folder, faults[fault]))
            return 0
        results = [check(folder, case) for case in CASES]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
