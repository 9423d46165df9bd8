"""Checks that the generated pages in docs/reference/ are current, and that they agree with running programs."""
import json
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from nodes import BIN, Cluster, eventually

ROOT = Path(__file__).resolve().parents[2]
PAGES = ROOT / "docs/reference"
sys.path.insert(0, str(ROOT / "tools/dev"))
import reference


def generator(*words):
    return subprocess.run([sys.executable, reference.__file__, BIN, *words], capture_output=True, text=True)


class ReferenceTest(unittest.TestCase):
    def test_pages_are_current(self):
        done = generator("--check")
        self.assertEqual(done.returncode, 0, "\n" + done.stdout + done.stderr)

    def test_stale_page_fails_with_a_diff_until_it_is_generated_again(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()), "reference")
        shutil.copytree(PAGES, folder)
        page = folder / "lockd.md"
        stale = page.read_text().replace("`--node-id N`", "`--node-number N`")
        page.write_text(stale)
        done = generator("--check", "--pages", folder)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("\n-`--node-number N`", done.stdout)
        self.assertIn("\n+`--node-id N`", done.stdout)
        self.assertEqual(page.read_text(), stale)
        self.assertEqual(generator("--pages", folder).returncode, 0)
        self.assertEqual(generator("--check", "--pages", folder).returncode, 0)

    def test_constant_needs_a_description(self):
        header = "// ---- Sizes\n// The size.\ninline constexpr int kA = 1;\n"
        self.assertEqual(reference.constants("a.h", header), {"Sizes": [("kA", "1", "The size.")]})
        with self.assertRaisesRegex(reference.SourceError, "a.h:4: "):
            reference.constants("a.h", header + "inline constexpr int kB = 2;\n")

    def test_every_flag_of_the_help_has_a_row(self):
        for program, word, pages in [("lockd", "--help", ["lockd"]), ("lockctl", "manual", ["lockctl"]),
                                     ("lockbench", "--help", ["lockbench", "lockctl"])]:
            text = "".join((PAGES / f"{page}.md").read_text() for page in pages)
            listed = set(re.findall(r"--[a-z-]+", " ".join(re.findall(r"`(-[^`]*)` \| ", text))))
            flags = set(re.findall(r"(?m)^  (?:-\w, ?)*(--[a-z-]+)", reference.run(BIN / program, word)))
            self.assertEqual(flags - listed, {"--help"}, program)

    def test_metrics_and_settings_are_those_of_a_real_leader(self):
        cluster = Cluster(self, 2, "--segment-bytes=1MiB")
        served = []

        def has_scraped_the_leader():
            text = cluster.get(cluster.leader(), "/metrics")[1]
            served[:] = re.findall(r"(?m)^# HELP (\w+) (.*)\n# TYPE \w+ (\w+)", text)
            return "lockd_follower_connected{" in text

        self.assertTrue(eventually(has_scraped_the_leader))
        self.assertCountEqual([(name, kind, text) for name, text, kind in served], reference.metrics())
        rows = re.findall(r"(?m)^`(\w+)` \| ([\d,]+) \|", (PAGES / "limits.md").read_text())
        settings = json.loads(cluster.ask("settings", "get", "--json"))
        self.assertEqual({name: int(value.replace(",", "")) for name, value in rows},
                         {name: int(value) for name, value in settings.items()})


if __name__ == "__main__":
    unittest.main()
