"""Save the README's picture of a report of `motion inspect`. Requires Chromium.

    python -m docs.scripts.make_inspection_picture REPORT.html

The picture shows the surveillance clips `nofi*`, with the copies that `score_copies` adds.
"""

import sys
from pathlib import Path

from docs.scripts.make_screenshots import open_page, save
from tests.browser import browser_page

NUM_GROUPS = 3  # of copies; one row

if __name__ == "__main__":
    with browser_page(bypass_csp=True) as page:
        open_page(page, Path(sys.argv[1]).resolve().as_uri())
        save(page, "inspect_report", end=f".copies > :nth-child({NUM_GROUPS + 1})")
