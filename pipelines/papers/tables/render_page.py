"""Command: render Markdown as a self-contained HTML file."""

import base64
import html
import itertools
import re
from pathlib import Path

from markdown_it import MarkdownIt

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.provenance import PACKAGE, written_by

REPORTS = PACKAGE / "features/reports"  # Holds the HTML head and CSS of all reports.
STYLE = """
body { margin: auto; max-width: 80rem; padding: 0 1.25rem 3rem; }
table { font-size: .9rem; font-variant-numeric: tabular-nums; }
th, td { border-bottom: 1px solid var(--line); padding: .3em .8em; text-align: left; }
tr:hover td { background: var(--card); }
img { width: 60em; max-width: 100%; }
"""

RESULTS_VERSION = 4


class RenderPage(Arguments):
    markdown: Path
    out: Output
    figure: Path | None = None  # PNG file to show below the title


def main(args: RenderPage) -> None:
    markdown = args.markdown.read_text("utf-8")
    if args.figure:
        title, _, body = markdown.partition("\n")
        image = base64.b64encode(args.figure.read_bytes()).decode()
        markdown = f"{title}\n\n![A plot of the table](data:image/png;base64,{image})\n{body}"
    write_text(args.out, html_page(markdown))
    log.info("%s", args.out)


def anchor(heading: str) -> str:
    """Return the id that GitHub gives a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def html_page(markdown: str) -> str:
    """Render CommonMark with tables; embedded HTML is escaped."""
    parser = MarkdownIt("commonmark", {"html": False}).enable("table")
    tokens, headings = parser.parse(markdown), []
    for token, content in itertools.pairwise(tokens):
        if token.type == "heading_open":
            headings.append("".join(part.content for part in content.children or ()))
            token.attrSet("id", anchor(headings[-1]))
    title = html.escape(headings[0]) if headings else "results"
    body = parser.renderer.render(tokens, parser.options, {})
    body = re.sub("<table>.*?</table>", r'<div class="scroll">\g<0></div>', body, flags=re.DOTALL)
    head, style = ((REPORTS / name).read_text("utf-8") for name in ("head.html", "report.css"))
    return (
        f"{head}<title>{title}</title>\n<style>\n{style}{STYLE}</style>\n</head>\n"
        f"<body>\n{body}<footer>{written_by()}</footer>\n</body>\n</html>\n"
    )


if __name__ == "__main__":
    run(main, RenderPage)
