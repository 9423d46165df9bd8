"""A setting is understood or reported. A file that a release accepted still starts the node."""
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import pki
from nodes import BIN, TIMEOUT, Cluster, Node, eventually, free_address
from setting_cases import setting_cases

del os.environ["LOCKD_BIN"]  # A node would warn of it.

TLS = "certificate = node.crt\nkey = node.key\nauthority = authority.crt\n"
ALONE = "tls = optional\npeers = 1=localhost:1\n"
HTTP = "http-listen = 127.0.0.1:0\n"

# The file, and the start of its only warning.
DOUBTFUL = (
    (f"metric-prefixes = jobs/ billing/\n{HTTP}", 'metric-prefixes: "jobs/ billing/" is one prefix'),
    (f'metric-prefixes = "a/, jobs/ billing/"\n{HTTP}', 'metric-prefixes: "jobs/ billing/" is one prefix'),
    (f"metric-prefixes = jobs/;billing/\n{HTTP}", 'metric-prefixes: "jobs/;billing/" is one prefix'),
    (f"metric-prefixes = jobs/*/daily/\n{HTTP}", 'metric-prefixes: "jobs/*/daily/" is matched literally'),
    (f"metric-prefixes = jobs/ ; billing/\n{HTTP}", 'metric-prefixes: "; billing/" is ignored, because ; starts a comment'),
    (f"http-hosts = a ; b\n{HTTP}", 'http-hosts: "; b" is ignored'),
    ("peers = 1=localhost:1,2=localhost:2 ; 3=localhost:3", 'peers: "; 3=localhost:3" is ignored'),
    ("peers = [1=localhost:1 ; 2=localhost:2\n3=localhost:3]", 'peers: "; 2=localhost:2" is ignored'),
    ("peers = 1=localhost 2=localhost:2", 'peers: "localhost 2=localhost" is used as one host name'),
    ("join = $SEED:1\nnode-id = 4\nclient-advertise = a:1\ntls = optional", 'join: "$SEED" is used as one host name'),
    (f"client-advertise = a,b:1\n{ALONE}", 'client-advertise: "a,b" is used as one host name'),
    ("peer-advertise = ${POD}:1\n" + ALONE, 'peer-advertise: "${POD}" is used as one host name'),
    (f"node-identities = a.test b.test\n{TLS}", 'node-identities: "a.test b.test" is one name'),
    ("cluster-name = prod ; node-id = 2", 'cluster-name: "; node-id = 2" is ignored'),
    ("cluster-name = prod node-id = 2", 'cluster-name: "prod node-id = 2" is one value'),
    ("cluster-name = prod;", 'cluster-name: "prod;" includes its last character'),
    ("data-dir = data --node-id 2", 'data-dir: "data --node-id 2" is one value'),
    ('data-dir = "data-$HOSTNAME"', 'data-dir: "data-$HOSTNAME" is used literally'),
    ("data-dir =", "data-dir is empty, so the default ./lockd-data applies"),
    ("[lockd] node-id = 2", '"node-id = 2" after the section is ignored'),
    ("audit = off", 'audit: "off" is the name of a file'),
    ("tls = required", "tls: does not turn TLS on"),
    ("client-certificates = required", "client-certificates: does not turn TLS on"),
    ("metric-prefixes = jobs/", "metric-prefixes: has no effect without --http-listen"),
    ("metric-jobs = report", "metric-jobs: has no effect without --http-listen"),
    (f"metric-jobs = report billing\n{HTTP}", 'metric-jobs: "report billing" is one name'),
    (f"metric-jobs = billing/\n{HTTP}", 'metric-jobs: "billing/" is the name of one job'),
    ("http-hosts = a", "http-hosts: has no effect without --http-listen"),
)
CLEAR = (
    f"metric-prefixes = jobs/, my\\x20jobs/, # billing/\n{HTTP}",
    "peers = [\n1=localhost:1, # the first\n; 2=localhost:2\n3=[::1]:3] ;",
    f"node-identities = Lock Service, spiffe://a.test/lockd\ntls = required\n{TLS}",
    '[lockd] ; all\ncluster-name = "blue # team" ; the name\nheartbeat = 40ms # heartbeat = 50ms',
    "[lockd]# all\ncluster-name = blue team\naudit = ./off\njoin =\nsessions-max = 5",
)


class NewNodeTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        ca = pki.Authority()
        pki.write(self.folder / "authority.crt", ca.pem)
        ca.node().save(self.folder, "node")
        self.command = [BIN / "lockd", "--config=conf", f"--client-listen={free_address(self)}",
                        f"--peer-listen={free_address(self)}", "--segment-bytes=1MiB", "--client-connections-max=100"]

    def check(self, text, **variables):
        (self.folder / "conf").write_text(text)
        return subprocess.run([*self.command, "--check-config"], cwd=self.folder, env=os.environ | variables,
                              capture_output=True, text=True, check=False, timeout=TIMEOUT)

    def test_a_doubtful_file_passes_with_a_warning(self):
        for text, warning in DOUBTFUL:
            with self.subTest(text):
                done = self.check(text)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertRegex(done.stderr, rf"\Alockd: warning: conf:1: {re.escape(warning)}.*\n\Z")

    def test_a_clear_file_has_no_warning(self):
        for text in CLEAR:
            with self.subTest(text):
                done = self.check(text)
                self.assertEqual((done.returncode, done.stderr), (0, ""))

    def test_a_variable_keeps_what_the_file_would_remove(self):
        for value, cause in (('"data"', "includes its quotes"), ("data\r", "includes the whitespace"),
                             ("data # the log", "seems to include a comment")):
            with self.subTest(value):
                done = self.check("node-id = 1", LOCKD_DATA_DIR=value)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertRegex(done.stderr, f"warning: LOCKD_DATA_DIR: .*{cause}")

    def test_the_node_starts_with_the_same_warning_and_the_released_meaning(self):
        checked = self.check(f"metric-prefixes = jobs/ billing/ ; a/\n{HTTP}")
        self.assertIn('metric-prefixes = "jobs/ billing/" ', checked.stdout)
        node = Node(self, self.folder, *self.command).await_log("clients at")
        for cause in ("is one prefix", "; starts a comment"):
            self.assertIn(cause, checked.stderr)
            self.assertIn(cause, node.log())

    def test_durations_follow_the_common_grammar(self):
        units = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000}
        for text, result in [*setting_cases("duration"), *((text, "refused") for text, _ in setting_cases("seconds"))]:
            with self.subTest(text):
                done = self.check(f"start-retry = {text}")
                shown = re.search(r"(?m)^start-retry = (\d+)(\w+) +# conf", done.stdout)
                self.assertEqual(str(int(shown[1]) * units[shown[2]]) if shown else "refused", result)
                if text and not shown:
                    self.assertIn("is not a duration", done.stderr)


class UsedDirectoryTest(unittest.TestCase):
    def check(self, cluster, *flags):
        by_name = {word.split("=")[0]: word for word in (*cluster.nodes[0].args[1:], *flags)}
        done = subprocess.run([BIN / "lockd", *by_name.values(), "--check-config"], cwd=cluster.folder, capture_output=True,
                              text=True, check=False, timeout=TIMEOUT)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr

    def test_initial_limits_do_not_change_a_cluster(self):
        cluster = Cluster(self, 1, "--segment-bytes=1MiB", "--locks-max=50")
        advice = "--sessions-max applies only to a new cluster; to change the limit, run lockctl settings set sessions_max=7"
        self.assertIn(advice, self.check(cluster, "--sessions-max=7"))
        cluster.stop(0)
        cluster.start(0, "--sessions-max=7")
        self.assertTrue(eventually(lambda: f"the cluster's limit is 200000, and {advice}" in cluster.log(0)))
        cluster.ask("settings", "set", "sessions_max=7")
        cluster.stop(0)
        self.assertNotIn("--locks-max", cluster.log(0))

    def test_peers_do_not_add_a_member(self):
        cluster = Cluster(self, 2, "--segment-bytes=1MiB")
        cluster.ask("lock", "a", "--", "true")
        peers = f"--peers=1={cluster.peers[0]},2={cluster.peers[1]},3={free_address(self)}"
        for node in range(2):
            cluster.stop(node)
        self.assertEqual(self.check(cluster), "")
        self.assertIn("never members (3), and does not add them", self.check(cluster, peers))


unittest.main()
