#!/usr/bin/python3 -B
"""Counts the jobs that keep their locks through a failure, in lockd and etcd. Run it as root, with unshare --net.

Each job is a process with one lock and mutual TLS. It survives if it still runs a TTL and 3 s after the failure, and the
cluster still lists its first token or key. The servers have real-time priority, because real ones do not share their
processors with the jobs. If the machine is hardly idle before the failure, the crowd is too large for it.
"""
import abc
import argparse
import base64
import contextlib
import http.client
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from slowness import require_own_network

ROOT = Path(__file__).resolve().parents[3]
HOSTS = ("10.0.0.1", "10.0.0.2", "10.0.0.3")  # as in the example for HAProxy
BALANCER = "10.0.0.9"
JOBS_GROUP = 4242  # lets the firewall tell the jobs from the balancer
TTL, OUTAGE, RESTART_GAP, SETTLING = 10, 3, 10, 30  # seconds; a spare through a balancer can take several dials
FAILURES = ("kill", "freeze", "rolling-restart", "stop-all", "drop-packets")
Process = subprocess.Popen[bytes]


def wait_for(read: Callable[[], Any], what: str) -> Any:
    end = time.monotonic() + 60
    while not (result := read()):
        if time.monotonic() > end:
            raise TimeoutError(f"no {what} after a minute")
        time.sleep(0.1)
    return result


def page(host: str, path: str) -> str:
    """Returns an empty string unless the node replies with status 200."""
    with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(host, 7422, timeout=5)) as connection:
        connection.request("GET", path)
        if (response := connection.getresponse()).status == 200:
            return response.read().decode()
    return ""


@contextlib.contextmanager
def firewall(hook: str, rule: str) -> Iterator[None]:
    subprocess.run(["nft", f"table ip {hook}s {{ chain c {{ type filter hook {hook} priority 0; {rule}; }}; }}"], check=True)
    try:
        yield
    finally:
        subprocess.run(["nft", f"delete table ip {hook}s"], check=True)


class Service(abc.ABC):
    def __init__(self, programs: Path, stack: contextlib.ExitStack, ttl: int = TTL) -> None:
        self.programs, self.stack, self.ttl = programs, stack, ttl
        self.nodes: dict[str, Process] = {}

    @abc.abstractmethod
    def node(self, host: str) -> list[str]: ...

    @abc.abstractmethod
    def tool(self) -> list[str]: ...

    @abc.abstractmethod
    def job(self, name: str) -> list[str]:
        """Returns a command that prints its token or key, and exits when it has lost the lock."""

    @abc.abstractmethod
    def held(self) -> set[str]: ...

    @abc.abstractmethod
    def leads(self, host: str) -> bool: ...

    def spawn(self, command: list[str], **options: Any) -> Process:
        process = self.stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, **options))
        self.stack.callback(process.kill)
        return process

    def start(self, *hosts: str) -> None:
        for host in hosts:
            self.nodes[host] = self.spawn(["chrt", "--rr", "1", *self.node(host)])
        wait_for(lambda: all(page(host, "/health") for host in HOSTS), "healthy cluster")

    def ask(self, *words: str) -> Any:
        return json.loads(wait_for(lambda: subprocess.run([*self.tool(), *words], capture_output=True, check=False).stdout, "reply"))


class Lockd(Service):
    job_endpoints = ",".join(HOSTS)

    def node(self, host: str) -> list[str]:
        peers = ",".join(f"{each[-1]}={each}:7421" for each in HOSTS)
        return [f"{self.programs}/lockd", f"--node-id={host[-1]}", f"--data-dir={host}", f"--peers={peers}",
                f"--client-listen={host}:7420", f"--peer-listen={host}:7421", f"--http-listen={host}:7422",
                "--authority=authority.crt", "--certificate=node.crt", "--key=node.key", "--client-certificates=required"]

    def tool(self, endpoints: str = ",".join(HOSTS)) -> list[str]:
        return [f"{self.programs}/lockctl", f"--endpoints={endpoints}", "--authority=authority.crt", "--certificate=admin.crt",
                "--key=admin.key"]

    def job(self, name: str) -> list[str]:
        times = [] if self.ttl == TTL else [f"--ttl={self.ttl}s", f"--grace={self.ttl}s"]
        return [*self.tool(self.job_endpoints), "lock", name, *times, "--", "sh", "-c", "echo $LOCKD_TOKEN; exec cat"]

    def held(self) -> set[str]:
        return {str(lock["token"]) for lock in self.ask("list", "--json")}

    def leads(self, host: str) -> bool:
        return str(json.loads(page(host, "/health") or "{}").get("leader_id")) == host[-1]


class BalancedLockd(Lockd):
    """The jobs can reach only HAProxy."""

    job_endpoints = BALANCER

    def __init__(self, programs: Path, stack: contextlib.ExitStack, ttl: int = TTL) -> None:
        super().__init__(programs, stack, ttl)
        example = (ROOT / "tools/package/examples/haproxy-tcp.cfg").read_text()
        example = example.replace("maxconn 16000", "maxconn 8000")  # A container may allow only 20,000 open files.
        Path("haproxy.cfg").write_text(example.replace("0.0.0.0", BALANCER))
        self.spawn(["chrt", "--rr", "1", "haproxy", "-db", "-f", "haproxy.cfg"])
        stack.enter_context(firewall("output", f"meta skgid {JOBS_GROUP} tcp dport 7420 ip daddr != {BALANCER} drop"))


class Etcd(Service):
    def node(self, host: str) -> list[str]:
        client, peer = f"https://{host}:7420", f"https://{host}:7421"
        tls = [f"--{side}{flag}" for side in ("", "peer-")
               for flag in ("cert-file=node.crt", "key-file=node.key", "trusted-ca-file=authority.crt", "client-cert-auth")]
        return [str(ROOT / "build/etcd/usr/bin/etcd"), f"--name={host}", f"--data-dir={host}", f"--listen-client-urls={client}",
                f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
                "--initial-cluster=" + ",".join(f"{each}=https://{each}:7421" for each in HOSTS),
                f"--listen-metrics-urls=http://{host}:7422", *tls]

    def tool(self) -> list[str]:
        return [str(ROOT / "build/etcd/usr/bin/etcdctl"), "--endpoints=" + ",".join(f"https://{host}:7420" for host in HOSTS),
                "--cacert=authority.crt", "--cert=admin.crt", "--key=admin.key"]

    def job(self, name: str) -> list[str]:
        return [*self.tool(), "lock", f"--ttl={self.ttl}", name]  # With a command, etcdctl would not notice a loss.

    def held(self) -> set[str]:
        return {base64.b64decode(pair["key"]).decode() for pair in self.ask("get", "--prefix", "job", "-w", "json").get("kvs", [])}

    def leads(self, host: str) -> bool:
        return re.search(r"(?m)^etcd_server_is_leader 1$", page(host, "/metrics")) is not None


SERVICES: dict[str, type[Service]] = {"lockd": Lockd, "haproxy": BalancedLockd, "etcd": Etcd}


def cause(failure: str, service: Service) -> None:
    leader = wait_for(lambda: next(filter(service.leads, HOSTS), None), "leader")
    if failure in ("kill", "freeze"):
        service.nodes[leader].send_signal(signal.SIGKILL if failure == "kill" else signal.SIGSTOP)
    elif failure == "rolling-restart":
        for host in sorted(HOSTS, key=lambda host: host == leader):
            service.nodes[host].terminate()
            service.nodes[host].wait()
            service.start(host)
            time.sleep(0 if host == leader else RESTART_GAP)
    elif failure == "stop-all":
        for number, pause in (signal.SIGSTOP, OUTAGE), (signal.SIGCONT, 0):
            for node in service.nodes.values():
                node.send_signal(number)
            time.sleep(pause)
    else:
        with firewall("input", "meta l4proto tcp drop"):
            time.sleep(OUTAGE)


def idle_share(seconds: float) -> float:
    def read() -> list[int]:
        return [int(ticks) for ticks in Path("/proc/stat").read_text().split()[1:9]]

    before = read()
    time.sleep(seconds)
    spent = [after - start for after, start in zip(read(), before, strict=True)]
    return (spent[3] + spent[4]) / sum(spent)


def measure(service: Service, failure: str, count: int) -> str:
    def start_job(number: int) -> tuple[str, Process]:
        job = service.spawn(service.job(f"job{number}"), stdout=subprocess.PIPE, group=JOBS_GROUP)
        assert job.stdout
        return job.stdout.readline().decode().strip(), job

    def survivors() -> int:
        return sum(jobs[key].poll() is None for key in service.held() & jobs.keys())

    service.start(*HOSTS)
    with ThreadPoolExecutor(4) as starters:
        jobs = dict(starters.map(start_job, range(count)))
    time.sleep(SETTLING)
    idle, before = idle_share(1), survivors()
    cause(failure, service)
    time.sleep(service.ttl + 3)
    return f"{survivors()} of {before} survive; the machine was {idle:.0%} idle"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("bin", type=lambda path: Path(path).resolve(), help="the folder of the programs")
    parser.add_argument("--service", action="append", choices=SERVICES, help="default: all")
    parser.add_argument("--failure", action="append", choices=FAILURES, help="default: all")
    parser.add_argument("--jobs", type=int, default=800, help="default: 800")
    parser.add_argument("--ttl", type=int, default=TTL, help=f"in seconds; it also sets lockd's grace period (default: {TTL})")
    arguments = parser.parse_args()
    require_own_network()
    os.environ["OPENSSL_CONF"] = os.devnull  # The machine's own settings can prefer a slower key exchange.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    for host in (*HOSTS, BALANCER):
        subprocess.run(["ip", "address", "add", f"{host}/32", "dev", "lo"], check=True)
    for name in arguments.service or SERVICES:
        for failure in arguments.failure or FAILURES:
            with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder), contextlib.ExitStack() as stack:
                subprocess.run([arguments.bin / "lockd", "certificates", ".", "--hosts", ",".join((*HOSTS, BALANCER)),
                                "--clients", "admin"], check=True, stdout=subprocess.DEVNULL)
                service = SERVICES[name](arguments.bin, stack, arguments.ttl)
                print(f"{name}, {failure}: {measure(service, failure, arguments.jobs)}", flush=True)


if __name__ == "__main__":
    main()
