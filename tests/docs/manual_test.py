"""Runs the examples of the users' pages against real nodes, and compares their output with what the pages show.

    manual_test.py [PAGE...]                    all pages, or only these, such as docs/recipes.md
    LOCKD_REWRITE=1 manual_test.py [PAGE...]    writes the real output into each example that is out of date

With ctest, that is `LOCKD_REWRITE=1 ctest --test-dir build/release -R docs/manual`. Review the diff afterwards, because
the output of a broken command is written too. pages.py describes how a page marks its examples.

The examples run side by side and share one node, so each needs lock names of its own. An example that starts
./tools/run gets the cluster of that script instead, on free ports.
"""
import os

IS_REWRITE = os.environ.get("LOCKD_REWRITE") == "1"  # Importing `nodes` removes the variable.

import concurrent.futures
import contextlib
import re
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

import pages
from nodes import BIN, Cluster, free_address
from pages import Example, Step
from terminal import Terminal

ROOT = Path(__file__).resolve().parents[2]
# For each page, whether every section is an example of its own.
PAGES = {"docs/tutorial.md": False, "docs/recipes.md": True, "docs/modes-and-queues.md": True,
         "docs/lockctl.md": True, "docs/scheduled-jobs.md": True, "docs/times.md": True, "README.md": False}
# It needs Node.js, curl and jq, so it runs only if it is named.
HTTP_PAGE = "docs/http.md"
DOCUMENTED_API = "127.0.0.1:7423"
DOCUMENTED_ENDPOINTS = re.compile(r"(?:127\.0\.0\.1|localhost):74([234])0")


def write_program(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def copy_tools_run(owner: unittest.TestCase, folder: Path) -> list[str]:
    """Installs a tools/run that builds nothing and uses free ports. Returns the endpoints of its nodes."""
    script = (ROOT / "tools/run").read_text()
    addresses = {kind: [free_address(owner) for _ in range(3)] for kind in ("client", "peer", "http")}
    for kind, three in addresses.items():
        ports = " ".join(address.split(":")[1] for address in three)
        script, count = re.subn(rf"(?m)^{kind}_port\(\) .*}}$",
                                f'{kind}_port() {{ local ports=(0 {ports}); echo "${{ports[$1]}}"; }}', script)
        owner.assertEqual(count, 1, f"tools/run no longer defines {kind}_port on one line")
    write_program(folder / "tools/run", script)
    write_program(folder / "tools/lib.sh",
                  (ROOT / "tools/lib.sh").read_text() + "build_preset() { :; }\nexport LOCKD_SEGMENT_BYTES=1MiB\n")
    write_program(folder / "tools/install_packages", "#!/bin/sh\n")
    return addresses["client"]


class Runner:
    """Runs one example in a folder of its own."""

    def __init__(self, owner: unittest.TestCase, example: Example, shared: Cluster, api: str) -> None:
        self.example = example
        self._api = api
        self.stale: list[Step] = []
        self.failure = ""  # A problem that rewriting cannot correct.
        self._folder = Path(owner.enterContext(tempfile.TemporaryDirectory()))
        has_own_cluster = any(step.command == "./tools/run" for step in example.steps)
        self._endpoints = copy_tools_run(owner, self._folder) if has_own_cluster else shared.endpoints * 3
        (self._folder / "build/release").mkdir(parents=True)
        (self._folder / "build/release/bin").symlink_to(BIN.resolve())
        (self._folder / "client").symlink_to(ROOT / "client")
        write_program(self._folder / "bin/python3", f'#!/bin/sh\nexec {sys.executable} "$@"\n')
        for name, text in example.files.items():
            write_program(self._folder / name, self._with_real_endpoints(text))
        self._environment = {**os.environ, "LOCKD_ENDPOINTS": ",".join(dict.fromkeys(self._endpoints)),
                             "PATH": f"{self._folder / 'bin'}:{BIN.resolve()}:{os.environ['PATH']}",
                             "PYTHONPATH": str(ROOT / "client/python"), "SHELL": "/bin/sh", "LC_ALL": "C.UTF-8"}

    def _with_real_endpoints(self, text: str) -> str:
        text = text.replace(DOCUMENTED_API, self._api)
        return DOCUMENTED_ENDPOINTS.sub(lambda match: self._endpoints[int(match[1]) - 2], text)

    def run(self) -> None:
        terminals: dict[str, Terminal] = {}
        with contextlib.ExitStack() as stack:
            for step in self.example.steps:
                if step.terminal not in terminals:
                    terminals[step.terminal] = Terminal(self._folder, self._environment)
                    stack.callback(terminals[step.terminal].close)
                if problem := self._run_step(step, terminals[step.terminal]):
                    self.failure = f"{problem}\n{self.describe(step)}"
                    return
            if running := [name for name, terminal in terminals.items() if terminal.is_busy]:
                self.failure = f"{self.example.page.name}, {self.example.title}: commands still run in {running}"
        if not self.stale and not pages.ids_match(self.example.steps):
            self.stale = [step for step in self.example.steps if pages.ID.search("\n".join(step.shown))]

    def _run_step(self, step: Step, terminal: Terminal) -> str:
        is_new_command = step.command not in ("", pages.INTERRUPT)
        if is_new_command and ((rest := terminal.read()) or terminal.is_busy):
            return f"The previous command in this terminal still runs, or printed more: {rest}"
        if not is_new_command and not terminal.is_busy:
            return "No command is running in the terminal."
        if is_new_command:
            terminal.type(self._with_real_endpoints(step.command))
        elif step.command:
            terminal.interrupt()
        if not step.keeps_running:
            step.real = terminal.read()
        elif pages.ELLIPSIS in step.shown:
            step.real = terminal.read(lambda lines: pages.matches(step.shown, lines))
        else:
            step.real = terminal.read(lambda lines: len(lines) == len(step.shown))
        if terminal.is_busy != step.keeps_running:
            return "The command did not end." if terminal.is_busy else "The command ended too early."
        for address in re.findall(r"Its web UI is at (http://\S+/)", "\n".join(step.real)):
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address, timeout=30) as page:
                if page.headers.get_content_type() != "text/html":
                    return f"{address} is no web page."
        if not pages.matches(step.shown, step.real):
            if not pages.can_rewrite(step):
                return "The output differs, and cannot be rewritten automatically."
            self.stale.append(step)
        return ""

    def describe(self, step: Step) -> str:
        shown, real = ("".join(f"    {line}\n" for line in lines) for lines in (step.shown, step.real or []))
        place = f"{self.example.page.name}:{step.output_at}" if step.output_at >= 0 else self.example.page.name
        return f"{place}: $ {step.command}\n  the page shows:\n{shown}  the real output is:\n{real}"


def main() -> int:
    examples = [example for name in sys.argv[1:] or PAGES
                for example in pages.read_examples(ROOT / name, name == HTTP_PAGE or PAGES[name])]
    for example in examples:
        for note in example.skipped:
            print(f"not run: {note}")
    owner = unittest.TestCase()
    try:
        api = free_address(owner)
        shared = Cluster(owner, 1, "--segment-bytes=1MiB", *([f"--api-listen={api}"] if HTTP_PAGE in sys.argv else []))
        runners = [Runner(owner, example, shared, api) for example in examples if example.steps]
        with concurrent.futures.ThreadPoolExecutor(len(runners) or 1) as pool:
            list(pool.map(Runner.run, runners))
    finally:
        owner.doCleanups()

    problems = [runner.failure for runner in runners if runner.failure]
    if IS_REWRITE:
        outdated = [runner.example for runner in runners if runner.stale and not runner.failure]
        for page in {example.page for example in outdated}:
            pages.rewrite(page, [step for example in outdated if example.page == page for step in example.steps])
            print(f"rewrote {page}")
    else:
        problems += [f"The page is out of date; LOCKD_REWRITE=1 refreshes it.\n{runner.describe(step)}"
                     for runner in runners for step in runner.stale]
    for problem in problems:
        print(f"FAIL: {problem}")
    print(f"{len(runners)} examples, {sum(len(each.steps) for each in examples)} steps, {len(problems)} failures")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
