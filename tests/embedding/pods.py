"""Runs the pods of the Kubernetes manifests, as docs/reference/containers.md describes them.

Each pod has its own network namespace, a new address at each start, a hosts file, a read-only root and its volumes.
This script acts as the kubelet, the cluster's DNS and cert-manager. The arguments are the image directory, the
directory of the manifests, and the image's variables as NAME=VALUE. Run this as root, with a private /run and a private
network namespace.
"""
import http.client
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import]

sys.path.append(str(Path(__file__).parents[1] / "support/python"))
import pki

IMAGE, MANIFESTS, *IMAGE_VARIABLES = sys.argv[1:]
NAMESPACE = "locks"
VOLUMES = Path("/run/volumes")
# The hosts files for the nodes' namespace and for another namespace.
SAME_NAMESPACE, OTHER_NAMESPACE = (VOLUMES / f"hosts-{name}" for name in ("same", "other"))
TIMEOUT = 120.0
POLICY = """
[[rule]]
who = ["admin"]
may = ["lock", "watch", "read", "unlock", "members", "snapshot", "policy"]
names = [""]
"""
# Mounts pairs of a source and a path in the image, up to "--", and runs the remaining words.
CONTAINER = """
while [ "$1" != -- ]; do
  mount --no-mtab --bind "$1" "$0$2"
  shift 2
done
shift
exec "$@"
"""


def run(*words: str) -> str:
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout


def eventually(what: str, is_so: Callable[[], bool]) -> None:
    end = time.monotonic() + TIMEOUT
    while not is_so():
        if time.monotonic() > end:
            sys.exit(f"not after {TIMEOUT} s: {what}")
        time.sleep(0.2)


def expand(text: str, variables: dict[str, str]) -> str:
    """Replaces $(NAME) once. The kubelet would leave an unknown name as it is; here it is an error."""
    return re.sub(r"\$\((\w+)\)", lambda reference: variables[reference[1]], text)


class Objects:
    """The objects of some manifests."""

    def __init__(self, *files: str) -> None:
        text = "\n---\n".join((Path(MANIFESTS) / file).read_text() for file in files)
        objects = yaml.safe_load_all(re.sub(r"\bNAMESPACE\b", NAMESPACE, text))
        self._objects = {(each["kind"], each["metadata"]["name"]): each for each in objects}
        self.nodes = self.find("StatefulSet", "lockd")["spec"]
        self.domain = f"{self.nodes['serviceName']}.{NAMESPACE}.svc.cluster.local"
        self._authorities: dict[str, pki.Authority] = {}

    def find(self, kind: str, name: str) -> Any:
        return self._objects.get((kind, name), {})

    def write_config_map(self, name: str) -> None:
        for key, text in self.find("ConfigMap", name)["data"].items():
            (VOLUMES / name).mkdir(exist_ok=True)
            (VOLUMES / "new").write_text(text)
            (VOLUMES / "new").replace(VOLUMES / name / key)

    def issue(self, name: str, **validity: float) -> None:
        """Writes the Secret of a Certificate, as cert-manager's CA issuer does."""
        spec = self.find("Certificate", name)["spec"]
        ca_secret = self.find("Issuer", spec["issuerRef"]["name"])["spec"]["ca"]["secretName"]
        ca_spec = self.find("Certificate", ca_secret)["spec"]
        assert ca_spec["isCA"] and ca_spec["secretName"] == ca_secret
        ca = self._authorities.setdefault(ca_secret, pki.Authority(ca_spec["commonName"]))
        usages = [oid for usage, oid in (("server auth", pki.SERVER), ("client auth", pki.CLIENT)) if usage in spec["usages"]]
        pki.write(VOLUMES / spec["secretName"] / "ca.crt", ca.pem)
        ca.issue(spec["commonName"], hosts=spec.get("dnsNames", ()), uris=spec.get("uris", ()), usages=usages,
                 **validity).save(VOLUMES / spec["secretName"], "tls")


class Pod:
    addresses = 0  # assigned so far
    is_ipv6 = False  # A pod has an address of only one family.
    names: dict[str, str] = {}  # the headless service
    all: list["Pod"] = []

    def __init__(self, name: str, objects: Objects, hosts: Path = SAME_NAMESPACE) -> None:
        self.name, self.objects, self.hosts = name, objects, hosts
        self.host = f"{name}.{objects.domain}"
        self.spec = objects.nodes["template"]["spec"]
        self.container = self.spec["containers"][0]
        self.user = f"{self.spec['securityContext']['runAsUser']}:{self.spec['securityContext']['runAsGroup']}"
        self.volume = VOLUMES / name
        self.process: subprocess.Popen[bytes] | None = None
        self.new_volume()
        if not Path("/run/netns", name).exists():
            run("ip", "netns", "add", name)
            run("ip", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", name)
            run("ip", "link", "set", name, "master", "machines", "up")
            run("ip", "netns", "exec", name, "sh", "-c", "echo 1 >/proc/sys/net/ipv6/bindv6only")
            run("ip", "-n", name, "link", "set", "lo", "up")
            run("ip", "-n", name, "link", "set", "eth0", "up")
        Pod.all.append(self)

    def new_volume(self) -> None:
        """Empty, and open to the group of the pod (fsGroup)."""
        run("rm", "-rf", str(self.volume))
        run("install", "-d", "-o", "0", "-g", self.user.split(":")[1], "-m", "2775", str(self.volume))

    def variables(self) -> dict[str, str]:
        variables: dict[str, str] = {}
        for source in self.container["envFrom"]:
            variables |= self.objects.find("ConfigMap", source["configMapRef"]["name"]).get("data", {})
        fields = {"metadata.name": self.name, "metadata.namespace": NAMESPACE}
        for each in self.container["env"]:
            variables[each["name"]] = (expand(each["value"], variables) if "value" in each
                                       else fields[each["valueFrom"]["fieldRef"]["fieldPath"]])
        return variables

    def mounts(self) -> list[str]:
        sources = {"data": self.volume}
        for each in self.spec["volumes"]:
            sources[each["name"]] = VOLUMES / (each["secret"]["secretName"] if "secret" in each else each["configMap"]["name"])
            sources[each["name"]].mkdir(exist_ok=True)
        pairs = [(self.hosts, "/etc/hosts"),
                 *((sources[each["name"]], each["mountPath"]) for each in self.container["volumeMounts"])]
        return [str(word) for pair in pairs for word in pair]

    def words(self, command: list[str]) -> list[str]:
        settings = [f"{name}={value}" for name, value in self.variables().items()]
        return ["ip", "netns", "exec", self.name, "sh", "-euc", CONTAINER, IMAGE, *self.mounts(), "--",
                "env", "-i", *IMAGE_VARIABLES, *settings, str(shutil.which("chroot")), f"--userspec={self.user}", "--groups=",
                IMAGE, *command]

    def start(self, *command: str) -> None:
        Pod.addresses += 1
        address = f"fd77::{Pod.addresses}" if Pod.is_ipv6 else f"10.77.0.{Pod.addresses}"
        run("ip", "-n", self.name, "address", "flush", "dev", "eth0", "scope", "global")
        run("ip", "-n", self.name, "address", "add", "dev", "eth0", *([f"{address}/64", "nodad"] if Pod.is_ipv6 else [f"{address}/24"]))
        Pod.names[self.host] = address
        OTHER_NAMESPACE.write_text("127.0.0.1 localhost\n" + "".join(f"{each} {name}\n" for name, each in Pod.names.items()))
        SAME_NAMESPACE.write_text(re.sub(rf"(\S+)\.{NAMESPACE}\.svc\S+", r"\g<0> \1", OTHER_NAMESPACE.read_text()))
        self.objects.write_config_map("lockd-config")
        words = [expand(word, self.variables()) for word in self.container["command"] + self.container["args"]]
        self.process = subprocess.Popen(self.words(list(command) or words))

    def get(self, port_name: str, path: str, timeout: float = TIMEOUT, **headers: str) -> int:
        """Returns the HTTP status, or 0 if there is no response."""
        port = next(each["containerPort"] for each in self.container["ports"] if each["name"] == port_name)
        connection = http.client.HTTPConnection(Pod.names[self.host], port, timeout=timeout)
        try:
            connection.request("GET", path, headers={"User-Agent": "kube-probe/1.30", "Connection": "close", **headers})
            return connection.getresponse().status
        except OSError:
            return 0
        finally:
            connection.close()

    def probe(self, name: str) -> int:
        probe = self.container[name]
        assert set(probe["httpGet"]) == {"path", "port"}
        return self.get(probe["httpGet"]["port"], probe["httpGet"]["path"], probe["timeoutSeconds"])

    def await_probe(self, name: str, status: int = 200) -> None:
        eventually(f"the {name} of {self.name} gets {status}", lambda: self.probe(name) == status)

    def await_alive_but_not_ready(self) -> None:
        self.await_probe("startupProbe")
        self.await_probe("readinessProbe", 503)
        self.await_probe("livenessProbe")

    def end(self) -> int:
        assert self.process
        self.process.terminate()
        return self.process.wait(TIMEOUT)


def lockctl(pod: Pod, *words: str) -> Any:
    """`kubectl exec`."""
    return json.loads(run(*pod.words(["lockctl", "--timeout=60s", *words, "--json"])))


def set_policy(pod: Pod) -> bool:
    """`kubectl exec -i`. The container runtime gives the pipe to the container's user."""
    reader, writer = os.pipe()
    os.fchown(reader, int(pod.user.split(":")[0]), -1)
    with open(writer, "w") as pipe:
        pipe.write(POLICY)
    with open(reader) as pipe:
        return subprocess.run(pod.words(["lockctl", "policy", "set", "-"]), stdin=pipe, check=False).returncode == 0


def back_up(pod: Pod) -> None:
    """`kubectl exec` with its output in a file."""
    backup = subprocess.run(pod.words(["lockctl", "--timeout=60s", "snapshot", "save", "-"]), check=True, stdout=subprocess.PIPE)
    subprocess.run(pod.words(["lockctl", "snapshot", "verify", "-"]), check=True, input=backup.stdout)


def add(pod: Pod, member: Pod) -> None:
    """As a new member, with the number that it gets."""
    number = lockctl(member, "member", "add", f"{pod.name}.lockd:7421")["node_id"]
    pod.objects.find("ConfigMap", "lockd-config")["data"][pod.name] = (
        f"node-id = {number}\ndata-dir = /var/lib/lockd/node-{number}\njoin = {member.name}.lockd:7421\n")
    pod.start()
    pod.await_probe("readinessProbe")
    eventually(f"node {number} votes", lambda: any(
        each["node_id"] == number and each["role"] == "voter" for each in lockctl(member, "member", "list")))


def start_all(objects: Objects) -> list[Pod]:
    """The first start. A node that waits for the others is alive, and not ready."""
    pods = [Pod(f"lockd-{i}", objects) for i in range(objects.nodes["replicas"])]
    pods[0].start()
    pods[0].await_alive_but_not_ready()
    for pod in pods[1:]:
        pod.start()
    return pods


def await_ready(pods: list[Pod]) -> None:
    for pod in pods:
        pod.await_probe("readinessProbe")
        pod.await_probe("livenessProbe")
        assert pod.get("metrics", "/metrics") == 200


def restart_and_replace(pods: list[Pod]) -> None:
    # `kubectl rollout restart`, from the last one to the first. A client keeps its lock.
    client = Pod("client", pods[0].objects, OTHER_NAMESPACE)
    client.start("lockctl", "--endpoints", ",".join(f"{pod.host}:7420" for pod in pods), "lock", "job", "--ttl=60s",
                 "--", "lockctl", "watch", "other")
    eventually("the lock is held", lambda: lockctl(pods[0], "get", "job")["status"] == "held")
    for pod in reversed(pods):
        assert pod.end() == 0
        pod.start()
        await_ready([pod])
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
    pods.append(Pod("lockd-3", pods[0].objects))
    add(pods[-1], pods[0])


def check_pacing(objects: Objects) -> None:
    pod = objects.nodes["template"]["spec"]
    container = pod["containers"][0]
    probes = (container["startupProbe"], container["readinessProbe"])
    delay = sum(probe.get("initialDelaySeconds", 0) + probe["periodSeconds"] for probe in probes)
    assert delay <= 3, f"after all pods restart, lockd-clients has no endpoints for up to {delay} s"
    pause = container["lifecycle"]["preStop"]["sleep"]["seconds"]
    assert pause > 30, "a rollout must outlast the JVM's cache of names"
    assert pod["terminationGracePeriodSeconds"] >= pause + 30, "the node needs time to stop after the pause"


def without_tls() -> None:
    pods = start_all(Objects("lockd.yaml"))
    assert run(*pods[0].words(["lockd", "--version"])).split()[-1] == pods[0].container["image"].removeprefix("lockd:")
    await_ready(pods)
    assert lockctl(pods[0], "get", "job")["status"] == "free"
    service = pods[0].objects.find("Service", "lockd-clients")["spec"]
    assert all({"name": port["name"], "containerPort": port["port"]} in pods[0].container["ports"] for port in service["ports"])
    for pod, suffix in zip(pods, ("", f".{NAMESPACE}", f".{NAMESPACE}.svc.cluster.local")):
        eventually("the API responds", lambda: pod.get("api", "/v1/locks/job", Host=f"lockd-clients{suffix}:7423") == 200)
    check_pacing(pods[0].objects)
    for number, pod in enumerate(pods, 1):  # where the manifest of 0.2.0 put the data
        assert [each.name for each in pod.volume.iterdir()] == [f"node-{number}"]
    # Without a majority, the last node is alive.
    for pod in pods[1:]:
        assert pod.end() == 0
    pods[0].await_alive_but_not_ready()
    assert pods[0].end() == 0


def with_tls_and_a_policy() -> None:
    objects = Objects("lockd-tls.yaml", "lockd.yaml")
    pods = start_all(objects)
    for pod in pods:  # the Secrets do not exist yet
        pod.await_alive_but_not_ready()
    objects.issue("lockd-node")
    objects.issue("lockd-admin")
    await_ready(pods)
    eventually("the policy is set", lambda: set_policy(pods[0]))
    eventually("the policy applies", lambda: pods[1].get("metrics", "/locks") == 403)
    await_ready(pods)
    lockctl(pods[0], "transfer-leadership", "1")
    assert lockctl(pods[0], "whoami")["address"].startswith("10.77."), "an IPv4 client of [::] is shown as such"
    back_up(pods[0])
    back_up(pods[1])
    restart_and_replace(pods)

    # A pod starts while its certificate is expired, and becomes ready after the renewal, without a restart.
    assert pods[1].end() == 0
    objects.issue("lockd-node", age=20, seconds=-10)
    pods[1].start()
    pods[1].await_alive_but_not_ready()
    objects.issue("lockd-node")
    await_ready(pods)
    for pod in pods:
        assert pod.end() == 0


def main() -> None:
    VOLUMES.mkdir(exist_ok=True)
    run("ip", "link", "set", "lo", "up")
    run("ip", "link", "add", "machines", "address", "02:00:00:00:00:01", "type", "bridge")
    run("ip", "address", "add", "10.77.0.254/24", "dev", "machines")  # the kubelet
    run("ip", "address", "add", "fd77::254/64", "dev", "machines", "nodad")
    run("ip", "link", "set", "machines", "up")
    try:
        Pod.is_ipv6 = True
        without_tls()
        Pod.is_ipv6 = False
        Pod.names.clear()
        with_tls_and_a_policy()
    finally:
        for pod in Pod.all:
            if pod.process:
                pod.process.kill()


if __name__ == "__main__":
    main()
