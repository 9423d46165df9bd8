#!/usr/bin/env python3
"""Each client's folder is a package that stands alone, and has lockd's version. Argument: that version."""

import re
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
VERSION = sys.argv[1]
PACKAGES = [ROOT / "client" / name for name in ("go", "java", "javascript", "python")]
# A Go module takes its version from the repository.
DECLARATIONS = {"client/java/pom.xml": r"^  <version>(.*)</version>", "docs/java.md": r"^  <version>(.*)</version>",
                "client/javascript/package.json": r'^  "version": "(.*)"',
                "client/python/lockd/__init__.py": r'^__version__ = "(.*)"'}


class Packages(unittest.TestCase):
    def test_each_declares_the_version_of_lockd(self):
        for name, pattern in DECLARATIONS.items():
            with self.subTest(name):
                self.assertEqual(re.findall(pattern, (ROOT / name).read_text(), re.MULTILINE), [VERSION])

    def test_names_of_downloads_and_images_have_that_version(self):
        patterns = ("README.md", "docs/**/*.md", "client/*/README.md", "tools/package/Containerfile", "tools/package/*/*.yaml")
        for path in (path for pattern in patterns for path in ROOT.glob(pattern)):
            with self.subTest(str(path)):
                self.assertLessEqual(set(re.findall(r"\blockd(?:-client)?[-_:](\d+\.\d+\.\d+)\b(?!\.\d)", path.read_text())), {VERSION})

    def test_each_has_the_licence(self):
        for package in PACKAGES:
            with self.subTest(package.name):
                self.assertEqual((package / "LICENSE").read_text(), (ROOT / "LICENSE").read_text())

    def test_each_readme_has_an_example_and_needs_no_checkout(self):
        for package in PACKAGES:
            with self.subTest(package.name):
                readme = (package / "README.md").read_text()
                self.assertRegex(readme, r"```(go|java|js|javascript|python)\n")
                self.assertNotRegex(readme, r"\]\(\.\./|\b(docs|tests|tools)/")


unittest.main(argv=sys.argv[:1])
