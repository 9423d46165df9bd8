"""Runs the pods of the Kubernetes manifest, as docs/operations/deployment.md describes them.

Each pod has its own network namespace, a new address at each start, a hosts file, a read-only root and a volume.
The arguments are the image directory and the manifest. Run this as root, with the image's environment, a private
/run and a private network namespace.
"""
import json
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import]

IMAGE, MANIFEST = sys.argv[1:]
VOLUMES = Path("/run/volumes")
HOSTS, NODES = VOLUMES / "hosts", VOLUMES / "lockd-nodes"
TIMEOUT = 120.0
# The image with a volume, the hosts file and the config map lockd-nodes.
CONTAINER = """
mount --bind "$1" "$0/var/lib/lockd"
mount --bind "$2" "$0/etc/hosts"
mount --bind "$3" "$0/etc/lockd/nodes"
user=$4 image=$0
shift 4
exec chroot --userspec="$user" --groups= "$image" "$@"
"""


def run(*words: str) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def eventually(what: str, is_so: Callable[[], bool]) -> None:
    end = time.monotonic() + TIMEOUT
    while not is_so():
        if time.monotonic() > end:
            sys.exit(f"not after {TIMEOUT} s: {what}")
        time.sleep(0.2)


class Pod:
    addresses = 0  # given so far
    names: dict[str, str] = {}  # by name: the address, as the headless service tells it

    def __init__(self, name: str, service: str, spec: Any) -> None:
        self.name, self.service = name, service
        self.container = spec["containers"][0]
        self.user = f"{spec['securityContext']['runAsUser']}:{spec['securityContext']['runAsGroup']}"
        self.volume = VOLUMES / name
        self.process: subprocess.Popen[bytes] | None = None
        self.new_volume()
        run("ip", "netns", "add", name)
        run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
        run("ip", "link", "set", name, "master", "machines", "up")
        run("ip", "-n", name, "link", "set", "lo", "up")
        run("ip", "-n", name, "link", "set", "eth0", "up")

    def new_volume(self) -> None:
        """Empty, and open to the group of the pod (fsGroup)."""
        run("rm", "-rf", str(self.volume))
        run("install", "-d", "-o", "0", "-g", self.user.split(":")[1], "-m", "2775", str(self.volume))

    def words(self, command: list[str]) -> list[str]:
        variables = {"POD_NAME": self.name}
        for each in self.container["env"]:
            if "value" in each:
                variables[each["name"]] = each["value"].replace("$(POD_NAME)", self.name)
        settings = [f"{name}={value}" for name, value in variables.items()]
        return ["ip", "netns", "exec", self.name, "sh", "-euc", CONTAINER, IMAGE, str(self.volume), str(HOSTS),
                str(NODES), self.user, "env", *settings, *command]

    def start(self) -> None:
        Pod.addresses += 1
        address = f"10.77.0.{Pod.addresses}"
        run("ip", "-n", self.name, "address", "flush", "dev", "eth0")
        run("ip", "-n", self.name, "address", "add", f"{address}/24", "dev", "eth0")
        Pod.names[f"{self.name}.{self.service}"] = address
        HOSTS.write_text("127.0.0.1 localhost\n" + "".join(f"{each} {name}\n" for name, each in Pod.names.items()))
        self.process = subprocess.Popen(self.words(self.container["command"]))

    def passes(self, probe: str) -> bool:
        command = self.container[probe]["exec"]["command"]
        return subprocess.run(self.words(command), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                              check=False).returncode == 0

    def await_probe(self, probe: str) -> None:
        eventually(f"{self.name} passes its {probe}", lambda: self.passes(probe))

    def end(self) -> int:
        assert self.process
        self.process.terminate()
        return self.process.wait(TIMEOUT)


def lockctl(pod: Pod, *words: str) -> Any:
    """`kubectl exec`."""
    return json.loads(run(*pod.words(["lockctl", *words, "--json"])))


def add(pod: Pod, member: Pod) -> None:
    """As a new member, with the number that it gets."""
    number = lockctl(member, "member", "add", f"{pod.name}.{pod.service}:7421")["node_id"]
    (NODES / pod.name).write_text(f"LOCKD_NODE_ID={number} LOCKD_PEERS= LOCKD_JOIN={member.name}.{pod.service}:7421")
    pod.start()
    pod.await_probe("readinessProbe")
    eventually(f"node {number} votes", lambda: any(
        each["node_id"] == number and each["role"] == "voter" for each in lockctl(member, "member", "list")))


def main() -> None:
    VOLUMES.mkdir(exist_ok=True)
    NODES.mkdir(exist_ok=True)
    HOSTS.touch()
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "machines", "type", "bridge")
    run("ip", "link", "set", "machines", "up")
    objects = {each["kind"]: each for each in yaml.safe_load_all(Path(MANIFEST).read_text())}
    nodes, service = objects["StatefulSet"], objects["Service"]["metadata"]["name"]
    pods = [Pod(f"{nodes['metadata']['name']}-{i}", service, nodes["spec"]["template"]["spec"])
            for i in range(nodes["spec"]["replicas"])]

    assert run(*pods[0].words(["lockd", "--version"])).split()[-1] == pods[0].container["image"].removeprefix("lockd:")

    # The first start. A node that waits for the others is alive, and not ready.
    pods[0].start()
    pods[0].await_probe("livenessProbe")
    assert not pods[0].passes("readinessProbe")
    for pod in pods[1:]:
        pod.start()
    for pod in pods:
        pod.await_probe("readinessProbe")

    # `kubectl rollout restart`, from the last one to the first. A client keeps its lock.
    endpoints = ",".join(f"{pod.name}.{service}:7420" for pod in pods)
    client = Pod("client", service, nodes["spec"]["template"]["spec"])
    client.container = {"env": [{"name": "LOCKD_ENDPOINTS", "value": endpoints}],
                        "command": ["lockctl", "lock", "job", "--", "sleep", "infinity"]}
    client.start()
    eventually("the lock is held", lambda: lockctl(pods[0], "get", "job")["status"] == "held")
    for pod in reversed(pods):
        assert pod.end() == 0
        pod.start()
        pod.await_probe("readinessProbe")
    assert client.process and client.process.poll() is None, "the lock was lost"
    client.end()

    # A volume is lost. The node comes back under another number.
    lost = pods[-1]
    lost.end()
    lost.new_volume()
    lost.start()
    assert lost.process and lost.process.wait(TIMEOUT) == 17
    lockctl(pods[0], "member", "remove", "3")
    add(lost, pods[0])

    # `kubectl scale`
    pods.append(Pod(f"{nodes['metadata']['name']}-3", service, nodes["spec"]["template"]["spec"]))
    add(pods[-1], pods[0])
    for pod in pods:
        assert pod.end() == 0


main()
