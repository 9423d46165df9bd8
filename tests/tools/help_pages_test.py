"""The completion and the man page of lockctl, as bash and a reader meet them. The argument is cmake."""
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

CMAKE = sys.argv.pop()
LOCKCTL = Path(os.environ["LOCKD_BIN"]) / "lockctl"
# Calls what the script has registered, as bash does at a Tab behind the last word.
COMPLETE = r"""
source <("$0" completion bash)
read -r -a registered < <(complete -p lockctl)
COMP_WORDS=(lockctl "$@") COMP_CWORD=$#
"${registered[-2]}"
echo "${COMPREPLY[@]}"
"""


def output_of(*words: str | Path) -> str:
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout


def complete(line: str) -> list[str]:
    return output_of("bash", "-c", COMPLETE, LOCKCTL, *line.split(" ")).split()


def commands() -> list[str]:
    """As --help names them: "lock", "member", "member add", ..."""
    found = []
    for command in re.findall(r"^  lockctl ([a-z-]+)", output_of(LOCKCTL, "--help"), re.MULTILINE):
        below = output_of(LOCKCTL, command, "--help").partition("\nSubcommands:\n")[2].partition("\n\n")[0]
        found += [command] + [f"{command} {word}" for word in re.findall(r"^  ([a-z-]+)", below, re.MULTILINE)]
    assert {"lock", "transfer-leadership", "member add"} <= set(found), found
    return found


class HelpPagesTest(unittest.TestCase):
    def test_bash_completes_commands_and_flags(self) -> None:
        for line, words in (("sta", ["status"]),
                            ("sess", ["sessions", "session"]),
                            ("--json member pro", ["promote"]),
                            ("member add --pe", ["--peer"]),
                            ("lock nightly --gr", ["--grace"]),
                            ("lock nightly -w", ["-w"]),
                            ("elect primary --conf", ["--conflict-exit-code"]),
                            ("status --gr", []),
                            ("lock nightly -- --gr", [])):
            self.assertEqual(complete(line), words, line)
        for command in commands():
            self.assertIn(command.split()[-1], complete(command[:-1]))

    def test_the_man_page_describes_every_command(self) -> None:
        page = Path(self.enterContext(tempfile.TemporaryDirectory())) / "lockctl.1"
        output_of(CMAKE, f"-DPROGRAM={LOCKCTL}", "-DARGUMENT=manual", "-DSECTION=1", "-DABOUT=locks", f"-DPAGE={page}",
                  "-P", Path(__file__).parents[2] / "tools/cmake/ManPage.cmake")
        text = page.read_text().replace("\\-", "-")
        self.assertEqual([command for command in commands() if f"\nUsage: lockctl {command} [" not in text], [])
        # No line of the help is taken for a request to troff.
        self.assertEqual(re.findall(r"^[.'](\w*)", text, re.MULTILINE), ["TH", "SH", "SH", "in", "nf"])


unittest.main()
