"""Extracts the code of docs/fencing.md."""
import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/fencing.md"
STALE = "stale fencing token"
NO_TRANSACTION = "call fence inside a transaction"


def section(title):
    return PAGE.read_text().split(f"\n## {title}\n")[1].split("\n## ")[0]


def blocks(title):
    return re.findall(r"(?ms)^```\w+\n(.*?)^```$", section(title))


def changed(code, old, new):
    assert old in code, f"the page no longer contains {old!r}"
    return code.replace(old, new)


def function(code):
    """Returns the function `fenced` of a Python block."""
    names = {}
    exec(compile(code, PAGE.name, "exec"), names)
    return names["fenced"]
