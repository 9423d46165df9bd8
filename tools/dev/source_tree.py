"""The text files of the repository, as the rules of tidy.py read them."""

import os
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SKIPPED_FOLDERS = {".git", "build", "lockd-data", "__pycache__", ".cache", ".vscode", ".idea"}
TEXT_SUFFIXES = {".h", ".cc", ".proto", ".pml", ".txt", ".md", ".py", ".sh", ".cmake", ".json", ".in", ""}


@dataclass
class SourceFile:
    path: str  # from the repository root
    text: str
    lines: list[str] = field(init=False)
    blanked: list[str] | None = field(init=False, default=None)

    def __post_init__(self) -> None:
        self.lines = self.text.split("\n")
        if self.lines and not self.lines[-1]:
            self.lines.pop()

    @property
    def is_cpp(self) -> bool:
        return self.path.endswith((".h", ".cc"))

    def code(self) -> list[str]:
        """Returns the lines with comments and the contents of literals blanked. Line numbers are preserved."""
        if self.blanked is None:
            self.blanked = blank_comments_and_literals(self.text).split("\n")
        return self.blanked

    def includes(self) -> Iterator[tuple[int, str, bool]]:
        """Yields (line number, name, is_quoted) for each #include."""
        for number, line in enumerate(self.lines, 1):
            match = re.match(r'\s*#\s*include\s*([<"])([^>"]+)[>"]', line)
            if match:
                yield number, match.group(2), match.group(1) == '"'


def blank_comments_and_literals(text: str) -> str:
    token = re.compile(
        r'R"(?P<tag>[^()\s\\]{0,16})\(.*?\)(?P=tag)"'  # raw string
        r'|"(?:\\.|[^"\\\n])*"'  # string
        r"|(?<![0-9A-Za-z_])'(?:\\.|[^'\\\n])+'"  # character, but not the ' of 1'000
        r"|//[^\n]*|/\*.*?\*/",
        re.DOTALL,
    )

    def blank(match: re.Match[str]) -> str:
        found = match.group(0)
        if found.startswith("/"):
            return re.sub(r"[^\n]", " ", found)
        return '"' + re.sub(r"[^\n]", " ", found[1:-1]) + '"'

    return token.sub(blank, text)


class Tree:
    """All text files of the repository, or the snippets of a self-test."""

    def __init__(self, files: list[SourceFile]) -> None:
        self.files = {f.path: f for f in files}

    @staticmethod
    def of_repository() -> "Tree":
        files = []
        for folder, subfolders, names in os.walk(ROOT):
            subfolders[:] = sorted(set(subfolders) - SKIPPED_FOLDERS)
            for name in sorted(names):
                path = Path(folder, name)
                if name == ".git" or path.suffix not in TEXT_SUFFIXES or path.is_symlink():
                    continue
                try:
                    text = path.read_text(encoding="utf-8")
                except UnicodeDecodeError:
                    continue  # a binary test file
                files.append(SourceFile(path.relative_to(ROOT).as_posix(), text))
        return Tree(files)

    def cpp(self) -> Iterator[SourceFile]:
        return (f for f in self.files.values() if f.is_cpp)
