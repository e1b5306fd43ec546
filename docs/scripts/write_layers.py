"""Draw the four groups of packages in docs/architecture.md; `--check` only compares."""

import re
import sys
import textwrap
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
SIDE_WIDTH, GAP_WIDTH = 38, 6  # in characters


def box(page: str, title: str, width: int, num_lines: int = 1) -> list[str]:
    """Return the lines of a box around the packages that the page lists under this heading."""
    section = page.split(f"### {title}\n")[1].split("\n#")[0]
    packages = re.findall(r"^\| `(\S+)/`", section, re.MULTILINE)
    lines = textwrap.wrap(", ".join(packages), width - 4)
    lines += [""] * (num_lines - len(lines))
    top, bottom = f"┌─ {title} ".ljust(width - 1, "─") + "┐", f"└{'─' * (width - 2)}┘"
    return [top, *(f"│ {line.ljust(width - 4)} │" for line in lines), bottom]


def picture(page: str) -> str:
    """Return the papers beside the labs, below the orchestration and above the shared code."""
    width = 2 * SIDE_WIDTH + GAP_WIDTH
    labs = box(page, "Labs", SIDE_WIDTH)
    papers = box(page, "Papers", SIDE_WIDTH, num_lines=len(labs) - 2)
    gaps = [" " * GAP_WIDTH] * len(labs)
    gaps[len(gaps) // 2] = "<───".center(GAP_WIDTH)
    products = map("".join, zip(papers, gaps, labs, strict=True))
    arrows = "v".rjust(SIDE_WIDTH // 2) + "v".rjust(SIDE_WIDTH + GAP_WIDTH)
    top, bottom = box(page, "Orchestration", width), box(page, "Shared code", width)
    return "\n".join([*top, arrows, *products, arrows, *bottom, ""])


if __name__ == "__main__":
    page = ROOT / "docs/architecture.md"
    old = page.read_text("utf-8")
    new = re.sub(r"(write_layers.*\n```text\n)[^`]*", lambda match: match[1] + picture(old), old)
    if "--check" not in sys.argv:
        page.write_text(new, "utf-8")
    elif new != old:
        sys.exit(f"{page.name} is out of date; run: python -m docs.scripts.write_layers")
