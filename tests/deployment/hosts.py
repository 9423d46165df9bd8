"""Debian hosts that systemd boots, in private namespaces on a bridge without an uplink.

Needs root, debootstrap and systemd-nspawn.

    image = debian_image(["curl"])  # first, because it may need the network
    enter_namespaces()
    with Host(image, "node-a", "10.0.0.1") as host:
        host.run("systemctl is-system-running")

The hosts' files are in memory, because the upper layer of an overlay cannot be on another overlay, as /tmp is in a
container. The hosts know each other by name. The calling program is on their network too, at BRIDGE_ADDRESS.

To get a shell on the running host NAME from another terminal:

    nsenter --all --target "$(pgrep --parent "$(pgrep -f '^systemd-nspawn .*--machine=NAME ')")" bash
"""
import ctypes
import fcntl
import hashlib
import os
import platform
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path

BRIDGE_ADDRESS = "10.0.0.254"
TIMEOUT = 300.0
BASE_PACKAGES = ["dbus", "iproute2", "systemd", "systemd-sysv"]
ENVIRONMENT = {"PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LC_ALL": "C.UTF-8",
               "DEBIAN_FRONTEND": "noninteractive"}
CGROUPS = Path("/sys/fs/cgroup")
STATE = Path("/run/hosts")
NAMES = STATE / "names"  # /etc/hosts of every host
CLONE_NEWNS, CLONE_NEWCGROUP, CLONE_NEWPID, CLONE_NEWNET = 0x00020000, 0x02000000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG = 1

BUILD_IMAGE = r"""
suite=$1 installed=$2 installable=$3
mkdir tree
mount -t tmpfs -o mode=755 none tree
debootstrap --variant=minbase "$suite" tree "$(apt-get indextargets --format '$(REPO_URI)' | head -n 1)"
mount -t proc proc tree/proc
printf 'APT::Install-Recommends "false";\nAPT::Get::Assume-Yes "true";\n' >tree/etc/apt/apt.conf.d/90unattended
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin tree/usr/sbin/policy-rc.d
chroot tree sh -ec "apt-get install $installed; apt-get clean; apt-get install --download-only $installable"
# These would change the shared kernel, or start work at a random time.
chroot tree systemctl mask systemd-sysctl.service systemd-modules-load.service systemd-binfmt.service console-getty.service \
  apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service fstrim.timer
rm -f tree/usr/sbin/policy-rc.d tree/etc/hostname tree/var/lib/dbus/machine-id
truncate --size=0 tree/etc/machine-id tree/etc/resolv.conf
tar --create --file=image.tar --directory=tree --numeric-owner --one-file-system --exclude='./dev/*' .
"""


def debian_image(installed: Sequence[str] = (), installable: Sequence[str] = ()) -> Path:
    """Returns an archive of this machine's Debian release with the packages `installed`, from the cache if possible.

    The packages `installable` are only downloaded, so that `apt install` works for them on a host.
    """
    arguments = [platform.freedesktop_os_release()["VERSION_CODENAME"], " ".join(sorted({*BASE_PACKAGES, *installed})),
                 " ".join(sorted(set(installable)))]
    key = hashlib.sha256(repr([BUILD_IMAGE, arguments]).encode()).hexdigest()[:16]
    image = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / f"lockd/hosts/{key}.tar"
    image.parent.mkdir(parents=True, exist_ok=True)
    with image.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Another test may be building the same image.
        if image.exists():
            return image
        with tempfile.TemporaryDirectory(dir=image.parent) as folder:
            build = subprocess.run(["unshare", "--mount-proc", "--pid", "--kill-child", "sh", "-ec", BUILD_IMAGE, "-", *arguments],
                                   cwd=folder, env={**os.environ, **ENVIRONMENT, "TMPDIR": "/tmp"}, stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
            if build.returncode != 0:
                raise RuntimeError(f"cannot build the hosts' image:\n{build.stdout[-4000:]}")
            Path(folder, "image.tar").rename(image)
    return image


def _shell(script: str, *arguments: str | Path) -> None:
    subprocess.run(["sh", "-ec", script, "-", *arguments], env=ENVIRONMENT, check=True)


def _unshare(flags: int) -> None:
    if ctypes.CDLL(None, use_errno=True).unshare(flags) != 0:
        raise OSError(ctypes.get_errno(), "cannot create namespaces; the hosts need root")


def _remove_cgroup(cgroup: Path) -> None:
    deadline = time.monotonic() + TIMEOUT
    while "populated 1" in (cgroup / "cgroup.events").read_text() and time.monotonic() < deadline:
        time.sleep(0.05)
    for folder, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(folder)


def enter_namespaces() -> None:
    """Continues in a child process with its own network, mounts and processes, which all end with it.

    The parent removes the hosts' cgroups afterwards, and exits with the child's status. Call this before starting a thread.
    """
    _unshare(CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWNET)
    # The tmpfs is in between because the kernel does not mount a file system directly over itself.
    _shell(f"""mount --make-rprivate /
               mount --no-mtab -t tmpfs -o mode=755 none /run
               mount -t tmpfs none {CGROUPS}
               mount -t cgroup2 none {CGROUPS}""")
    cgroup = Path(tempfile.mkdtemp(prefix="lockd-hosts-", dir=CGROUPS))
    cgroup.chmod(0o755)
    sys.stdout.flush()
    _unshare(CLONE_NEWPID)
    if child := os.fork():
        for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda *_: os.kill(child, signal.SIGKILL))
        end = os.waitid(os.P_PID, child, os.WEXITED | os.WNOWAIT)  # The id stays valid for a late signal.
        _remove_cgroup(cgroup)
        os._exit(end.si_status if end and end.si_code == os.CLD_EXITED else 1)
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    (cgroup / "cgroup.procs").write_text("0")
    _unshare(CLONE_NEWNS | CLONE_NEWCGROUP)
    _shell(f"""mount -t proc proc /proc
               umount {CGROUPS}
               mount -t cgroup2 none {CGROUPS}
               mkdir {STATE}
               echo 127.0.0.1 localhost >{NAMES}
               ip link set lo up
               ip link add hosts address 02:00:00:00:00:01 up type bridge
               ip address add {BRIDGE_ADDRESS}/24 dev hosts""")


class Host:
    """A host whose interface eth0 has an address in 10.0.0.0/24. It runs for the duration of a `with` block.

    `name` has at most 12 characters. `options` are for systemd-nspawn, such as --bind-ro=SOURCE:TARGET, --tmpfs=PATH or
    --capability=NAME, and so are the `variables`. Files can be placed below `root` before the host boots.
    """

    def __init__(self, image: Path, name: str, address: str, options: Sequence[str] = (),
                 variables: dict[str, str] | None = None) -> None:
        self.name, self.address = name, address
        self._options, self._variables = options, variables or {}
        self._folder = STATE / f"host-{name}"
        self._cgroup = CGROUPS / name
        self._nspawn: subprocess.Popen[bytes] | None = None
        self.root = self._folder / "root"
        self.root.mkdir(parents=True)
        tree = STATE / image.stem
        if not tree.exists():
            _shell('mkdir "$1"; tar --extract --numeric-owner --directory="$1" --file="$2"', tree, image)
        # A later host at the same address gets the same MAC address, so the ARP caches of the others stay valid.
        mac = "02:00:" + bytes(map(int, address.split("."))).hex(":")
        _shell(f"""cd {self._folder}
                   mkdir -m 755 upper work
                   mount -t overlay -o lowerdir={tree},upperdir=$PWD/upper,workdir=$PWD/work none root
                   touch root/root/.exported
                   echo {address} {name} >>{NAMES}
                   ip netns add {name}
                   ip link add to-{name} master hosts up type veth peer name eth0 address {mac} netns {name}
                   ip -netns {name} address add {address}/24 dev eth0
                   ip -netns {name} link set lo up
                   ip -netns {name} link set eth0 up""")

    def __enter__(self) -> "Host":
        self.boot()
        return self

    def __exit__(self, *_: object) -> None:
        self.cut_power()
        _shell(f"ip link delete to-{self.name}; ip netns delete {self.name}; umount --lazy {self.root}; rm -r {self._folder}")
        NAMES.write_text(NAMES.read_text().replace(f"{self.address} {self.name}\n", ""))

    def boot(self) -> None:
        """Starts systemd, and waits until it has started or failed to start all enabled units."""
        self._cgroup.mkdir()
        console = self._folder / "console"
        with console.open("wb") as output:
            self._nspawn = subprocess.Popen(
                ["sh", "-ec", f'echo 0 >{self._cgroup}/cgroup.procs; exec "$@"', "-", "systemd-nspawn", "--boot", "--register=no",
                 "--keep-unit", f"--directory={self.root}", f"--machine={self.name}", f"--bind-ro={NAMES}:/etc/hosts",
                 f"--network-namespace-path=/run/netns/{self.name}", "--link-journal=no", "--resolv-conf=off", "--timezone=off",
                 "--settings=no", "--console=read-only", *self._options],
                env={**ENVIRONMENT, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1", **self._variables}, stdin=subprocess.DEVNULL,
                stdout=output, stderr=output)
        deadline = time.monotonic() + TIMEOUT
        while not (self._systemd() and self.attempt("systemctl is-system-running --wait")[1] in ("running\n", "degraded\n")):
            if self._nspawn.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"{self.name} did not boot:\n{console.read_text(errors='replace')}")
            time.sleep(0.1)

    def _systemd(self) -> int:
        """Returns the id under which the test sees the host's first process, or 0 if systemd is not running."""
        if not self._nspawn or self._nspawn.poll() is not None or not (self._cgroup / "payload/init.scope").exists():
            return 0
        return int(Path(f"/proc/{self._nspawn.pid}/task/{self._nspawn.pid}/children").read_text() or 0)

    def cut_power(self) -> None:
        """Kills all processes of the host. Its files stay for the next boot()."""
        if self._nspawn:
            if systemd := self._systemd():
                os.kill(systemd, signal.SIGKILL)
            self._nspawn.wait(TIMEOUT)
            self._nspawn = None
            _remove_cgroup(self._cgroup)

    def path(self, name: str) -> Path:
        """Returns the path under which the test sees a file of the running host. A relative name is in /root."""
        return Path(f"/proc/{self._systemd()}/root{Path('/root', name)}")

    def copy_to(self, other: "Host", *names: str) -> None:
        for name in names:
            shutil.copy(self.path(name), other.path("."))

    def command(self, *words: str) -> list[str]:
        """Returns a command line that runs a program on this host."""
        return ["nsenter", f"--target={self._systemd()}", "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", *words]

    def attempt(self, script: str, timeout: float = TIMEOUT) -> tuple[int, str]:
        """Runs a bash script as root until its first failure, and returns its exit status and output.

        Later scripts see the variables that it exports.
        """
        script = f". ~/.exported; cd; trap 'export -p >~/.exported' EXIT\n{script}"
        with tempfile.TemporaryFile("a+", errors="replace") as output:  # Not a pipe, which background commands keep open.
            status = subprocess.run(self.command("bash", "-ec", script), env=ENVIRONMENT, stdin=subprocess.DEVNULL,
                                    stdout=output, stderr=output, timeout=timeout, start_new_session=True, check=False).returncode
            output.seek(0)
            return status, output.read()

    def run(self, script: str, timeout: float = TIMEOUT) -> str:
        """Returns the output of a script that must succeed."""
        status, output = self.attempt(script, timeout)
        if status != 0:
            journal = self.attempt("journalctl --lines=30")[1]
            raise AssertionError(f"exit status {status} on {self.name}:\n{script}\n--- output\n{output}--- journal\n{journal}")
        return output

    def wait_for(self, script: str, timeout: float = TIMEOUT) -> str:
        """Repeats a script until it succeeds, and returns its output."""
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            status, output = self.attempt(script)
            if status == 0:
                return output
            time.sleep(0.3)
        return self.run(script)
