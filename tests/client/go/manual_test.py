"""Builds the examples of docs/go.md as a module outside the checkout, as that page describes, and runs them.

tests/client/go/run sets the environment for this test.
"""
import json
import os
import re
import subprocess
import tempfile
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
    def run_program(self, *command, folder=None):
        environment = os.environ | {"LOCKD_ENDPOINTS": nodes.shared_cluster().endpoints[0]}
        done = subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, timeout=600)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_examples(self):
        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (top / "lockd").symlink_to(ROOT)
        folder = top / "app"
        folder.mkdir()
        program, *fragments = blocks("go")
        (folder / "go.mod").write_text("\n".join(["module app\n\ngo 1.19\n", *blocks("text")]))
        (folder / "main.go").write_text(program)
        (folder / "fragments.go").write_text(
            FRAGMENTS % "".join(f"func(ctx context.Context) error {{\n{each}}}, " for each in fragments))
        self.assertRegex(self.run_program("go", "run", ".", folder=folder),
                         r'^cleaning up\ndeadlock: true\nthe leader is 10.0.0.1:5432\nconnect to ""\n'
                         r"locked with token \d+\n$")
        self.assertIn("func (c *Client) TryLock", self.run_program("go", "doc", "-all", "lockd", folder=folder))
        for command in ("list", "sessions"):
            self.assertEqual(json.loads(nodes.shared_cluster().ask(command, "--json")), [])

    def test_lockbench(self):
        endpoint = nodes.Cluster(self, 1, "--segment-bytes=1MiB").endpoints[0]
        output = self.run_program(ROOT / "build/go/bin/lockbench-go", "--endpoints", endpoint, "--in-flight", "4",
                                  "--seconds", "2", "--warmup", "0s")
        self.assertGreater(json.loads(output)["cycles_per_s"], 0)


unittest.main()
