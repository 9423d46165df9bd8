"""A Kubernetes cluster on one host of hosts.py, with IPv4 and IPv6, DNS, Services and local volumes.

containerd and the network plugins are Debian's, and the other programs are conda-forge's. The cluster sets no resource
limits, and the host can change only the kernel settings of its own network.
"""
import contextlib
import json
import os
import secrets
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from hosts import BRIDGE_ADDRESS, Host

DEBIAN_PACKAGES = ["busybox-static", "containerd", "containernetworking-plugins", "curl", "iptables", "openssl"]
VERSION = "1.34.3"
CONDA_PACKAGES = [*(f"kubernetes-{part}={VERSION}" for part in ("client", "node", "server")), "etcd=3.4.16", "coredns=1.8.4"]
NAME, ADDRESS, ADDRESS_V6 = "kubernetes", "10.0.0.1", "fd00::1"
POD_NETWORKS = ["10.77.0.0/24", "fd77::/64"]
VOLUME_COUNT = 24
BUSYBOX = "docker.io/library/busybox:1.37"  # the name that the manifests use; the content is Debian's busybox
ETC = "/etc/kubernetes"
KUBECONFIG = f"{ETC}/kubeconfig"
# The kubelet would set these for the whole machine, so it sees private files instead.
SYSCTLS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1,
           "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000}
CONTAINERD = f"""
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{BUSYBOX}"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{ETC}"}}
"""
NETWORK = {"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": {
    "type": "host-local", "ranges": [[{"subnet": each}] for each in POD_NETWORKS], "routes": [{"dst": "0.0.0.0/0"}, {"dst": "::/0"}]}}]}
KUBELET = f"""
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {{x509: {{clientCAFile: {ETC}/tls.crt}}}}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
localStorageCapacityIsolation: false
evictionHard: {{memory.available: "0%"}}
imageGCHighThresholdPercent: 100
oomScoreAdj: 0
clusterDNS: [{ADDRESS}]
clusterDomain: cluster.local
syncFrequency: 10s # how soon a pod sees a changed Secret or ConfigMap
"""
COREFILE = f"""
. {{
  kubernetes cluster.local {{
    kubeconfig {KUBECONFIG} test
  }}
}}
"""
API_SERVER = f"""kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address={ADDRESS}
    --service-cluster-ip-range=10.96.0.0/24,fd96::/112 --token-auth-file={ETC}/tokens --service-account-issuer=test
    --service-account-key-file={ETC}/tls.crt --service-account-signing-key-file={ETC}/tls.key
    --tls-cert-file={ETC}/tls.crt --tls-private-key-file={ETC}/tls.key
    --kubelet-client-certificate={ETC}/tls.crt --kubelet-client-key={ETC}/tls.key"""
API_CLIENTS = [
    f"kube-controller-manager --kubeconfig={KUBECONFIG} --leader-elect=false --secure-port=0 --node-monitor-grace-period=10m",
    f"kube-scheduler --kubeconfig={KUBECONFIG} --leader-elect=false --secure-port=0",
    f"kubelet --kubeconfig={KUBECONFIG} --config={ETC}/kubelet.yaml --node-ip={ADDRESS},{ADDRESS_V6}",
    f"""kube-proxy --kubeconfig={KUBECONFIG} --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0
        --conntrack-tcp-timeout-close-wait=0 --oom-score-adj=0""",
    f"coredns -conf {ETC}/Corefile"]
STORAGE_CLASS = """
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
"""
VOLUME = """---
apiVersion: v1
kind: PersistentVolume
metadata: {name: VOLUME}
spec:
  storageClassName: local
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /volumes/VOLUME}
  nodeAffinity: {required: {nodeSelectorTerms: [matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]]}}
"""


def install_programs() -> Path:
    """Returns the folder with conda-forge's programs, from the cache if possible."""
    prefix = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / f"lockd/kubernetes-{VERSION}"
    if not all(any(prefix.glob(f"conda-meta/{package.replace('=', '-')}-*.json")) for package in CONDA_PACKAGES):
        if not shutil.which("micromamba"):
            sys.exit("micromamba is missing; it installs Kubernetes from conda-forge")
        subprocess.run(["micromamba", "create", "--quiet", "--yes", f"--prefix={prefix}", "--override-channels",
                        "--channel=conda-forge", *CONDA_PACKAGES], check=True)
    return prefix


def build_image(host: Host, name: str, containerfile: str, context: Path) -> None:
    """Builds an image, and gives it to the host's containerd. Later images can use it."""
    name = name if "/" in name else f"docker.io/library/{name}"
    buildah = ["env", "TMPDIR=/run", "buildah", "--root=/run/images", "--runroot=/run/buildah", "--storage-driver=vfs"]
    subprocess.run([*buildah, "build", "--quiet", "--pull-never", f"--tag={name}", "--file=-", str(context)],
                   input=containerfile, text=True, stdout=subprocess.DEVNULL, check=True)
    subprocess.run([*buildah, "push", "--quiet", name, f"docker-archive:{host.root}/image.tar:{name}"], check=True)
    host.run("ctr --namespace=k8s.io images import /image.tar; rm /image.tar")


def _start(host: Host, command: str) -> None:
    program, *flags = command.split()
    host.run(f"systemd-run --unit={program} --property=Restart=on-failure /opt/kubernetes/bin/{program} {' '.join(flags)}")


def _configure(host: Host) -> None:
    volumes = [f"volume-{number}" for number in range(VOLUME_COUNT)]
    token = secrets.token_hex()
    kubeconfig = {"apiVersion": "v1", "kind": "Config", "current-context": "test",
                  "clusters": [{"name": "test", "cluster": {"server": f"https://{ADDRESS}:6443",
                                                            "certificate-authority": f"{ETC}/tls.crt"}}],
                  "users": [{"name": "admin", "user": {"token": token}}],
                  "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}
    host.path(ETC).mkdir(exist_ok=True)
    for name, text in {"kubeconfig": json.dumps(kubeconfig), "tokens": f"{token},admin,1,system:masters\n",
                       "kubelet.yaml": KUBELET, "Corefile": COREFILE, "pods.conflist": json.dumps(NETWORK),
                       "volumes.yaml": STORAGE_CLASS + "".join(VOLUME.replace("VOLUME", each) for each in volumes)}.items():
        host.path(f"{ETC}/{name}").write_text(text)
    for name, value in SYSCTLS.items():
        host.run(f"file=$(mktemp); echo {value} >$file; mount --bind $file /proc/sys/{name}")
    host.run(f"""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kubernetes \
                   -addext subjectAltName=IP:{ADDRESS} -keyout {ETC}/tls.key -out {ETC}/tls.crt
                 install -D -m 600 {KUBECONFIG} .kube/config
                 ln -s /opt/kubernetes/bin/kubectl /usr/local/bin
                 ln -s null /dev/kmsg # the kubelet opens it, but needs nothing from the machine's log
                 mkdir /volumes/{{{",".join(volumes)}}}
                 echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad
                 ip address add {ADDRESS_V6}/64 dev eth0 nodad
                 ip route add default via {BRIDGE_ADDRESS}
                 ip route add fd96::/112 dev eth0
                 mkdir -p /opt/busybox/bin
                 cp /bin/busybox /opt/busybox/bin
                 chroot /opt/busybox /bin/busybox --install -s /bin""")


@contextlib.contextmanager
def kubernetes_host(image: Path, programs: Path) -> Iterator[Host]:
    """Boots a host with DEBIAN_PACKAGES, on which root's kubectl administers a new cluster."""
    host = Host(image, NAME, ADDRESS, [
        f"--bind-ro={programs}:/opt/kubernetes", "--tmpfs=/var/lib/containerd", "--tmpfs=/var/lib/kubelet", "--tmpfs=/volumes",
        "--capability=CAP_NET_ADMIN", "--system-call-filter=@keyring bpf"], {"SYSTEMD_NSPAWN_API_VFS_WRITABLE": "network"})
    (host.root / "etc/containerd/config.toml").write_text(CONTAINERD)
    with host:
        _configure(host)
        _start(host, "etcd --data-dir=/var/lib/etcd")
        _start(host, API_SERVER)
        build_image(host, BUSYBOX, 'FROM scratch\nCOPY bin /bin\nCMD ["/bin/sleep", "365d"]\n', host.root / "opt/busybox")
        host.wait_for("sleep 1; kubectl get --raw /readyz")
        for command in API_CLIENTS:
            _start(host, command)
        host.run(f"kubectl create -f {ETC}/volumes.yaml")
        host.wait_for(f"sleep 1; kubectl wait node/{NAME} --for=condition=Ready")
        yield host
