import re
from xml.etree import ElementTree

import pandas as pd

from pipelines.io.provenance import written_by
from pipelines.papers.tables.publication import grid
from pipelines.papers.tables.render_page import html_page

TEXT = r"c|d *e* _f_ `g` [h](i) &amp; <j> \|"
PAGE = "\n".join(
    [
        "# mine: a <b>title</b>",
        "",
        *grid(pd.DataFrame({"row": ["a & b", TEXT], "top-1": [50.0, ""]})),
        "",
        "Notes.",
    ]
)


def test_cells_and_text_come_through_as_they_are():
    root = ElementTree.fromstring(re.sub("<(!DOCTYPE|meta) .*>", "", html_page(PAGE)))

    assert root.findtext("head/title") == root.findtext("body/h1") == "mine: a <b>title</b>"
    rows = [[cell.text for cell in row] for row in root.iter("tr")]
    assert rows == [["row", "top-1"], ["a & b", "50.0"], [TEXT, None]]
    assert root.findtext("body/p") == "Notes."
    assert root.findtext("body/footer") == written_by()
