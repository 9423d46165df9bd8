#!/usr/bin/python3
"""usage: LOCKD_BIN=FOLDER PYTHONPATH=client/python:tests/support/python tests/e2e/stored_data.py LEVEL

Records what the programs in FOLDER store, as the sample of their feature level. tests/testdata/stored/README.md describes it.
"""
import http.client
import json
import os
import shutil
import signal
import subprocess
import sys
import tarfile
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Node, SecureCluster, eventually, free_address

SAMPLES = Path(__file__).resolve().parents[1] / "testdata/stored"
KEPT = (0, 2)  # an initial member, with snapshots; and one that has joined, with the whole log
POLICY = """[[rule]]
who = ["admin"]
may = ["lock", "watch", "read", "unlock", "members", "snapshot", "policy"]
names = [""]
[[rule]]
who = ["shop"]
may = ["lock"]
names = ["shop/"]
[[quota]]
who = ["shop"]
locks = 1
"""
PERIOD = "--period=2027-01-01", "--keep=720h"


class SampleCluster(SecureCluster):
    """Three members, none of which runs yet. It uses only what the programs of `level` have."""

    def __init__(self, test, level):
        self.level = level
        self.has_tls = level >= 2
        self.apis = [free_address(test) for _ in range(3)]
        self._is_made = False
        super().__init__(test, 3)
        self._is_made = True

    def start(self, node, *flags):
        if not self._is_made:
            return
        words = [f"--node-id={node + 1}", f"--data-dir={node}", f"--client-listen={self.endpoints[node]}",
                 f"--peer-listen={self.peers[node]}", "--segment-bytes=1MiB", *self._flags, *flags]
        if self.level >= 3:
            words.append(f"--api-listen={self.apis[node]}")
        self.nodes[node] = Node(self._test, self.folder, BIN / "lockd", *words, log=f"log{node}")

    def leader(self):
        return super().leader() if self._is_made else None

    def peers_flag(self, count):
        return "--peers=" + ",".join(f"{node + 1}={self.peers[node]}" for node in range(count))

    def json(self, *words):
        return json.loads(self.ask(*words, "--json"))

    def post(self, route, body):
        api = http.client.HTTPSConnection(self.apis[0], context=self.tls("admin"), timeout=TIMEOUT)
        self._test.addCleanup(api.close)
        api.request("POST", f"/v1/{route}", json.dumps(body), {"Content-Type": "application/json"})
        response = api.getresponse()
        text = response.read()
        self._test.assertLess(response.status, 300, text)
        return json.loads(text)

    def locks(self):
        """Returns what must not change of each lock, with all its holders and waiters."""
        def only(record, keys):
            return {key: record[key] for key in keys.split() if key in record}

        found = {}
        for lock in self.json("list"):
            found[lock["lock_id"]] = only(lock, "status token mode waiters")
            if self.level >= 2:
                whole = self.json("explain", lock["lock_id"])
                found[lock["lock_id"]] |= {
                    "holders": [only(holder, "token mode permits value") for holder in whole["holders"]],
                    "queue": [only(waiter, "session_id owner_id mode permits" + " is_absent" * (self.level >= 6))
                              for waiter in whole["queue"]]}
        return found

    def sessions(self):
        return {session["session_id"]: [session[key] for key in ("owner_id", "ttl_ms", "grace_ms", "holds", "waiters")]
                for session in self.json("sessions")}

    def replay(self, node):
        """Runs the node alone. Returns the last entry that it knows to be committed, and the digest after it."""
        self.start(node)
        status = {}

        def has_applied():
            for member in json.loads(self.lockctl("status", "--json", f"--endpoints={self.endpoints[node]}").stdout or "[]"):
                if "error" not in member:
                    status.update(member)
            return int(status.get("applied_index", 0)) == int(status.get("commit_index", -1)) > 0 and status["role"] != "loading"

        self._test.assertTrue(eventually(has_applied), f"{status}\n{self.log(node)}")
        self.kill(node)
        return [int(status["applied_index"]), status["digest"]]


class Recorder(unittest.TestCase):
    def job(self, owner, *words, is_waiter=False):
        """Starts a client that holds or awaits a lock until the end."""
        cluster = self.cluster
        process = subprocess.Popen([BIN / "lockctl", "lock", *words, f"--owner={owner}", "--ttl=1h", "--grace=1h", "--", "cat"],
                                   env={**os.environ, "LOCKD_ENDPOINTS": ",".join(cluster.endpoints), **cluster.identity("admin")},
                                   stdin=subprocess.PIPE)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        count = "waiters" if is_waiter else "holds"
        self.assertTrue(eventually(lambda: any(it["owner_id"] == owner and int(it[count]) for it in cluster.json("sessions"))))
        return process

    def take_locks(self, folder):
        cluster = self.cluster
        cluster.ask("lock", f"{folder}/released", "--", "true")
        self.job(f"{folder} holder", f"{folder}/queue")
        for owner in "first", "second":
            self.job(f"{folder} {owner}", f"{folder}/queue", is_waiter=True)
        if cluster.level >= 2:
            for number in "12":
                self.job(f"{folder} reader {number}", f"{folder}/shared", "--shared", f"--value=reader {number}")
            self.job(f"{folder} writer", f"{folder}/shared", is_waiter=True)
            self.job(f"{folder} permits", f"{folder}/semaphore", "--permits=2", "--of=3")
            self.job(f"{folder} pair", f"{folder}/left", f"{folder}/right", "--lock-delay=1m")
            cluster.ask("lock", f"{folder}/delayed", "--at-least=720h", "--", "true")
        if cluster.level >= 4:
            cluster.ask("once", f"{folder}/job", *PERIOD, "--", "true")
        if cluster.level >= 5:
            self.assertEqual(cluster.lockctl("once", f"{folder}/failing", *PERIOD, "--", "false").returncode, 1)
        if cluster.level >= 6:
            self.job(f"{folder} absent", f"{folder}/queue", is_waiter=True).send_signal(signal.SIGKILL)
            self.assertTrue(eventually(lambda: cluster.json("explain", f"{folder}/queue")["queue"][-1]["is_absent"]))
        if cluster.level >= 7:
            self.job(f"{folder} sibling", f"{folder}/table", "--mode=intent-exclusive")
            cluster.ask("unlock", f"{folder}/table", "--now")

    def take_leases(self):
        cluster = self.cluster
        cluster.ask("acquire", "lease/file", "--lease-file=job.lease", "--ttl=1h", "--owner=script")
        requests = [{"name": "lease/http", "ttl_ms": 3_600_000, "secret": "s" * 32}]
        if cluster.level >= 4:  # This has the longer handle.
            requests.append(requests[0] | {"name": "lease/limited", "max_hold_ms": 86_400_000})
        return [{"request": request, "grant": cluster.post("leases", request)} for request in requests]

    def test_record(self):
        cluster = self.cluster = SampleCluster(self, LEVEL)
        folder = cluster.folder
        for node in 0, 1:
            cluster.start(node, cluster.peers_flag(2))
        cluster.leader()
        expected = {}
        if LEVEL >= 2:
            (folder / "policy.toml").write_text(POLICY + "value_bytes = 4\n" * (LEVEL >= 3))  # That limit needs chunks.
            cluster.ask("policy", "set", "policy.toml")
            cluster.ask("settings", "set", "locks_max=4711")
            expected |= {"policy": cluster.ask("policy", "get"), "settings": cluster.json("settings", "get")}
        self.take_locks("early")
        expected["backup"] = {"locks": cluster.locks(), "digest": cluster.json("snapshot", "save", "backup")["digest"]}
        cluster.ask("member", "add", f"--peer={cluster.peers[2]}")
        cluster.start(2, f"--join={cluster.peers[0]}")
        self.assertTrue(eventually(lambda: [member["role"] for member in cluster.json("member", "list")] == ["voter"] * 3))
        cluster.ask("snapshot", "take", f"--endpoints={cluster.endpoints[0]}")
        self.take_locks("late")
        expected["leases"] = self.take_leases() if LEVEL >= 3 else []
        for _ in range(3):  # A node stores the commit index with later entries.
            cluster.ask("lock", "released", "--", "true")
        expected |= {"locks": cluster.locks(), "sessions": cluster.sessions()}
        if LEVEL >= 5:
            expected["jobs"] = json.loads(cluster.lockctl("jobs", "--json").stdout)
        cluster.leader()
        for node in cluster.nodes.values():  # All at once, so that none sees a client or a leader go.
            node.send_signal(signal.SIGSTOP)
        for node in range(3):
            cluster.kill(node)

        sample = folder / "sample"
        for node in KEPT:
            shutil.copytree(folder / str(node), sample / str(node), ignore=shutil.ignore_patterns("lock"))
        for name in "backup", *["job.lease"] * (LEVEL >= 3):
            shutil.copy(folder / name, sample)
        expected["digests"] = [cluster.replay(node) for node in KEPT]
        (sample / "expected.json").write_text(json.dumps(expected, indent=1))
        with tarfile.open(SAMPLES / f"level-{LEVEL}.tar.xz", "w:xz") as archive:
            for path in sorted(sample.iterdir()):
                archive.add(path, path.name)


if __name__ == "__main__":
    if len(sys.argv) != 2 or not sys.argv[1].isdigit():
        sys.exit(__doc__)
    LEVEL = int(sys.argv.pop())
    unittest.main()
