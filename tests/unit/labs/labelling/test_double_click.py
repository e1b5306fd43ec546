"""A double click in a review acts on the detection on screen, and not on the next one too."""

from pathlib import Path

import pandas as pd
import pytest

from pipelines.labs.annotations.review_table import STATUS
from pipelines.labs.labelling.annotate_recording import Editor
from pipelines.labs.labelling.review import open_review
from tests.browser import Browser
from tests.editor import EditorPage
from tests.searches import searched, write_search


@pytest.mark.slow
@pytest.mark.parametrize(("gap_seconds", "num_accepted"), [(0.1, 1), (0.4, 2)])
def test_accept_ignores_only_a_quick_second_click(
    served, tmp_path, monkeypatch, gap_seconds, num_accepted
):
    monkeypatch.chdir(tmp_path)
    events = [(start, start + 1, "groom", 0.9) for start in (1, 3, 5)]
    write_search(Path("events.csv"), searched("new/a.avi", *events))
    editor = Editor(open_review(Path("events.csv")), "day")
    with Browser(tmp_path / "profile") as browser:
        page = EditorPage(browser, served(editor.list_handlers()))
        page.press("ArrowDown")
        page.wait_until_paused()
        browser.click("#accept", num_clicks=2, gap_seconds=gap_seconds)
        browser.ask("editor.commands.then(() => editor.saving).then(() => true)")

    assert (pd.read_csv("events_reviewed.csv")[STATUS] == "accepted").sum() == num_accepted
