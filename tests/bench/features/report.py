"""Formats the matrix as Markdown and as JSON."""
import dataclasses
from collections.abc import Sequence

from cells import RATIO_MAX, Cell
from features import Scene

_HEAD = ("feature", "interface", "input", "client µs", "×", "nodes µs", "×", "round trips", "commits", "handshakes", "wake-ups")


def as_json(scene: Scene, cell: Cell) -> dict[str, object]:
    return {"feature": cell.feature.name, "interface": cell.interface, "unit": cell.feature.unit, "input": scene.input,
            "client_ratio": _ratio(cell, "client_us"), "nodes_ratio": _ratio(cell, "nodes_us"),
            "results": [dataclasses.asdict(result) for result in cell.results]}


def markdown(scene: Scene, interfaces: Sequence[str], cells: Sequence[Cell]) -> str:
    """Returns one table, and the errors of its cells. Interfaces that lack a feature share one row of dashes."""
    head = _HEAD if any(_values(cell, "wake_ups") for cell in cells) else _HEAD[:-1]
    lines, errors = [f"Input: {scene.input}", "", _row(*head), _row(*["---"] * len(head))], []
    for feature in scene.features:
        title = f"{feature.name}, per {feature.unit}"
        own = {cell.interface: cell for cell in cells if cell.feature is feature}
        for name, cell in own.items():
            lines.append(_row(title, name, *_fields(cell)[:len(head) - 2]))
            errors += [f"- {feature.name}, {name}, {each.size:,}: {' '.join(each.error.split())}" for each in cell.results if each.error]
            title = ""
        if lacking := [name for name in interfaces if name not in own]:
            lines.append(_row(title, ", ".join(lacking), *["–"] * (len(head) - 2)))
    return "\n".join([*lines, "", *errors]) + ("\n" if errors else "")


def _fields(cell: Cell) -> list[str]:
    client = [_number(each.cost.client_us) if each.cost else "**time limit**" if each.is_timed_out else "**failed**"
              for each in cell.results]
    return [" → ".join(f"{each.size:,}" for each in cell.results), " → ".join(client), _ratio_text(cell, "client_us"),
            _values(cell, "nodes_us"), _ratio_text(cell, "nodes_us"),
            *(_values(cell, field) for field in ("round_trips", "commits", "handshakes", "wake_ups"))]


def _values(cell: Cell, field: str) -> str:
    """Returns the values for all inputs, or one value if they are equal."""
    values = [getattr(each.cost, field) for each in cell.results if each.cost]
    return " → ".join(dict.fromkeys(_number(value) for value in values if value is not None))


def _ratio(cell: Cell, field: str) -> float | None:
    """Returns the cost with the large input, divided by that with the small one."""
    costs = [getattr(each.cost, field) for each in cell.results if each.cost]
    return costs[1] / costs[0] if len(costs) == 2 and costs[0] else None


def _ratio_text(cell: Cell, field: str) -> str:
    ratio = _ratio(cell, field)
    return "" if ratio is None else f"**{_number(ratio)}**" if ratio > RATIO_MAX else _number(ratio)


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.1f}".removesuffix(".0")


def _row(*fields: str) -> str:
    return f"| {' | '.join(fields)} |"
