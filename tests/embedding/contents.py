"""Checks what `cmake --install`, the Debian package lockd and the tar file have in common."""
import re
import unittest
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[2] / "tools/package"
# Users' scripts and configurations depend on these paths.
STABLE_PATHS = {
    "bin": "lockd lockctl lockbench wal_dump lockd-restore-drill",
    "lib": "systemd/system/lockd.service systemd/system/lockd-backup.service systemd/system/lockd-backup.timer sysusers.d/lockd.conf",
    "share": "bash-completion/completions/lockctl zsh/site-functions/_lockctl",
    "share/man": "man8/lockd.8 man1/lockctl.1 man1/lockbench.1 man1/wal_dump.1",
    "share/lockd": """lockd.service lockd-backup.service lockd-backup.timer lockd.conf backup.conf lockd.logrotate
        grafana-dashboard.json prometheus-alerts.yml kubernetes/lockd.yaml examples/lockctl-lock.service""",
    "share/doc/lockd": """LICENSE README.md CHANGELOG.md SECURITY.md docs/install.md protocol/lock.proto protocol/example_frames.txt
        client/examples/blocking.cc client/javascript/lockd.mjs client/include/lockd/client.h tools/package/examples/nginx.conf""",
}


def files_in(folder: Path) -> set[str]:
    """A compressed file counts under its plain name."""
    return {str(path.relative_to(folder)).removesuffix(".gz") for path in folder.rglob("*") if path.is_file()}


def check_contents(test: unittest.TestCase, folder: Path, prefix: str) -> None:
    """`folder` has the files of an installation whose place is `prefix`."""
    files = files_in(folder)
    test.assertEqual({f"{parent}/{name}" for parent, names in STABLE_PATHS.items() for name in names.split()} - files, set())
    test.assertEqual(files_in(PACKAGE) - files_in(folder / "share/lockd"),
                     {"Containerfile", "postinst", "postrm", "prerm", "lockd-restore-drill", "lockd.sysusers"})
    for name in ("prometheus-alerts.yml", "lockd.conf", "backup.conf"):
        pages = re.findall(r"(?:file://| )(/\S+\.md)", (folder / "share/lockd" / name).read_text())
        test.assertTrue(pages, name)
        test.assertEqual({page.removeprefix(f"{prefix}/") for page in pages} - files, set(), name)
    for parent in ("lib/systemd/system", "share/lockd", "share/lockd/examples"):
        for unit in (folder / parent).glob("lock*.service"):  # not a program of another installation
            test.assertRegex(unit.read_text(), rf"\nExecStart=(/bin/sh -c 'exec )?{re.escape(prefix)}/bin/lock")
