"""Gives tests hosts with the package that tests/deployment/systemd has built, and the manual's commands to run there."""
import functools
import re
import shutil
import subprocess
import textwrap
import time
import unittest
from pathlib import Path

from hosts import Host, debian_image, enter_namespaces

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
BUILT = ROOT / "build/systemd"
# It is about noon on the hosts, so no nightly timer fires and the date does not change during a test.
ZONE = f"/usr/share/zoneinfo/Etc/GMT{time.gmtime().tm_hour - 12:+}"


def read_blocks(page: Path) -> list[tuple[str, str]]:
    """Returns the language and text of each block. The text of a transcript is its commands."""
    blocks = []
    for _, language, text in re.findall(r"(?ms)^( *)```(\w*)[^\n]*\n(.*?)^\1```$", page.read_text()):
        text = textwrap.dedent(text)
        if language == "console":
            language, text = "sh", "".join(line[2:] for line in text.splitlines(True) if line.startswith("$ "))
        blocks.append((language, text))
    return blocks


def block_with(page: Path, part: str) -> str:
    """Returns the shortest block of the page that contains `part`."""
    found = [text for _, text in read_blocks(page) if part in text]
    assert found, f"{page.name} has no block with {part!r}"
    return min(found, key=len)


def write_program(host: Host, name: str, script: str) -> None:
    host.path(name).write_text(f"#!/bin/sh\n{script}\n")
    host.path(name).chmod(0o755)


def add_drop_in(host: Host, unit: str, settings: str) -> None:
    """Has the effect of `systemctl edit`, which needs a terminal."""
    folder = host.path(f"/etc/systemd/system/{unit}.d")
    folder.mkdir()
    (folder / "override.conf").write_text(settings)
    host.run("systemctl daemon-reload")


def package() -> Path:
    [file] = BUILT.glob("lockd_*.deb")
    return file


@functools.cache
def image() -> Path:
    field = subprocess.check_output(["dpkg-deb", "--field", package(), "Depends"], text=True)
    dependencies = [entry.split()[0] for entry in field.split(",")]
    return debian_image(["cron", "curl", "logrotate", "openssh-server", "openssl", "procps", "tzdata", *dependencies], ["prometheus"])


class HostsTest(unittest.TestCase):
    def host(self, name: str, address: str, has_package_lists: bool = False) -> Host:
        """Boots a host that has the package's file in /root. Without Debian's package lists, apt is faster."""
        host = Host(image(), name, address)
        shutil.copy(package(), host.root / "root")
        (host.root / "etc/localtime").unlink()
        (host.root / "etc/localtime").symlink_to(ZONE)
        if not has_package_lists:
            (host.root / "etc/apt/sources.list").write_text("")
        return self.enterContext(host)


def main() -> None:
    image()  # while there is a network
    enter_namespaces()
    unittest.main()
