"""Makes a checkout that has the manual, the examples and the tests of the previous release, and today's product.

A release's tests know how to run its pages, and find pages and product relative to their own path. So in this tree, they
run the old examples against the new programs, libraries and clients.
"""
import os
import shutil
import subprocess
import tomllib
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
TREE = ROOT / "build/ci/mixed"
PREVIOUS = Path(os.environ["LOCKD_PREVIOUS_TREE"]).resolve()
BUILD = Path(os.environ["LOCKD_BIN"]).resolve().parent
# What the tree takes from the release.
RELEASED = [path.relative_to(PREVIOUS)
            for pattern in ("README.md", "docs", "tests", "client/examples", "client/*/README.md", "client/go/example_test.go")
            for path in PREVIOUS.glob(pattern)]


class Break(NamedTuple):
    """An entry of intended_breaks.toml."""

    test: str
    file: str
    old: str
    new: str
    step: str = ""


BREAKS = [Break(**entry) for entry in tomllib.loads((HERE / "intended_breaks.toml").read_text()).get("break", [])]


def run(*command: str | Path, folder: Path = TREE, **variables: str) -> str:
    """Runs a command that must succeed, and returns its output and errors."""
    done = subprocess.run(command, cwd=folder, env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", timeout=3600, check=False)
    assert done.returncode == 0, f"{' '.join(map(str, command))} exited with {done.returncode}:\n{done.stdout}"
    return done.stdout


def link(name: str, target: Path) -> None:
    (TREE / name).parent.mkdir(parents=True, exist_ok=True)
    (TREE / name).symlink_to(target)


def create() -> None:
    shutil.rmtree(TREE, ignore_errors=True)
    shutil.copytree(ROOT / "client", TREE / "client", symlinks=True)
    shutil.rmtree(TREE / "client/examples")
    for path in RELEASED:
        if (PREVIOUS / path).is_dir():
            shutil.copytree(PREVIOUS / path, TREE / path, symlinks=True)
        else:
            shutil.copy(PREVIOUS / path, TREE / path)
    for name in ("tools", "build/java", "build/js/node_modules", "build/servers"):
        link(name, ROOT / name)
    # The folder bin is no link, because the examples are built into it.
    for name in ("bin/lockd", "bin/lockctl", "bin/lockbench", "bin/wal_dump", "lib", "cmake_install.cmake"):
        link(f"build/release/{name}", BUILD / name)

    project = TREE / "build/js/project"
    project.mkdir()
    (project / "package.json").write_text("{}")
    run("npm", "install", "--offline", "--no-audit", "--no-fund", "--install-links", ROOT / "client/javascript", folder=project)

    for component in ("client", "testing"):
        run("cmake", "--install", BUILD, "--prefix", TREE / "build/installed", "--component", component)
    shutil.copy(HERE / "programs.cmake", TREE / "CMakeLists.txt")
    run("cmake", "-B", "build/programs", "-G", "Ninja", f"-DCMAKE_PREFIX_PATH={TREE}/build/installed",
        "-DCMAKE_CXX_COMPILER_LAUNCHER=ccache")


def apply(breaks: Iterable[Break]) -> None:
    """Leaves the release's files with exactly these upgrade steps."""
    texts = {entry.file: (PREVIOUS / entry.file).read_text() for entry in BREAKS}
    for entry in breaks:
        assert any(Path(entry.file).is_relative_to(path) for path in RELEASED), f"{entry.file} is not taken from the release"
        assert entry.old in texts[entry.file], f"{entry.file} does not contain {entry.old!r}"
        texts[entry.file] = texts[entry.file].replace(entry.old, entry.new)
    for file, text in texts.items():
        if (TREE / file).read_text() != text:  # A new time would compile the file again.
            (TREE / file).write_text(text)
