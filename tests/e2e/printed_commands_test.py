"""Pastes the commands that lockd and lockctl print into a shell.

The cluster has TLS and a policy, no node listens on 127.0.0.1, and the paths and the cluster name need quoting.
"""
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, TIMEOUT, Node, eventually, free_address

DRILL = Path(__file__).parents[2] / "tools/package/lockd-restore-drill"
TLS = "Jo's $tls"
CLUSTER = "blue; team \u00e4"
HOSTS = [f"127.0.0.{number}" for number in range(2, 6)]
NODE_TLS = ["--certificate", f"{TLS}/node.crt", "--key", f"{TLS}/node.key", "--authority", f"{TLS}/authority.crt"]
POLICY = """[[rule]]
who = ["admin"]
may = ["lock", "watch", "read", "unlock", "members", "snapshot", "policy"]
names = [""]
"""


class Operator(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.shell = {"PATH": f"{BIN}:{os.environ['PATH']}", "LOCKD_SEGMENT_BYTES": "1MiB",
                      **{name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}}
        self.exported = {}  # the variables of the operator's shell
        self.logs = 0

    def attempt(self, *words, environment=None):
        return subprocess.run(words, cwd=self.folder, env={**self.shell, **(self.exported if environment is None else environment)},
                              capture_output=True, text=True, check=False, timeout=2 * TIMEOUT)

    def succeed(self, *words, environment=None):
        done = self.attempt(*words, environment=environment)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}")
        return done.stdout

    def paste(self, line, environment=None):
        return self.succeed("bash", "-c", line, environment=environment)

    def start(self, *words, environment=None):
        self.logs += 1
        node = Node(self, self.folder, *words, log=f"log{self.logs}", env={**self.shell, **(environment or {})})
        self.addCleanup(node.wait)
        self.addCleanup(node.terminate)  # If the process is lockctl, it then ends its command.
        return node

    def start_pasted(self, line, environment=None):
        return self.start("bash", "-c", f"exec {line}", environment=environment)

    def find(self, pattern, text):
        self.assertRegex(text, pattern)
        return re.search(pattern, text)[1]

    def await_log(self, process, pattern):
        eventually(lambda: re.search(pattern, process.log()) or process.poll() is not None)
        return self.find(pattern, process.log())


class ClusterTest(Operator):
    def setUp(self):
        super().setUp()
        # The printed commands use the port below the peer port. Other runs of this test reserve only even ports too.
        port = 1
        while port % 2:
            port = int(free_address(self).split(":")[1])
        self.peers = [f"{host}:{port}" for host in HOSTS]
        self.clients = [f"{host}:{port - 1}" for host in HOSTS]
        self.succeed("lockd", "certificates", TLS, "--hosts", ",".join(HOSTS), "--clients", "admin")
        self.first = self.start("lockd", *self.node_flags(0), *NODE_TLS, "--client-certificates=optional")
        self.exported = {"LOCKD_ENDPOINTS": self.clients[0], "LOCKD_AUTHORITY": f"{TLS}/authority.crt",
                         "LOCKD_CERTIFICATE": f"{TLS}/admin.crt", "LOCKD_KEY": f"{TLS}/admin.key"}
        (self.folder / "policy.toml").write_text(POLICY + self.lockctl("policy", "token", "admin", "admin.token"))
        self.lockctl("policy", "set", "policy.toml")

    def node_flags(self, index):
        return ["--node-id", str(index + 1), "--cluster-name", CLUSTER, "--data-dir", f"data {index}",
                "--client-listen", self.clients[index], "--peer-listen", self.peers[index]]

    def lockctl(self, *words, environment=None):
        return self.succeed("lockctl", "--timeout=60s", *words, environment=environment)

    def await_voter(self, node_id, node):
        def votes():
            members = json.loads(self.lockctl("member", "list", "--json"))
            return any(member["node_id"] == str(node_id) and member["role"] == "voter" for member in members)

        eventually(lambda: votes() or node.poll() is not None)
        self.assertTrue(votes(), node.log())

    def add(self, index, environment=None):
        return self.find(r"(?m)^  (lockd .*)$", self.lockctl("member", "add", self.peers[index], environment=environment))

    def test_member_add_and_rejoin(self):
        # The operator's variables name a client certificate, which the printed flags must override.
        line = self.add(1)
        self.assertRegex(line, r"--crl .*authority\.crl")
        second = self.start_pasted(line, self.exported)
        self.await_voter(2, second)
        with_token = {name: self.exported[name] for name in ("LOCKD_ENDPOINTS", "LOCKD_AUTHORITY")}
        with_token["LOCKD_TOKEN_FILE"] = "admin.token"
        self.await_voter(3, self.start_pasted(self.add(2, with_token)))
        self.lockctl("health", "--endpoint", self.clients[2], environment=with_token)

        second.stop()
        self.assertTrue(eventually(lambda: "member_down" in self.attempt("lockctl", "status", "--json").stdout))
        mistyped = self.attempt("lockctl", "member", "remove", "3")
        self.assertEqual(mistyped.returncode, 4, mistyped.stderr)
        self.assertRegex(mistyped.stderr, "without a majority.*node 2")
        refused = self.attempt("bash", "-c", f"{line} --rejoin")
        self.paste(self.find(r"\((lockctl member remove \d+)\)", refused.stderr))
        line = self.add(1).replace("./lockd-data-4", "./lockd-data-2")
        self.await_voter(4, self.start_pasted(f"{line} --rejoin"))

    def test_a_revoked_certificate_is_not_taken_for_a_usable_one(self):
        self.succeed("lockd", "certificates", TLS, "--revoke", "admin")
        hint = self.find("is revoked.* with (--renew admin)", self.succeed("lockd", "certificates", TLS, "--clients", "admin"))
        self.succeed("lockd", "certificates", TLS, *hint.split())
        self.assertNotIn("revoked", self.succeed("lockd", "certificates", TLS, "--clients", "admin"))

    def test_a_joiner_that_was_not_added(self):
        joiner = self.start("lockd", *self.node_flags(1), *NODE_TLS, "--join", self.peers[0])
        self.paste(self.await_log(joiner, r"(lockctl member add --peer .*)\n"))
        self.await_voter(2, joiner)

    def test_a_joiner_without_tls_logs_what_it_lacks(self):
        self.add(1)
        joiner = self.start("lockd", *self.node_flags(1), "--join", self.peers[0])
        self.await_log(joiner, "(accepts only TLS; start the connecting node with --certificate)")

    def test_salvage_and_restore(self):
        self.first.stop()
        salvaged = self.succeed("lockd", "salvage", "data 0", "backup", "--accept-lost-grants")
        self.assertIn("--peers", self.paste(self.find(r"see (lockd restore --help)", salvaged)))
        # The three nodes get their settings from flags, from variables and from a file.
        peers = ",".join(f"{index + 1}={self.peers[index + 1]}" for index in range(3))
        settings = [{"node-id": str(index + 1), "data-dir": f"new {index}", "cluster-name": CLUSTER, "peers": peers,
                     "audit": f"-audit{index}", **{flag[2:]: path for flag, path in zip(NODE_TLS[::2], NODE_TLS[1::2])}}
                    for index in range(3)]
        (self.folder / "my.conf").write_text("".join(f'{name} = "{value}"\n' for name, value in settings[2].items()))
        variables = {"LOCKD_" + name.upper().replace("-", "_"): value for name, value in settings[1].items()}
        flags = [f"--{name}={value}" for name, value in settings[0].items()] + ["--allow-open-data-dir"]
        for words, environment in ((flags, {}), ([], variables), (["--config", "my.conf"], {})):
            restored = self.succeed("lockd", "restore", "backup", *words, environment=environment)
            self.start_pasted(self.find(r"(?m)^  (lockd .*)$", restored))
        for endpoint in self.clients[1:]:
            self.lockctl("lock", "a", "--endpoints", endpoint, "--", "true")
        self.assertIn("admin", self.lockctl("policy", "get", "--endpoints", self.clients[1]))
        without_tls = self.succeed("lockd", "restore", "backup", "--data-dir=other", environment={})
        self.assertIn("--certificate /etc/lockd/node.crt", without_tls)

    def test_a_restore_in_the_shell_of_an_administrator(self):
        self.lockctl("snapshot", "save", "backup")
        self.first.stop()
        settings = {"node-id": "1", "peers": f"1={self.peers[0]}", **dict(zip(("certificate", "key", "authority"), NODE_TLS[1::2]))}
        (self.folder / "my.conf").write_text("".join(f'{name} = "{value}"\n' for name, value in settings.items()))
        for number, environment in enumerate((self.exported, {})):
            restored = self.succeed("lockd", "restore", "backup", "--config=my.conf", f"--data-dir=new{number}",
                                    environment=environment)
            node = self.start_pasted(self.find(r"(?m)^  (lockd .*)$", restored), self.exported)
            self.await_log(node, "(clients at)")
            self.lockctl("lock", "a", "--", "true")
            node.stop()
        without_file = self.succeed("lockd", "restore", "backup", "--data-dir=other")
        self.assertIn("--certificate /etc/lockd/node.crt", without_file)
        self.assertNotIn("admin", without_file)

    def test_a_restore_over_a_node_that_had_joined(self):
        self.lockctl("snapshot", "save", "backup")
        (self.folder / "my.conf").write_text(f"join = {self.peers[1]}\n")
        flags = [*self.node_flags(0), *NODE_TLS, "--config=my.conf", f"--peers=1={self.peers[0]}"]

        def refuse(status, why, *words):
            done = self.attempt("lockd", "restore", *words)
            self.assertEqual(done.returncode, status, done.stderr)
            self.assertIn(why, done.stderr)
            self.assertEqual(list(self.folder.glob("*.old-*")), [])

        refuse(10, "in use", "backup", *flags, "--move-aside")
        self.first.stop()
        refuse(12, "--move-aside", "backup", *flags)
        refuse(2, "--peers", "backup", *flags[:-1], "--move-aside")
        refuse(14, "policy.toml", "policy.toml", *flags, "--move-aside")
        refuse(12, "left alone", "backup", "--data-dir", TLS, "--move-aside")
        restored = self.succeed("lockd", "restore", "backup", *flags, "--move-aside")
        self.assertIn("lists other nodes in `peers`", restored)
        self.assertTrue((self.folder / self.find(r"now in (.*)\. Never", restored) / "wal").is_dir())
        self.await_log(self.start_pasted(self.find(r"(?m)^  (lockd .*)$", restored)), "(clients at)")
        self.lockctl("lock", "a", "--", "true")
        self.assertNotIn("old data", self.succeed("lockd", "restore", "backup", "--data-dir=new", "--move-aside"))

    def test_the_hints_of_lockctl(self):
        flags = [f"--{name[6:].lower()}={value}" for name, value in self.exported.items()]
        forgotten = self.attempt("lockctl", "lock", *flags, "a b", "echo", "it's", environment={})
        self.assertEqual(self.paste(self.find(r"before the command: (.*) \(see", forgotten.stderr), {}), "it's\n")
        self.paste(self.find(r"\(see (lockctl .*--help)\)", forgotten.stderr))
        for words, pattern in ((["member", "remove", "9"], r"\((lockctl [^)]*)\)"),
                               (["transfer-leadership", "9"], r"\((lockctl status)"),
                               (["session", "end", "99"], r"\((lockctl sessions)"),
                               (["settings", "get", "xxxxxxxxxxxx"], r"(lockctl settings get) lists")):
            self.paste(self.find(pattern, self.attempt("lockctl", *words).stderr))

        self.start("lockctl", "lock", "b", "--ttl=60s", "--", "sleep", "300", environment=self.exported)
        self.assertTrue(eventually(lambda: json.loads(self.lockctl("get", "b", "--json"))["status"] == "held"))
        self.start("lockctl", "lock", "a", "b", "--", "true", environment=self.exported)
        self.assertTrue(eventually(lambda: json.loads(self.lockctl("get", "b", "--json"))["waiters"] == 1))
        refused = self.attempt("lockctl", *flags, "unlock", "a", environment={})
        self.assertIn("session", self.paste(self.find(r"(lockctl session end .*)", refused.stderr), {}))

    def test_backups_into_a_new_directory_and_the_installed_drill(self):
        self.lockctl("snapshot", "save", "--keep", "14", "my backups")
        self.assertEqual((self.folder / "my backups").stat().st_mode & 0o777, 0o700)
        self.assertIn("its parent must exist", self.attempt("lockctl", "snapshot", "save", "--keep", "14", "a/b").stderr)
        prefix = self.folder / "bin"
        prefix.mkdir()
        shutil.copy(DRILL, prefix)
        for program in ("lockd", "lockctl"):
            (prefix / program).symlink_to(BIN / program)
        self.assertIn("restored", self.succeed(prefix / DRILL.name, "my backups", environment={"PATH": "/usr/bin:/bin"}))


class SingleNodeTest(Operator):
    def setUp(self):
        super().setUp()
        self.shell |= {"LOCKD_CLIENT_LISTEN": free_address(self), "LOCKD_PEER_LISTEN": free_address(self)}

    def test_the_example_of_lockd_certificates(self):
        create, start = re.findall(r"(?m)^  (lockd .*)$", self.succeed("lockd", "certificates", "--help").split("Example")[1])[:2]
        self.paste(create)
        self.await_log(self.start_pasted(start), "(clients at)")

    def test_chmod_for_a_world_writable_directory(self):
        for name in ("my data", "Jo's d\u00e4ta\\"):
            (self.folder / name).mkdir()
            for check in ([], ["--check-config"]):
                (self.folder / name).chmod(0o777)
                self.paste(self.find(r"run (chmod .*) \(or", self.attempt("lockd", "--data-dir", name, *check).stderr))
                self.succeed("lockd", "--data-dir", name, "--check-config")


unittest.main()
