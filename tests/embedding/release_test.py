"""Tests what tools/release has written to build/dist, except the Debian packages. Run as root, under `unshare --net`."""
import json
import os
import pwd
import re
import shlex
import shutil
import socket
import struct
import subprocess
import tempfile
import threading
import unittest
import venv
import zipfile
from datetime import datetime, timezone
from pathlib import Path

from contents import check_contents

ROOT = Path(__file__).resolve().parents[2]
DIST = ROOT / "build/dist"
VERSION = subprocess.check_output([ROOT / "tools/release", "--version"], text=True).strip()
HOSTS = {f"n{i}.locks.test": f"127.0.0.1{i}" for i in (1, 2, 3)}


def run(*words, **options):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True, timeout=120, **options).stdout


def blocks(language, markdown):
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", markdown)


def download(name, folder):
    """Copies a file that SHA256SUMS lists."""
    assert name in (DIST / "SHA256SUMS").read_text().split(), f"SHA256SUMS lacks {name}"
    return shutil.copy(DIST / name, folder)


def serve_names(server):
    """Replies to queries for the IPv4 addresses of HOSTS."""
    while True:
        query, client = server.recvfrom(512)
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        address = HOSTS.get(".".join(labels))
        record = b""
        if address and query[at + 1:at + 3] == b"\0\1":
            record = struct.pack("!HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address)
        head = struct.pack("!5H", 0x8180 if address else 0x8183, 1, bool(record), 0, 0)
        server.sendto(query[:2] + head + query[12:at + 5] + record, client)


class Release(unittest.TestCase):
    def unpack(self, arch):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        run("tar", "-xf", DIST / f"lockd-{VERSION}-linux-{arch}.tar.gz", "--strip-components=1", "-C", folder)
        return folder

    def new_root(self, files):
        root = self.unpack("x86_64")
        (root / "etc").mkdir()
        for name, text in files.items():
            (root / "etc" / name).write_text(text)
        return root

    def check_cluster(self, root, programs=(["/bin/lockd"],) * 3, hosts=tuple(HOSTS)):
        """Runs three nodes with TLS. Each node leads once, and grants a lock."""
        inside = [shutil.which("chroot"), root]
        env = {"OPENSSL_CONF": "/etc/openssl.cnf"}
        run(*inside, "/bin/lockd", "certificates", "/tls", "--hosts", ",".join(hosts), "--clients=admin", env=env)
        peers = ",".join(f"{i}={host}:7421" for i, host in enumerate(hosts, 1))
        for i, (host, program) in enumerate(zip(hosts, programs), 1):
            node = self.enterContext(subprocess.Popen(
                [*inside, *program, f"--node-id={i}", f"--data-dir=/data{i}", f"--client-listen={host}:7420",
                 f"--peer-listen={host}:7421", f"--peers={peers}", "--segment-bytes=1MiB", "--log-level=error",
                 "--election-timeout-min=1s", "--election-timeout-max=2s",
                 "--cert=/tls/node.crt", "--key=/tls/node.key", "--cacert=/tls/authority.crt"], env=env))
            self.addCleanup(node.kill)
        env |= {"LOCKD_ENDPOINTS": ",".join(f"{host}:7420" for host in hosts), "LOCKD_AUTHORITY": "/tls/authority.crt",
                "LOCKD_CERTIFICATE": "/tls/admin.crt", "LOCKD_KEY": "/tls/admin.key"}
        lockctl = [*inside, "/bin/lockctl", "--timeout=30s"]
        lock = [*lockctl, "lock", "job", "--wait=30s", "--", "/bin/lockd", "--version"]
        self.assertIn("lockd", run(*lock, env=env))
        for i in (1, 2, 3):
            run(*lockctl, "transfer-leadership", str(i), env=env)
            self.assertIn("lockd", run(*lock, env=env))
        self.assertEqual(json.loads(run(*inside, "/bin/lockbench", "--seconds=1", "--rate=50", "--json", env=env))["errors"], 0)

    def test_contents(self):
        run("sha256sum", "--check", "SHA256SUMS", cwd=DIST)
        for arch in ("x86_64", "aarch64"):
            self.assertIn(f"linux-{arch}.tar.gz", (DIST / "SHA256SUMS").read_text())
            root = self.unpack(arch)
            run("sha256sum", "--check", "SHA256SUMS", cwd=root)
            check_contents(self, root, "/usr/local")
            self.assertIn("Apache", (root / "share/doc/lockd/licenses/libssl-dev").read_text())
            for name, section in (("lockd", 8), ("lockctl", 1), ("lockbench", 1), ("wal_dump", 1)):
                self.assertNotRegex(run("readelf", "-ld", root / "bin" / name), "INTERP|NEEDED")
                self.assertIn("Usage:", (root / f"share/man/man{section}/{name}.{section}").read_text())

    def test_the_commands_of_the_manual_give_three_nodes_and_a_scheduled_job(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        download(f"lockd-{VERSION}-linux-x86_64.tar.gz", folder)
        shutil.copy(DIST / "SHA256SUMS", folder)
        prefix = folder / "local"
        (prefix / "bin").mkdir(parents=True)
        for tool in ("date", "echo", "gzip", "sha256sum", "tar"):  # Nothing else is in PATH.
            (prefix / "bin" / tool).symlink_to(shutil.which(tool))
        page = (ROOT / "docs/install.md").read_text().replace("/usr/local", str(prefix)).replace("sudo ", "")
        install, start, job = blocks("sh", page)[:3]
        *variables, line = blocks("crontab", page)[0].splitlines()
        command = line.split(None, 5)[5].replace("\\%", "%")
        zone = f"NOON{datetime.now(timezone.utc).hour - 12}"  # The date must not change between the two runs.
        cron = shlex.join([shutil.which("env"), "-i", f"TZ={zone}", *variables, "/bin/sh", "-c", command])
        healthy = "until [[ $(lockctl health) == *'3 of 3 voters are up'* ]]; do :; done"
        [stop] = re.findall("`(kill .*?)`", page)
        script = "\n".join([install, start, job, healthy, cron, stop, "wait"])
        # After a failure, the nodes end with the namespace.
        output = run(shutil.which("unshare"), "--pid", "--mount-proc", "--kill-child", shutil.which("bash"), "-ec", script,
                     cwd=folder, env={"PATH": str(prefix / "bin"), "TZ": zone})
        self.assertEqual(output.count("report sent"), 1, output)
        check_contents(self, prefix, "/usr/local")

    def test_hosts_file_and_aarch64_among_x86_64(self):
        root = self.new_root({"hosts": "".join(f"{address} {host}\n" for host, address in HOSTS.items())})
        shutil.copy(self.unpack("aarch64") / "bin/lockd", root / "lockd-arm")
        qemu = shutil.which("qemu-aarch64")
        for file in [qemu, *(word for word in run("ldd", qemu).split() if word.startswith("/"))]:
            run("cp", "--parents", file, root)
        self.check_cluster(root, (["/bin/lockd"], ["/bin/lockd"], [qemu, "/lockd-arm"]))

    def test_dns_in_an_empty_root_whose_configuration_names_modules(self):
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind(("127.0.0.53", 53))
        threading.Thread(target=serve_names, args=(server,), daemon=True).start()
        self.check_cluster(self.new_root({
            "resolv.conf": "nameserver 127.0.0.53\nsearch other.test test\noptions ndots:5\n",  # as in a Kubernetes pod
            "nsswitch.conf": "hosts: mdns4_minimal [NOTFOUND=return] resolve myhostname\n",
            "openssl.cnf": "config_diagnostics = 1\nopenssl_conf = a\n[a]\nproviders = b\n[b]\nfips = c\n[c]\nactivate = 1\n"}),
            hosts=["n1.locks", "n2.locks", "n3.locks.test"])

    def test_hosts_file_in_an_empty_root(self):
        self.check_cluster(self.new_root({"hosts": "".join(f"{address} {host}\n" for host, address in HOSTS.items())}))

    def check_user_time_and_locale(self, inside, root, operator, zone, offset_hours):
        """Runs the programs below `root` after the words `inside`. Only the log's times may depend on the environment."""
        for locale in ("C.UTF-8", "de_DE.UTF-8", "no such locale"):
            env = {"TZ": zone, "LC_ALL": locale}
            data = f"{root}/data/{locale}"
            lockd = [*inside, f"{root}/bin/lockd", f"--data-dir={data}", "--segment-bytes=1MiB", "--audit=-"]
            lockctl = [*inside, f"{root}/bin/lockctl", "--timeout=30s"]
            self.assertIn("sessions-max = 200000 ", run(*lockd, "--check-config", env=env))
            with subprocess.Popen(lockd, env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as node:
                try:
                    lock = json.loads(run(*lockctl, "lock", "größe", "--", f"{root}/bin/lockctl", "get", "größe", "--json", env=env))
                    self.assertRegex(lock["owner_id"], rf"^{socket.gethostname()}:\d+$")
                    self.assertEqual(lock["lock_id_text"], "größe")
                    # The command revokes its own lock, and the audit log names the user who did.
                    holder = subprocess.run([*lockctl, "lock", "job", "--", f"{root}/bin/lockctl", "unlock", "job", "--now"],
                                            env=env, capture_output=True, text=True, check=False, timeout=120)
                finally:
                    node.terminate()
                audit, log = node.communicate(timeout=120)
            self.assertEqual(node.returncode, 0, log)
            self.assertIn(f"{operator}@{socket.gethostname()}", audit, holder.stderr)
            for stamp, expected in ((log[:19], offset_hours), (json.loads(audit.splitlines()[0])["time"][:19], 0)):
                ahead = datetime.fromisoformat(stamp).replace(tzinfo=timezone.utc) - datetime.now(timezone.utc)
                self.assertEqual(round(ahead.total_seconds() / 3600), expected, stamp)

    def test_user_time_and_locale_in_an_empty_root(self):
        modules = {"nsswitch.conf": "passwd: sss systemd\n"}
        users = {"passwd": "lockd:x:7420:7420::/:/bin/false\n"}
        # Without its file, a zone's name means UTC.
        for files, operator, zone, hours in (({}, "user 7420", "Asia/Tokyo", 0), (modules | users, "lockd", "JST-9", 9),
                                             (modules | {"passwd": ""}, "user 7420", "", 0)):
            root = self.new_root(files)
            root.chmod(0o755)
            run("install", "-d", "-o", "7420", root / "data")
            self.check_user_time_and_locale([shutil.which("chroot"), "--userspec=7420:7420", root], "", operator, zone, hours)

    def test_user_time_and_locale_on_this_host(self):
        root = self.unpack("x86_64")
        (root / "data").mkdir()
        self.check_user_time_and_locale([], root, pwd.getpwuid(os.getuid()).pw_name, "Asia/Tokyo", 9)

    def test_compare_explains_that_it_is_missing(self):
        done = subprocess.run([self.unpack("x86_64") / "bin/lockbench", "compare"], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 127)
        self.assertIn("build it in a checkout", done.stderr)


class Clients(unittest.TestCase):
    """Installs each package in an empty folder, and takes a lock from the node of the tar file."""

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        run("tar", "-xf", download(f"lockd-{VERSION}-linux-x86_64.tar.gz", folder), "--strip-components=1", cwd=folder)
        node = cls.enterClassContext(subprocess.Popen(
            ["bin/lockd", "--api-listen=127.0.0.1:7423", "--segment-bytes=1MiB", "--log-level=error"], cwd=folder))
        cls.addClassCleanup(node.kill)
        run("bin/lockctl", "--timeout=60s", "lock", "ready", "--", "true", cwd=folder)

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_here(self, *words):
        return run(*words, cwd=self.folder, env={"PATH": os.environ["PATH"], "HOME": str(self.folder)})

    def check_python(self, name):
        venv.create(self.folder / "venv", system_site_packages=True, symlinks=True)  # for pip and protobuf
        python = self.folder / "venv/bin/python"
        self.run_here(python, "-m", "pip", "install", "--no-index", "--no-build-isolation", download(name, self.folder))
        [package] = self.folder.glob("venv/lib/*/site-packages/lockd")
        described = package.with_name(f"lockd-{VERSION}.dist-info")
        self.assertTrue((package / "py.typed").is_file() and any(described.rglob("LICENSE")))
        [example] = blocks("python", (described / "METADATA").read_text())
        self.assertRegex(self.run_here(python, "-c", example + "print(lockd.__version__)"), rf"^locked with token \d+\n{VERSION}\n$")

    def test_python_wheel(self):
        self.check_python(f"lockd-{VERSION}-py3-none-any.whl")

    def test_python_source_distribution(self):
        self.check_python(f"lockd-{VERSION}.tar.gz")

    def test_npm(self):
        (self.folder / "package.json").write_text("{}")
        self.run_here("npm", "install", "--offline", "--no-audit", download(f"lockd-client-{VERSION}.tgz", self.folder))
        self.assertTrue((self.folder / "node_modules/lockd-client/LICENSE").is_file())
        self.assertRegex(self.run_here("node", "--input-type=module", "--eval", """
            import {Client} from "lockd-client";
            const client = new Client({endpoints: "http://127.0.0.1:7423"});
            await client.withLock("invoices", lock => console.log(`locked with token ${lock.token}`));
            """), r"^locked with token \d+\n$")

    def test_java(self):
        name = f"lockd-client-{VERSION}"
        for kind, member in (("-sources", "lockd/Hold.java"), ("-javadoc", "lockd/Hold.html"), ("", "lockd/Hold.class")):
            with zipfile.ZipFile(download(f"{name}{kind}.jar", self.folder)) as jar:
                self.assertLessEqual({member, "META-INF/LICENSE"}, set(jar.namelist()))
                self.assertIn(f"Implementation-Version: {VERSION}\r\n", jar.read("META-INF/MANIFEST.MF").decode())
                readme = jar.read("META-INF/README.md").decode()
        download(f"{name}.pom", self.folder)
        repository = self.folder / "repository"
        shutil.copytree("/usr/share/maven-repo", repository, copy_function=os.symlink)  # for the plugin
        [install] = blocks("sh", readme)
        self.run_here(*shlex.split(install.replace("\\\n", "")), "--offline", "--quiet", f"-Dmaven.repo.local={repository}")
        installed = repository / "lockd/lockd-client" / VERSION
        self.assertEqual(len(list(installed.glob("*.jar"))), 3)
        (self.folder / "Invoices.java").write_text(*blocks("java", readme))
        self.assertRegex(self.run_here("java", "-cp", installed / f"{name}.jar", "Invoices.java"), r"^locked with token \d+\n$")


if __name__ == "__main__":
    assert run("ip", "-o", "link", "show", "up") == "", "run this under unshare --net"
    run("ip", "link", "set", "lo", "up")
    unittest.main()
