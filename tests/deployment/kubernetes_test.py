"""Follows docs/reference/containers.md under a real kubelet. tests/deployment/kubernetes runs this."""
import json
import os
import re
import shutil
import signal
import sys
import time
from pathlib import Path

import hosts
import kubernetes_variants
from kubernetes_host import DEBIAN_PACKAGES, build_image, install_programs, kubernetes_host

ROOT = Path(__file__).resolve().parents[2]
LOCKCTL = "kubectl exec lockd-0 -- lockctl --timeout=60s"


def read_blocks(page):
    return re.findall(r"(?ms)^```\w*\n(.*?)^```$", (ROOT / "docs" / page).read_text())


class Operator:
    """Works in root's home directory, which is the copy of the manifests."""

    def __init__(self, host, archive):
        self.host, self.archive = host, archive
        self.blocks = read_blocks("reference/containers.md")
        self.unused = {block for block in self.blocks if "docker run" not in block}
        self.token = None  # of the elected scheduler

    def block(self, part):
        found = [block for block in self.blocks if part in block]
        assert len(found) == 1, f"{len(found)} blocks of the page contain {part!r}"
        self.unused.discard(found[0])
        return found[0]

    def paste(self, part):
        return self.host.run(self.block(part))

    def expect_failure(self, script, message):
        """Runs a script as a terminal does, which continues after a failed line."""
        status, output = self.host.attempt(f"set +e\n{script}")
        assert status != 0 and message in output, f"{script}exited with {status}:\n{output}"

    def edit(self, name, pattern, replacement):
        text, count = re.subn(pattern, replacement, self.host.path(name).read_text())
        assert count == 1, f"{name} has {count} places for {pattern}"
        self.host.path(name).write_text(text)

    def lockctl(self, words):
        self.host.wait_for(f"{LOCKCTL} {words} --json >/tmp/reply")
        return json.loads(self.host.path("/tmp/reply").read_text())

    def get(self, what):
        return json.loads(self.host.run(f"kubectl get {what} -o json"))

    def wait_for(self, script):
        return self.host.wait_for(f"{script} || ! sleep 1")  # kubectl is expensive

    def wait_for_voters(self, count):
        self.wait_for(f"[[ $({LOCKCTL} member list | grep -c voter) == {count} ]]")
        self.host.run("kubectl rollout status statefulset/lockd")

    def volume(self, claim):
        return self.get(f"pv {self.get(f'pvc {claim}')['spec']['volumeName']}")["spec"]["local"]["path"]

    def checksums(self, folder):
        return self.host.run(f"(cd {folder}; find members wal snapshots -type f | sort | xargs cksum)")

    def elected_tokens(self):
        return [int(each) for each in self.wait_for(r"kubectl logs -l app=scheduler --tail=-1 | grep -Po '^leading with token \K\d+'").split()]

    def check_holder(self):
        """The holder renews its session, and its command has started only once."""
        expiry = self.lockctl("get jobs/scheduler")["expiration_time"]
        while (lock := self.lockctl("get jobs/scheduler"))["token"] == str(self.token) and lock["expiration_time"] < expiry + 1000:
            time.sleep(1)
        assert (lock["status"], lock["token"]) == ("held", str(self.token)), lock
        assert self.elected_tokens() == [self.token]

    def runs_once(self, name):
        """Returns whether the job ran, which it does unless the cluster remembers it."""
        return "Usage:" in self.host.run(f"{LOCKCTL} once {name} --period 2030-01-01 --keep 72h -- lockctl --help")

    def build_images(self):
        version = self.archive.name.split("-")[1]
        build_image(self.host, f"lockd:{version}", (ROOT / "tools/package/Containerfile").read_text(), self.archive.parent)
        build_image(self.host, "my-jobs:1", self.block("COPY --from"), self.archive.parent)
        shutil.copy(self.archive, self.host.path("/tmp"))
        self.host.run(f"tar -xf /tmp/{self.archive.name} -C /usr/local --strip-components=1")
        shutil.copytree(ROOT / "tools/package/kubernetes", self.host.path("."), dirs_exist_ok=True)

    def install(self):
        self.paste("create namespace")
        self.paste("lockd certificates")
        assert "leader" in self.paste("kubectl apply -f lockd.yaml\nkubectl rollout")
        self.host.path("policy.toml").write_text(next(each for each in read_blocks("operations/security.md") if "[[rule]]" in each))
        self.host.wait_for(self.block("policy set"))  # A new cluster first raises its feature level.
        self.wait_for(kubernetes_variants.responds(self.get("pod lockd-1")["status"]["podIP"], "/locks", 403))
        assert self.lockctl("whoami")["address"].startswith("10.77."), "an IPv4 client of [::] is shown as such"

    def run_jobs(self):
        self.host.path("jobs.yaml").write_text(self.block("kind: Deployment"))
        self.paste("apply -f jobs.yaml")
        logs = self.host.run("""for job in a b; do kubectl create job report-$job --from=cronjob/report; done
                                kubectl wait job/report-a job/report-b --for=condition=Complete --timeout=5m
                                kubectl logs -l job-name""")
        periods = re.findall(r"report for (\d\S+)", logs)
        assert periods and len(periods) == len(set(periods)), logs  # Midnight may pass between the two.
        [self.token] = self.elected_tokens()

    def hand_over_the_election(self):
        leader = self.lockctl("get jobs/scheduler")["owner_id"].split(":")[0]
        self.host.run(f"kubectl delete pod {leader}; kubectl rollout status deployment/scheduler")
        [token] = self.elected_tokens()
        lock = self.lockctl("get jobs/scheduler")
        # lockctl has reported that TERM killed the command. Otherwise this would be "expired" or "disconnected".
        assert token > self.token and lock["previous"] == "unknown", lock
        self.token = token

    def kill_the_leader(self):
        number = self.wait_for(rf"{LOCKCTL} member list | grep -Po '^\d+(?=.*leads)'")
        pod = f"pod/lockd-{int(number) - 1}"
        container = self.get(pod)["status"]["containerStatuses"][0]["containerID"].removeprefix("containerd://")
        self.host.run(f"""ctr --namespace=k8s.io tasks kill --signal=SIGKILL {container}
            kubectl wait {pod} --for=jsonpath='{{.status.containerStatuses[0].lastState.terminated.exitCode}}'=137 --timeout=5m
            kubectl wait {pod} --for=condition=Ready --timeout=5m""")
        self.wait_for_voters(3)
        self.check_holder()

    def roll_out(self):
        def pod_ids():
            return {pod["metadata"]["uid"] for pod in self.get("pods -l app.kubernetes.io/name=lockd")["items"]}

        before = pod_ids()
        assert "accepted" in self.paste("lockd-check")
        # A rollout mostly waits, so the other namespaces use the time.
        self.host.path("rollout.sh").write_text(self.block("rollout restart statefulset"))
        self.host.run("(set +e; bash -e rollout.sh; echo status $?) &>rollout.log &")
        kubernetes_variants.check_all(self.host, self.block("s/NAMESPACE/"), self.block("LOCKD_TLS=optional"),
                                      self.block("lockd-check"))
        output = self.wait_for("grep -q ^status rollout.log && cat rollout.log")
        assert "3/3" in output and output.endswith("status 0\n"), output
        assert len(pod_ids() - before) == 3
        self.check_holder()

    def replace_a_node(self):
        self.host.run("kubectl delete pvc data-lockd-2 --wait=false; kubectl delete pod lockd-2 --now")
        self.wait_for("kubectl get pod lockd-2 -o yaml | grep 'exitCode: 17'")
        assert "node 4 " in self.paste("member remove")
        self.edit("lockd.yaml", r"  lockd-2: \|\n(    .*\n)+", self.block("node-id = 4"))
        # The new pod may start before the manifest is applied, and then must exit to get its new id.
        discard, apply, rest = self.block("delete pod lockd-2").partition("kubectl apply")
        self.host.run(discard)
        self.wait_for("kubectl get pod lockd-2 -o yaml | grep 'exitCode: 17'")
        self.host.run(apply + rest)
        self.wait_for_voters(3)
        self.check_holder()

    def back_up(self):
        assert self.runs_once("before-backup")
        self.paste("backups/cronjob.yaml")
        self.host.run("""kubectl patch cronjob lockd-backup -p '{"spec": {"suspend": true}}'""")  # keeps this backup the newest
        assert self.runs_once("after-backup")
        self.paste("snapshot save -")
        self.host.run("rm current")

    def restore_too_early(self):
        self.expect_failure(self.block("kubectl attach"), "AlreadyExists")
        self.expect_failure("kubectl apply -f backups/restore.yaml", "Forbidden")
        self.expect_no_start()
        self.check_holder()

    def expect_no_start(self):
        self.expect_failure(self.block("--replicas=3").replace("--timeout=1m", "--timeout=2s"), "pods/lockd-")

    def wait_for_failed_restore(self, pod, message):
        log = self.host.run(f"kubectl wait pod/{pod} --for=jsonpath='{{.status.phase}}'=Failed --timeout=5m; kubectl logs {pod}")
        assert message in log, log

    def restore_with_mistakes(self):
        """There is no backup, then an empty one, and --peers still has the id of the replaced node."""
        self.host.run("kubectl create -f backups/restore.yaml; kubectl wait pod lockd-0 lockd-1 --for=condition=Ready --timeout=5m")
        self.wait_for_failed_restore("lockd-2", "does not include this node, 4")
        self.expect_failure(self.block("kubectl attach").splitlines()[-1], "backup: No such file")
        self.host.run("kubectl attach -qi lockd-0 </dev/null")
        self.wait_for_failed_restore("lockd-0", "incomplete or damaged")
        self.expect_no_start()
        assert self.get("statefulset lockd")["spec"]["replicas"] == 0
        # Even an operator who ignores the errors does not get the old cluster back.
        self.host.run("kubectl scale statefulset/lockd --replicas=3")
        self.wait_for("""journalctl --unit=kube-controller-manager --since=-1min | grep 'lockd-0.* already exists'""")
        assert not self.get("pods -l app.kubernetes.io/name=lockd")["items"]

    def restore(self):
        old_cluster = self.lockctl("status")[0]["cluster_id"]
        newest_token = int(self.lockctl("get after-backup/done/2030-01-01")["token"])
        self.paste("--replicas=0")
        folders = [f"{self.volume('data-lockd-0')}/node-1", f"{self.volume('data-lockd-2')}/node-4"]
        old_data = [self.checksums(folder) for folder in folders]
        self.restore_with_mistakes()
        assert [self.checksums(folder) for folder in folders] == old_data

        self.paste("backups/reader.yaml")
        assert "node-id = 4" in self.paste("describe configmap")
        self.edit("backups/restore.yaml", "3=lockd-2", "4=lockd-2")
        self.paste("--replicas=0")
        self.paste("claim=data-lockd-1")
        output = self.paste("kubectl attach")
        assert re.findall(r"restored /var/lib/lockd/node-(\d) ", output) == ["1", "2", "4"], output
        self.expect_failure(self.block("kubectl attach"), "AlreadyExists")
        self.paste("--replicas=3")
        self.expect_failure(self.block("kubectl attach"), "AlreadyExists")
        assert [self.checksums(f"{folder}.old-*") for folder in folders] == old_data

        clusters = [node["cluster_id"] for node in self.lockctl("status")]
        assert len(clusters) == 3 and len(set(clusters)) == 1 and old_cluster not in clusters, clusters
        assert not self.runs_once("before-backup")
        assert self.runs_once("after-backup")
        assert int(self.lockctl("get after-backup/done/2030-01-01")["token"]) > newest_token
        self.paste("rollout restart deployment")
        self.host.run("kubectl rollout status deployment/scheduler")
        self.wait_for("[[ $(kubectl get pods -l app=scheduler -o name | wc -l) == 2 ]]")
        [self.token] = self.elected_tokens()
        assert self.token > newest_token

    def grow(self):
        number = self.lockctl("member add lockd-3.lockd:7421")["node_id"]
        entry = re.sub(r"\b4\b", number, self.block("node-id = 4")).replace("lockd-2", "lockd-3")
        self.edit("lockd.yaml", r"(?=  lockd-2: \|)", entry)
        self.edit("lockd.yaml", "replicas: 3", "replicas: 4")
        self.host.run("kubectl apply -f lockd.yaml")
        self.wait_for_voters(4)
        self.check_holder()

    def follow(self, *steps):
        for step in steps:
            start = time.monotonic()
            try:
                step()
            except Exception:
                print(self.host.attempt("""set +e; kubectl get pods,pvc -A -o wide; kubectl events -A | tail -n 30
                                           tail -n 15 /var/log/pods/*/*/*.log""")[1])
                raise
            print(f"{step.__name__}: passed in {time.monotonic() - start:.0f} s")


def main():
    image, programs = hosts.debian_image(DEBIAN_PACKAGES), install_programs()
    process = os.getpid()
    hosts.enter_namespaces()
    with kubernetes_host(image, programs) as host:
        operator = Operator(host, Path(sys.argv[1]))
        operator.follow(operator.build_images, operator.install, operator.run_jobs)
        if "--practice" in sys.argv:
            operator.follow(operator.back_up)
            print(f"""
lockd runs in the namespace locks. The job before-backup ran before the backup, and after-backup after it.
This opens a shell with kubectl, in the copy of the manifests. To run one command, add -c COMMAND.

  nsenter --all --target "$(pgrep -P "$(pgrep -P "$(pgrep -P {process})" systemd-nspawn)")" su -

To delete the cluster, press Ctrl-C, or run: kill {process}""")
            signal.pause()
        operator.follow(operator.hand_over_the_election, operator.kill_the_leader, operator.roll_out, operator.replace_a_node,
                        operator.back_up, operator.restore_too_early, operator.restore, operator.grow)
        assert not operator.unused, "these blocks of the page were not run:\n" + "\n".join(operator.unused)


if __name__ == "__main__":
    main()
