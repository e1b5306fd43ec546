"""Command: render Markdown as a self-contained HTML file."""

import base64
import html
import itertools
import re
from pathlib import Path

from markdown_it import MarkdownIt

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.provenance import written_by

STYLE = """
body { font-family: sans-serif; margin: 2em; color: #222; }
table { border-collapse: collapse; font-size: 90%; }
th, td { border-bottom: 1px solid #ddd; padding: 0.3em 0.8em; text-align: left; }
th { border-bottom: 2px solid #888; }
tr:hover td { background: #f4f4f4; }
img { width: 60em; max-width: 100%; }
pre { background: #f4f4f4; padding: 1em; overflow-x: auto; }
"""

RESULTS_VERSION = 2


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
    head = f'<meta charset="utf-8">\n<title>{title}</title>\n<style>{STYLE}</style>'
    return (
        f'<!DOCTYPE html>\n<html lang="en">\n<head>\n{head}\n</head>\n'
        f"<body>\n{body}<footer>{written_by()}</footer>\n</body>\n</html>\n"
    )


if __name__ == "__main__":
    run(main, RenderPage)
