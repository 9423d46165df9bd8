"""usage: doxygen_filter.py HEADER

Prints the header with its plain // comments marked up for Doxygen. The first comment describes the file, a comment after
code describes that code, and any other describes what follows it. The text stays text, except for lists and `code`.
Indented lines keep their layout. A function's comment is repeated for the functions directly below that share it.
"""
import itertools
import re
import sys
from collections.abc import Iterator
from pathlib import Path

COMMENT = re.compile(r'(?P<code>(?:[^"/]|"(?:\\.|[^"\\])*"|/(?!/))*)// ?(?P<text>.*)')
FUNCTION = re.compile(r"(operator\W+|~?\w+)\(")
PLURAL = re.compile(r"\b[Tt]hese\b|^The same")
NOT_DOCUMENTATION = re.compile(r"NOLINT|--|namespace\b|clang-format|[A-Z_]+_H_$")


def escaped(text: str) -> str:
    """Leaves `code` as it is."""
    return re.sub(r"(`[^`]*`)|[\\@&#<>%]", lambda match: match[1] or "\\" + match[0], text)


def marked_up(comment: list[str]) -> Iterator[str]:
    for is_text, lines in itertools.groupby(comment, bool):
        paragraph = list(lines)
        if not is_text:
            yield ""
        elif paragraph[0].startswith("  ") and not paragraph[0].lstrip().startswith("- "):
            yield from ["", *("  " + line for line in paragraph)]  # a code block of Markdown
        else:
            yield from map(escaped, paragraph)


def sharers(lines: list[str], position: int, indent: str, comment: str) -> Iterator[int]:
    """Yields the first line of each function that shares the comment above `position`: an overload, or one of "these"."""
    first, start = "", position
    for end in range(position, len(lines)):
        if not lines[end].startswith(indent) or not lines[end].strip() or lines[end].startswith(indent + "//"):
            return
        code = " ".join(line.partition("//")[0].rstrip() for line in lines[start:end + 1])
        if not code.endswith((";", "}")) or code.count("{") != code.count("}"):
            continue
        found = FUNCTION.search(code)
        if not found or re.search(r"= (delete|default);$", code) or (first and found[1].startswith(("~", "operator"))):
            return
        if first and found[1].removesuffix("OrStop") != first and not PLURAL.search(comment):
            return
        if first:
            yield start
        first, start = first or found[1], end + 1


def filtered(header: Path) -> Iterator[str]:
    lines = header.read_text("utf-8").splitlines()
    position = 0
    shared: dict[int, list[str]] = {}
    while position < len(lines):
        yield from shared.get(position, [])
        start, match = position, COMMENT.fullmatch(lines[position])
        position += 1
        if match is None or NOT_DOCUMENTATION.match(match["text"]):
            yield match["code"] if match else lines[start]
            continue
        code, comment = match["code"], [match["text"]]
        continuation = " " * len(code) + "//"
        while position < len(lines) and lines[position].startswith(continuation):
            comment.append(lines[position].removeprefix(continuation).removeprefix(" "))
            position += 1
        if code.strip():
            yield f"{code}///< {escaped(' '.join(comment))}"
            continue
        if start == 0:
            yield "/// @file"
        text = [f"/// {line}" for line in marked_up([line for line in comment if not line.startswith("NOLINT")])]
        shared |= dict.fromkeys(sharers(lines, position, code, " ".join(comment)), text)
        yield from text


if __name__ == "__main__":
    print("\n".join(filtered(Path(sys.argv[1]))))
