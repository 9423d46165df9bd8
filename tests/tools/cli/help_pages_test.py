"""Tests the help, the bash completion and the man page of lockctl. The argument is the path of cmake."""
import os
import re
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

CMAKE = sys.argv.pop()
LOCKCTL = Path(os.environ["LOCKD_BIN"]) / "lockctl"
# Calls the registered completion function, as bash does when Tab is pressed after the last word.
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
    """Returns all commands that --help lists: "lock", "member", "member add", ..."""
    found = []
    for command in re.findall(r"^  lockctl ([a-z-]+)", output_of(LOCKCTL, "--help"), re.MULTILINE):
        below = output_of(LOCKCTL, command, "--help").partition("\nSubcommands:\n")[2].partition("\n\n")[0]
        found += [command] + [f"{command} {word}" for word in re.findall(r"^  ([a-z-]+)", below, re.MULTILINE)]
    assert {"lock", "transfer-leadership", "member add"} <= set(found), found
    return list(dict.fromkeys(found))


class HelpPagesTest(unittest.TestCase):
    def test_bash_completes_commands_and_flags(self) -> None:
        for line, words in (("sta", ["status"]),
                            ("sess", ["sessions", "session"]),
                            ("--json member pro", ["promote"]),
                            ("member add --pe", ["--peer"]),
                            ("lock nightly --gr", ["--grace"]),
                            ("lock nightly -w", ["-w"]),
                            ("elect primary --conf", ["--conflict-exit-code"]),
                            ("acquire deploy --lea", ["--lease-file"]),
                            ("acquire deploy --gr", []),
                            ("status --gr", []),
                            ("lock nightly -- --gr", [])):
            self.assertEqual(complete(line), words, line)
        for command in commands():
            self.assertIn(command.split()[-1], complete(command[:-1]))

    def test_the_help_of_every_command_fits_80_columns(self) -> None:
        for command in ["", *commands()]:
            lines = output_of(LOCKCTL, *command.split(), "--help").splitlines()
            self.assertEqual([line for line in lines if len(line) > 80], [], command)

    def test_the_flags_of_a_command_come_before_the_connection_flags(self) -> None:
        for command in ["", *commands()]:
            text = output_of(LOCKCTL, *command.split(), "--help")
            groups = re.findall(r"^(\S.*):\n  -", text, re.MULTILINE)
            self.assertEqual([groups[0], *groups[-2:]], ["Options", "Connection", "TLS and authentication"], command)

    def test_advice_names_commands_that_exist(self) -> None:
        self.assertIn("`lockctl once`", output_of(LOCKCTL, "lock", "--help"))
        known = {"--version", *commands()}
        for line in ("version", "endpoint", "endpoint health", "alarm list", "move-leader 2", "backup f", "snapshot status f",
                     "session list", "lease grant", "ls", "run a", "del a", "release a"):
            result = subprocess.run([LOCKCTL, *line.split()], capture_output=True, text=True)
            advised = {words.strip() for words in re.findall(r"`lockctl ([a-z -]+)", result.stderr)}
            self.assertTrue(result.returncode == 2 and advised, line)
            self.assertLessEqual(advised, known, line)

    def test_client_programs_accept_cacert_and_cert(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        unused = self.enterContext(socket.socket())
        unused.bind(("127.0.0.1", 0))
        endpoint = f"127.0.0.1:{unused.getsockname()[1]}"
        ca, certificate, key = (str(folder / name) for name in ("missing-ca", "missing-certificate", "missing-key"))
        for program in ([LOCKCTL, "get", "a"], [LOCKCTL.with_name("lockbench")]):
            # The error names the first file that the program tries to read.
            for flags, file in ((["--cacert", ca], ca),
                                (["--cacert", ca, "--cert", certificate, "--key", key], certificate)):
                with self.subTest(program=program, flags=flags):
                    result = subprocess.run([*program, "--endpoints", endpoint, *flags], capture_output=True, text=True)
                    self.assertIn(file, result.stderr)

    def test_the_man_page_describes_every_command(self) -> None:
        page = Path(self.enterContext(tempfile.TemporaryDirectory())) / "lockctl.1"
        output_of(CMAKE, f"-DPROGRAM={LOCKCTL}", "-DARGUMENT=manual", "-DSECTION=1", "-DABOUT=locks", f"-DPAGE={page}",
                  "-P", Path(__file__).parents[3] / "tools/cmake/ManPage.cmake")
        text = page.read_text().replace("\\-", "-")
        self.assertEqual([command for command in commands() if f"\nUsage: lockctl {command} [" not in text], [])
        self.assertCountEqual(re.findall(r'^\.SH "lockctl (.*)"$', text, re.MULTILINE), commands())
        self.assertEqual(text.count("\nTLS and authentication:\n"), 1)
        # troff must not mistake a line of the help for a request.
        self.assertEqual(re.findall(r"^[.'](\w*)", text, re.MULTILINE), ["TH", "SH", *["SH", "in", "nf"] * (1 + len(commands()))])


unittest.main()
