"""The package installs with the standard tools: from a wheel, from a git URL, and in editable mode. Needs no network."""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
import venv
import zipfile
from pathlib import Path

import lockd
from nodes import shared_cluster

SOURCES = Path(__file__).resolve().parents[3] / "client/python"


class InstallTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.project = self.folder / "repository/client/python"
        shutil.copytree(SOURCES, self.project, ignore=shutil.ignore_patterns("build", "dist", "*.egg-info", "__pycache__"))

    def run_program(self, *command: str | Path) -> str:
        done = subprocess.run(command, cwd=self.folder, env={"PATH": os.environ["PATH"], "HOME": str(self.folder)},
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def install(self, *requirement: str | Path) -> Path:
        """Installs into a new virtual environment, takes a lock, and returns the folder from which it imports lockd."""
        venv.create(self.folder / "venv", system_site_packages=True, symlinks=True)
        python = self.folder / "venv/bin/python"
        self.run_program(python, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-deps", "--no-compile",
                         "--disable-pip-version-check", "--ignore-installed", *requirement)
        program = "import lockd, sys\nwith lockd.Client(sys.argv[1]).lock('a', wait=60): print(lockd.__file__)"
        return Path(self.run_program(python, "-Bc", program, shared_cluster().endpoints[0]).strip()).parent

    def test_wheel(self) -> None:
        self.run_program(sys.executable, "-m", "build", "--no-isolation", self.project)  # builds it from the sdist
        [wheel] = self.project.glob(f"dist/lockd-{lockd.__version__}-py3-none-any.whl")
        with zipfile.ZipFile(wheel) as archive:
            files = {name: archive.read(name).decode() for name in archive.namelist()}
        modules = {str(path.relative_to(self.project)) for path in self.project.glob("lockd/**/*.*")}
        self.assertEqual({name for name in files if name.startswith("lockd/")}, modules)
        described = {Path(name).name: text for name, text in files.items() if ".dist-info/" in name}
        self.assertIn("Apache License", described["LICENSE"])
        self.assertIn("Requires-Python: >=3.11", described["METADATA"])
        self.assertIn((SOURCES / "README.md").read_text().strip(), described["METADATA"])
        self.assertTrue(self.install(wheel).is_relative_to(self.folder / "venv"))

    def test_git_url(self) -> None:
        git = ["git", "-C", "repository", "-c", "user.name=test", "-c", "user.email=test@localhost"]
        for command in (["init"], ["add", "."], ["commit", "-m", "test"]):
            self.run_program(*git, *command)
        installed = self.install(f"git+file://{self.folder}/repository#subdirectory=client/python")
        self.assertTrue(installed.is_relative_to(self.folder / "venv"))

    def test_editable(self) -> None:
        self.assertEqual(self.install("--editable", self.project), self.project / "lockd")


unittest.main()
