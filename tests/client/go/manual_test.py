"""Builds the examples of docs/go.md as a module outside the checkout, as that page describes, and runs them.

tests/client/go/run sets the environment for this test.
"""
import json
import os
import re
import shutil
import subprocess
import tempfile
import textwrap
import unittest
from pathlib import Path

import nodes

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "docs/go.md").read_text()
# Each fragment of the page becomes the body of a function.
FRAGMENTS = """package main

import ("context"; "errors"; "fmt"; "log"; "time"; "lockd")

func send(ctx context.Context, token uint64) error { return ctx.Err() }

func init() {
    client, err := lockd.New(lockd.Config{TTL: time.Minute, Timeout: time.Minute})
    if err != nil { log.Fatal(err) }
    for _, example := range []func(context.Context) error{%s} {
        if err := example(context.Background()); err != nil { log.Fatal(err) }
    }
    if err := client.Close(); err != nil { log.Fatal(err) }
}
"""


def blocks(language):
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", PAGE)


class ManualTest(unittest.TestCase):
    def run_program(self, *command, folder=None, **variables):
        environment = os.environ | variables | {"LOCKD_ENDPOINTS": nodes.shared_cluster().endpoints[0]}
        done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=600)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_examples(self):
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (top / "lockd").symlink_to(ROOT)
        folder = top / "app"
        folder.mkdir()
        program, *fragments = [each for each in blocks("go") if "cron." not in each]  # schedulers_test.py runs that one.
        (folder / "go.mod").write_text("\n".join(["module app\n\ngo 1.19\n", *blocks("text")]))
        (folder / "main.go").write_text(program)
        (folder / "fragments.go").write_text(
            FRAGMENTS % "".join(f"func(ctx context.Context) error {{\n{each}}}, " for each in fragments))
        self.assertRegex(self.run_program("go", "run", ".", folder=folder),
                         r'^deadlock: true\nconnect to ""\n'
                         r"locked with token \d+\n$")
        self.assertIn("func (c *Client) TryLock", self.run_program("go", "doc", "-all", "lockd", folder=folder))
        self.assertEqual(json.loads(nodes.shared_cluster().ask("sessions", "--json")), [])
        self.assertEqual(json.loads(nodes.shared_cluster().ask("list", "--json")), [])

    def test_the_examples_of_the_package_run(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "client/go", folder / "lockd")
        readme = dict(re.findall(r"(?ms)^```(\w+)\n(.*?)^```$", (folder / "lockd/README.md").read_text()))
        (folder / "go.mod").write_text("\n".join(["module app\n\ngo 1.19\n", readme["text"], blocks("text")[1]]))
        example = (folder / "lockd/example_test.go").read_text()
        program = example.replace("package lockd_test", "package main").replace("func Example()", "func main()")
        (folder / "main.go").write_text(program)
        self.assertIn(textwrap.indent(readme["go"], "\t"), example)
        self.assertRegex(self.run_program("go", "run", ".", folder=folder), r"^locked with token \d+\n$")

    def test_installation_from_git_and_from_a_module_archive(self):
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "client/go", top / "lockd/client/go")
        # Git maps the manual's server to a folder, and may use no network protocol.
        (top / "gitconfig").write_text(f'[user]\nname = test\nemail = test@example.com\n[url "file://{top}/"]\n'
                                       "insteadOf = https://git.example.com/team/\n"
                                       '[protocol]\nallow = never\n[protocol "file"]\nallow = always\n')
        offline = {"GIT_CONFIG_GLOBAL": str(top / "gitconfig"), "GOSUMDB": "off",
                   "GOFLAGS": "-buildvcs=false -mod=mod -modcacherw"}
        self.run_program("sh", "-ec", "git init -b main; git add .; git commit -m client", folder=top / "lockd", **offline)
        folder = top / "app"
        folder.mkdir()
        (folder / "go.mod").write_text("module app\n\ngo 1.19\n" + blocks("text")[1])
        (folder / "main.go").write_text(blocks("go")[0])
        script = blocks("sh")[0].replace("go mod tidy", "go run .")  # Tidying would download the tests' dependencies.
        self.assertIn("locked with token", self.run_program("sh", "-ec", script, folder=folder, **offline,
                                                            GOMODCACHE=str(top / "first")))
        # The first run has packed the module as a proxy serves it.
        self.assertIn("locked with token", self.run_program("go", "run", ".", folder=folder, **offline,
                                                            GOMODCACHE=str(top / "second"),
                                                            GOPROXY=f"file://{top}/first/cache/download"))

    def test_lockbench(self):
        endpoint = nodes.Cluster(self, 1, "--segment-bytes=1MiB").endpoints[0]
        output = self.run_program(ROOT / "build/go/bin/lockbench-go", "--endpoints", endpoint, "--in-flight", "4",
                                  "--seconds", "2", "--warmup", "0s")
        self.assertGreater(json.loads(output)["cycles_per_s"], 0)


unittest.main()
