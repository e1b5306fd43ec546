"""Draw the import layers of pyproject.toml in docs/architecture.md; `--check` only compares."""

import re
import sys
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PER_ROW = 6


def picture() -> str:
    """Return the layers from top to bottom, as a chain that wraps like text."""
    tools = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]
    layers = next(one["layers"] for one in tools["importlinter"]["contracts"] if "layers" in one)
    width = max(map(len, layers)) + 2
    rows = [
        "> ".join(f"{name} ".ljust(width, "─") for name in layers[start : start + PER_ROW])
        for start in range(0, len(layers), PER_ROW)
    ]
    turn = f"┐\n┌{'─' * (len(rows[0]) + 2)}┘\n└> "
    return f"   {turn.join(rows).rstrip('─ ')}\n"


if __name__ == "__main__":
    page = ROOT / "docs/architecture.md"
    old = page.read_text("utf-8")
    new = re.sub(r"(write_layers.*\n```text\n)[^`]*", lambda match: match[1] + picture(), old)
    if "--check" not in sys.argv:
        page.write_text(new, "utf-8")
    elif new != old:
        sys.exit(f"{page.name} is out of date; run: python -m docs.scripts.write_layers")
