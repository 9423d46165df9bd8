"""Checks the uses of the manifests that kubernetes_test.py leaves out, each in its own namespace."""
import json
import re
import subprocess
from pathlib import Path

import pki
import yaml

[PREVIOUS_RELEASE] = re.findall(r"(?m)^previous_release=(\w+)$", (Path(__file__).resolve().parents[2] / ".ci/jobs.sh").read_text())


def responds(address, path, status):
    """Returns a command that succeeds if a node's monitoring port responds with this status."""
    address = f"[{address}]" if ":" in address else address
    return f"[[ $(curl -sm 10 -o /dev/null -w '%{{http_code}}' http://{address}:7422{path}) == {status} ]]"


def by_name(manifest):
    return {f"{each['kind']}/{each['metadata']['name']}": each for each in yaml.safe_load_all(manifest)}


class Namespace:
    def __init__(self, host, name):
        self.host, self.kubectl = host, f"kubectl --namespace={name}"
        self.objects = by_name(host.path("lockd.yaml").read_text())
        self.nodes = self.objects["StatefulSet/lockd"]["spec"]
        self.container = self.nodes["template"]["spec"]["containers"][0]
        self.run(f"create namespace {name}")

    def run(self, words):
        return self.host.run(f"{self.kubectl} {words}")

    def apply(self, objects):
        self.run(f"apply -f - <<'END'\n{yaml.safe_dump_all(objects)}END")

    def start(self):
        del self.container["resources"], self.container["lifecycle"]  # to fit beside the page's cluster, and to stop at once
        self.apply(self.objects.values())

    def wait_until_alive_but_not_ready(self, pod):
        self.host.wait_for(f"{self.kubectl} wait pod/{pod} --for=jsonpath='{{.status.containerStatuses[0].started}}'=true")
        address = self.run(f"get pod/{pod} -o jsonpath='{{.status.podIPs[1].ip}}'")
        for probe, status in ("readinessProbe", 503), ("livenessProbe", 200):
            self.host.wait_for(responds(address, self.container[probe]["httpGet"]["path"], status))


def check_pacing(host):
    pod = by_name(host.path("lockd.yaml").read_text())["StatefulSet/lockd"]["spec"]["template"]["spec"]
    container = pod["containers"][0]
    probes = (container["startupProbe"], container["readinessProbe"])
    delay = sum(probe.get("initialDelaySeconds", 0) + probe["periodSeconds"] for probe in probes)
    assert delay <= 3, f"after all pods restart, lockd-clients has no endpoints for up to {delay} s"
    pause = container["lifecycle"]["preStop"]["sleep"]["seconds"]
    assert pause >= 30 + 30, "a rollout must outlast a cache of names, and then the longest pause before a spare is dialled"
    assert pod["terminationGracePeriodSeconds"] >= pause + 30, "the node needs time to stop after the pause"


def check_pod_security(host):
    space = Namespace(host, "restricted")
    space.run("label namespace restricted pod-security.kubernetes.io/warn=restricted")
    space.run("wait serviceaccount/default --for=create --timeout=5m")
    apply = f"{space.kubectl} apply --dry-run=server --warnings-as-errors"
    host.run(f"{apply} -f lockd.yaml -f backups")
    status, output = host.attempt(f"sed 's/Escalation: false/Escalation: true/' lockd.yaml | {apply} -f -")
    assert status != 0 and "PodSecurity" in output, output


def check_upgrades(host):
    """Most fields of a StatefulSet are immutable."""
    space = Namespace(host, "upgraded")
    released = by_name(subprocess.check_output(["git", "show", f"{PREVIOUS_RELEASE}:tools/package/kubernetes/lockd.yaml"]))
    released["StatefulSet/lockd"]["spec"]["replicas"] = 0  # The host does not have that image.
    space.apply(released.values())
    space.run("apply --dry-run=server -f lockd.yaml")


def check_ipv6_without_tls(host, plain_block, check_block):
    space = Namespace(host, "plain")
    for service in "lockd", "lockd-clients":
        space.objects[f"Service/{service}"]["spec"]["ipFamilies"] = ["IPv6"]
    host.run(plain_block.replace("kubectl", space.kubectl))
    space.start()
    space.run("rollout status statefulset/lockd")
    # The manifest alone does not allow plain TCP, and the check before an upgrade finds that out.
    space.run("delete configmap lockd-tls")
    status, output = host.attempt(check_block.replace("kubectl", space.kubectl).replace("--timeout=2m", "--timeout=2s"))
    assert status != 0 and "accepted" not in output, output
    space.run("wait pod -l app.kubernetes.io/name=lockd-check --for=jsonpath='{.status.phase}'=Failed --timeout=5m")
    assert "tls = optional" in space.run("logs check-lockd-0")
    host.run(plain_block.replace("kubectl", space.kubectl))
    assert "accepted" in host.run(check_block.replace("kubectl", space.kubectl))
    address = space.run("get service lockd-clients -o jsonpath='{.spec.clusterIP}'")
    for suffix in "", ".plain", ".plain.svc.cluster.local":
        host.wait_for(f"curl -fsSm 10 -H 'Host: lockd-clients{suffix}:7423' http://[{address}]:7423/v1/locks/job")
    space.run("apply -f backups/cronjob.yaml")
    space.run("create job backup --from=cronjob/lockd-backup")
    space.run("wait job/backup --for=condition=Complete --timeout=5m")
    volumes = space.run("get pvc data-lockd-{0,1,2} -o jsonpath='{.items[*].spec.volumeName}'").split()
    # Existing volumes have their data there.
    assert [host.run(f"ls /volumes/{volume}") for volume in volumes] == ["node-1\n", "node-2\n", "node-3\n"]
    space.run("scale statefulset/lockd --replicas=1")
    space.wait_until_alive_but_not_ready("lockd-0")
    space.run("delete statefulset/lockd")


def resource_definition(kind):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{kind.lower()}s.cert-manager.io"},
            "spec": {"group": "cert-manager.io", "scope": "Namespaced", "names": {"kind": kind, "plural": f"{kind.lower()}s"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]}}


def issued_secrets(space, authority, **validity):
    """Yields the Secrets that cert-manager's CA issuer would create. Neither Debian nor conda-forge has cert-manager."""
    specs = {(each["kind"], each["metadata"]["name"]): each["spec"]
             for each in json.loads(space.run("get certificates,issuers -o json"))["items"]}
    ca = specs.pop(("Certificate", "lockd-ca"))
    for spec in (spec for (kind, _), spec in specs.items() if kind == "Certificate"):
        assert ca["isCA"] and specs["Issuer", spec["issuerRef"]["name"]]["ca"]["secretName"] == ca["secretName"]
        usages = [oid for usage, oid in (("server auth", pki.SERVER), ("client auth", pki.CLIENT)) if usage in spec["usages"]]
        issued = authority.issue(spec["commonName"], hosts=spec.get("dnsNames", ()), uris=spec.get("uris", ()), usages=usages, **validity)
        yield {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": spec["secretName"]},
               "stringData": {"ca.crt": authority.pem.decode(), "tls.crt": issued.pem.decode(), "tls.key": issued.key_pem.decode()}}


def check_late_certificates(host, cert_manager_block):
    """Pods start without their Secrets or with an expired certificate, and become ready without a restart."""
    space = Namespace(host, "late")
    space.apply(map(resource_definition, ("Certificate", "Issuer")))
    host.wait_for(cert_manager_block.replace("locks", "late").replace("kubectl", space.kubectl))  # until the kinds are served
    space.start()
    space.wait_until_alive_but_not_ready("lockd-0")
    authority = pki.Authority()
    space.apply(issued_secrets(space, authority, age=20, seconds=-10))
    space.run("delete pod lockd-1")
    space.wait_until_alive_but_not_ready("lockd-1")
    space.apply(issued_secrets(space, authority))
    space.run("rollout status statefulset/lockd")
    assert space.run("get pods -o jsonpath='{..restartCount}'") == "0 0 0"
    # A client in another namespace reaches every node by its advertised name.
    host.run(f"{space.kubectl} get secret lockd-admin -o yaml | sed 's/namespace: late/namespace: default/' | kubectl create -f -")
    client = {"name": "client", "image": "my-jobs:1", "volumeMounts": [{"name": "tls", "mountPath": "/tls"}]}
    overrides = {"spec": {"containers": [client], "volumes": [{"name": "tls", "secret": {"secretName": "lockd-admin"}}]}}
    host.run(f"""kubectl -n default run client --image=my-jobs:1 --overrides='{json.dumps(overrides)}'
                 kubectl -n default wait pod/client --for=condition=Ready --timeout=5m""")
    host.wait_for("""[[ $(kubectl -n default exec client -- lockctl status --endpoints lockd-clients.late:7420 --json |
                          grep -Eo '"role":"(leader|follower)"' | wc -l) == 3 ]]""")
    space.run("delete statefulset/lockd")


def check_all(host, cert_manager_block, plain_block, check_block):
    check_pacing(host)
    check_pod_security(host)
    check_upgrades(host)
    check_ipv6_without_tls(host, plain_block, check_block)
    check_late_certificates(host, cert_manager_block)
