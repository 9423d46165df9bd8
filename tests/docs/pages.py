"""Reads the examples of a Markdown page, and compares the output that they show with real output.

The words after the opening fence of a block say what the test does with it. GitHub displays only the language.

    console                  Lines that begin with "$ " are typed, and "^C" presses Ctrl-C. The rest is their output,
                             in which a line "..." stands for any number of lines.
    console terminal=NAME    The same in another terminal. Output at the top belongs to its running command.
    console running          The last command is still running at the end of the block.
    LANGUAGE file=NAME       The block is saved as an executable file, which a later command must name.
    python run, sh run       The block runs as a program, and must exit with status 0.
    crontab                  Each command must also occur in a console block of the same example.
    LANGUAGE skip="REASON"   The block is not run, and the test prints the reason.

Any other block is an error. The exception is README.md, where only blocks marked `run` or `file=NAME` are examples, as
in "console run", and the test lists the others.
"""
import re
import shlex
import socket
from dataclasses import dataclass, field
from pathlib import Path

INTERRUPT = "^C"
ELLIPSIS = "..."
# tests/deployment/systemd runs this part of a crontab line.
READ_JOBS_ENV = " --env-file /etc/lockd/jobs.env"
# Fencing tokens and session ids.
ID = re.compile(r"\b\d{15,}\b")
# What differs between runs. Counts and exit statuses do not, so they are compared.
VARYING = [(re.compile(pattern), mask) for pattern, mask in (
    (r"\d{4}-\d\d-\d\dT[\d:.]+Z", "<time>"),
    (r"\b\d+(\.\d+){3}:\d+", "<address>"),
    (rf"\b([A-Za-z][\w.-]*|{re.escape(socket.gethostname())}):\d+\b", "<owner>"),  # A container's name can start with a digit.
    (r"\b(\d+(\.\d+)? ?(ms|s|m|h))+\b", "<duration>"),
    (r"\blease_[0-9a-f]+", "<lease>"),
    (r"\bnode \d+", "node <number>"),
    (r"^\d{1,14} (?=\S+: )", "<index> "),
    (r"\s+", " "),
)]


@dataclass
class Step:
    """One input to a terminal, and the output that the page shows for it."""

    terminal: str
    command: str  # Empty if the step only shows more output of a running command.
    output_at: int  # The index of the output's first line in the page.
    shown: list[str] = field(default_factory=list)
    keeps_running: bool = False
    real: list[str] | None = None


@dataclass
class Example:
    """Steps that share a folder and their terminals."""

    page: Path
    title: str
    files: dict[str, str] = field(default_factory=dict)
    steps: list[Step] = field(default_factory=list)
    cron_commands: list[str] = field(default_factory=list)
    skipped: list[str] = field(default_factory=list)

    def add_block(self, info: str, lines: list[str], start: int) -> None:
        language, *words = shlex.split(info) or [""]
        marks = {name: value for name, _, value in (word.partition("=") for word in words)}
        place = f"{self.page.name}:{start}"
        if unknown := marks.keys() - {"terminal", "running", "file", "run", "skip"}:
            raise ValueError(f"{place}: unknown marks {sorted(unknown)}; see tests/docs/pages.py")
        if marks.get("skip"):
            self.skipped.append(f"{place}: {marks['skip']}")
        elif self.page.name == "README.md" and not marks.keys() & {"run", "file"}:
            self.skipped.append(f"{place}: not marked with run or file=")
        elif "file" in marks:
            self.files[marks["file"]] = "\n".join(lines) + "\n"
        elif language == "console":
            self._add_transcript(marks.get("terminal", ""), lines, start)
            self.steps[-1].keeps_running = "running" in marks
        elif "run" in marks and language in ("python", "sh"):
            name = f"block_{start}"
            self.files[name] = "\n".join(lines) + "\n"
            program = "python3" if language == "python" else "bash -e"
            self.steps.append(Step("", f"{program} {name} >{name}.log 2>&1 || {{ cat {name}.log; echo failed; }}", -1))
        elif language == "crontab":
            self.cron_commands += [line.split(None, 5)[5].replace(READ_JOBS_ENV, "").replace("\\%", "%")
                                   for line in lines if not re.match(r"\w+=|#|$", line)]
        else:
            raise ValueError(f"{place}: the test cannot run this block; mark it as tests/docs/pages.py describes")

    def _add_transcript(self, terminal: str, lines: list[str], start: int) -> None:
        for index, line in enumerate(lines, start):
            if index > start and self.steps[-1].command.endswith("\\"):
                self.steps[-1].command += "\n" + line
                self.steps[-1].output_at += 1
            elif line.startswith("$ ") or line == INTERRUPT:
                self.steps.append(Step(terminal, line.removeprefix("$ "), index + 1))
            elif index == start:
                self.steps.append(Step(terminal, "", index, [line]))
            else:
                self.steps[-1].shown.append(line)

    def check_that_all_is_used(self) -> None:
        commands = [step.command for step in self.steps]
        unused = [name for name in self.files if not any(name in command for command in commands)]
        unused += [command for command in self.cron_commands if command not in commands]
        if unused:
            raise ValueError(f"{self.page.name}, {self.title}: no console block runs {unused}")


def read_examples(page: Path, one_per_section: bool) -> list[Example]:
    examples = [Example(page, "from the top")]
    lines = page.read_text().split("\n")
    fence = None
    for index, line in enumerate(lines):
        if fence is not None:
            if line == "```":
                examples[-1].add_block(lines[fence][3:], lines[fence + 1:index], fence + 1)
                fence = None
        elif line.startswith("```"):
            fence = index
        elif line.lstrip().startswith(("```", "~~~", "$ ")):
            raise ValueError(f"{page.name}:{index + 1}: put examples between ``` fences in the first column")
        elif one_per_section and line.startswith("## "):
            examples.append(Example(page, line[3:]))
    if fence is not None:
        raise ValueError(f"{page.name}:{fence + 1}: the block is not closed")
    for example in examples:
        example.check_that_all_is_used()
    return examples


def masked(line: str) -> str:
    line = ID.sub("<id>", line)
    for pattern, mask in VARYING:
        line = pattern.sub(mask, line)
    return line.strip()


def matches(shown: list[str], real: list[str]) -> bool:
    pattern = "".join("(.*\n)*" if line == ELLIPSIS else re.escape(masked(line)) + "\n" for line in shown)
    return re.fullmatch(pattern, "".join(masked(line) + "\n" for line in real)) is not None


def ids_match(steps: list[Step]) -> bool:
    """Returns whether the shown ids are equal, smaller and larger where the real ones are."""

    def ranks(lines: list[str]) -> list[int]:
        ids = [int(each) for each in ID.findall("\n".join(lines))]
        return [sorted(set(ids)).index(each) for each in ids]

    whole = [step for step in steps if ELLIPSIS not in step.shown]
    return (ranks([line for step in whole for line in step.shown])
            == ranks([line for step in whole for line in step.real or []]))


def can_rewrite(step: Step) -> bool:
    return step.real is not None and step.output_at >= 0 and ELLIPSIS not in step.shown


def rewrite(page: Path, steps: list[Step]) -> None:
    """Replaces the shown output of these steps with the real one, without the name of this machine."""
    lines = page.read_text().split("\n")
    for step in sorted(filter(can_rewrite, steps), key=lambda step: -step.output_at):
        real = [re.sub(rf"\b{re.escape(socket.gethostname())}(?=:\d)", "host-a", line) for line in step.real or []]
        lines[step.output_at:step.output_at + len(step.shown)] = real
    page.write_text("\n".join(lines))
