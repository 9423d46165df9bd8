"""The ways in which a program can load the npm package.

    loading_test.py PROJECT [CLASS...]      a project below build/js that has installed the package
"""
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from http_api import Cluster
from nodes import TIMEOUT

PROJECT = Path(sys.argv.pop(1)).resolve()
IMPORT = 'import {Client, detach} from "lockd-client";'
REQUIRE = 'const {Client, detach} = require("lockd-client");'
LOCK = 'new Client().withLock("a", (lock) => detach(() => lock.held()), {waitMs: 60_000})'


class ProjectTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=PROJECT)))
        self.write("package.json", "{}")
        # A tool of the project takes precedence over that of build/js.
        path = f"{PROJECT}/node_modules/.bin:{PROJECT.parent}/node_modules/.bin:{os.environ['PATH']}"
        self.environment = os.environ | {"PATH": path, "LOCKD_ENDPOINTS": f"http://{Cluster(self, 1).apis[0]}"}

    def write(self, name: str, text: str) -> str:
        (self.folder / name).write_text(text)
        return name

    def output_of(self, *words: str) -> str:
        done = subprocess.run(words, cwd=self.folder, env=self.environment, capture_output=True, text=True, timeout=3 * TIMEOUT)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout + done.stderr


class Loading(ProjectTest):
    def test_require_needs_no_support_for_es_modules(self) -> None:
        flags = ["--no-experimental-require-module"] * (self.output_of("node", "-p", "process.features.require_module") == "true\n")
        self.assertEqual(self.output_of("node", *flags, self.write("a.cjs", f"{REQUIRE} {LOCK}.then(console.log);")), "true\n")

    def test_import_and_require_return_the_same_objects(self) -> None:
        self.write("a.cjs", 'module.exports = require("lockd-client");')
        program = f'{IMPORT} import other from "./a.cjs"; console.log(other.Client === Client, other.detach === detach, await {LOCK});'
        self.assertEqual(self.output_of("node", self.write("b.mjs", program)), "true true true\n")


class Tools(ProjectTest):
    def test_typescript_finds_the_types(self) -> None:
        program = f"{IMPORT}\nconst held: Promise<boolean> = {LOCK};\nheld.then(console.log);\n// @ts-expect-error\n() => new Client(5);"
        tsc = ["tsc", "--strict", "--target", "es2022", "--types", "node", "--skipLibCheck"]
        self.output_of(*tsc, "--module", "node16", self.write("a.cts", program), self.write("b.mts", program))
        self.output_of(*tsc, "--module", "esnext", "--moduleResolution", "bundler", "--noEmit", self.write("c.ts", program))
        for compiled in ("a.cjs", "b.mjs"):
            self.assertEqual(self.output_of("node", compiled), "true\n")

    def test_a_default_import_works_everywhere(self) -> None:
        program = f"""import lockd from "lockd-client"; let typed: lockd.Client | lockd.Lock;
            const {{Client, detach}} = lockd; {LOCK}.then(console.log);"""
        self.output_of("tsc", "--strict", "--target", "es2022", "--types", "node", "--skipLibCheck", "--module", "node16",
                       self.write("a.cts", program), self.write("b.mts", program))
        self.output_of("esbuild", "b.mjs", "--bundle", "--platform=node", "--outfile=bundle.cjs")
        for name in ("a.cjs", "b.mjs", "bundle.cjs"):
            self.assertEqual(self.output_of("node", name), "true\n")

    def test_a_bundle_has_one_copy_in_either_format(self) -> None:
        """A bundle that is an ES module cannot `require` the modules of Node.js."""
        self.write("a.mjs", f'{IMPORT} const other = require("lockd-client"); {LOCK}.then((held) => console.log(held, other.Client === Client));')
        for kind, bundle in (("esm", "bundle.mjs"), ("cjs", "bundle.cjs")):
            for flags in ([], ["--conditions=production"], ["--conditions=production", "--minify"]):  # This turns "module" off.
                self.output_of("esbuild", "a.mjs", "--bundle", "--platform=node", f"--format={kind}", f"--outfile={bundle}", *flags)
                self.assertEqual(self.output_of("node", bundle), "true true\n")


class Jest(ProjectTest):
    def test_it_locks_with_the_default_settings(self) -> None:
        self.write("a.test.js", f"""{REQUIRE}
            test("withLock", () => expect({LOCK}).resolves.toBe(true), 60_000);
            test("a handle", async () => {{
              const lock = await new Client().lock("b");
              await expect(new Client().lock("b", {{waitMs: 1}})).rejects.toMatchObject({{code: "busy"}});
              await lock[Symbol.asyncDispose]();
            }}, 60_000);""")
        output = self.output_of("jest")
        self.assertIn("2 passed", output)
        self.assertNotIn("did not exit", output)


unittest.main()
