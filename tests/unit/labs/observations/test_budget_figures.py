"""A budget's ethogram, plot by treatment, report and summary."""

from pathlib import Path
from xml.etree import ElementTree

import pandas as pd
import pytest
from scipy import stats

from pipelines import time_budget
from pipelines.io.colours import PALETTE
from pipelines.labs.annotations.search_record import Validity
from pipelines.labs.labelling.review import open_review
from pipelines.labs.web_pages import variable_plots
from pipelines.labs.web_pages.ethogram import UNREVIEWED_COLOUR
from pipelines.labs.web_pages.svg import FONT_PX
from tests.films import greys, write_film
from tests.searches import searched, write_search


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def study(seconds, **columns):
    """Return a table with one bout in each recording."""
    videos = [f"m{number}.mp4" for number in range(len(seconds))]
    for video, length in zip(videos, seconds, strict=True):
        write_film(Path(video), greys(10 * length, step=0))
    return pd.DataFrame({"video": videos, "start": 0, "end": 1, "label": "rear"} | columns)


def draw(events, **options):
    time_budget(events, "figure.svg", **options)
    return ElementTree.parse("figure.svg").getroot()


def bar_widths(figure, colour):
    _legend, *bars = figure.findall(f"{{*}}rect[@fill='{colour}']")
    return [float(bar.get("width")) for bar in bars]


@pytest.fixture
def panels(monkeypatch):
    drawn = []
    monkeypatch.setattr(variable_plots, "_draw_strips", lambda _, panel: drawn.append(panel))
    return drawn


def test_ethograms_share_their_time_scale_and_lanes():
    figure = draw(study([2, 6], label=["groom", "rear"]))

    assert bar_widths(figure, PALETTE[0]) == bar_widths(figure, PALETTE[1]) != []
    assert [*figure.itertext()].count("rear") == 3  # the legend, and a lane in each


def test_a_review_shows_its_unreviewed_time_and_keeps_the_models_colours():
    search = write_search("events.csv", searched("a.avi", (1, 3, "rear", 0.5)), classes=["rear"])
    open_review(search)
    added = {
        "start": [0, 4],
        "end": 5,
        "label": ["nothing", "dig"],
        "review_status": ["reviewed", "added"],
    }
    rows = [pd.read_csv("events_reviewed.csv"), pd.DataFrame({"video": "a.avi"} | added)]
    pd.concat(rows).to_csv("events_reviewed.csv", index=False)

    figure = draw("events_reviewed.csv")

    (rear,), (dig,) = (bar_widths(figure, colour) for colour in PALETTE[:2])
    assert rear / dig == pytest.approx(2, rel=0.01)
    assert bar_widths(figure, UNREVIEWED_COLOUR) == pytest.approx([15 * dig], rel=0.01)


@pytest.mark.parametrize("options", [{}, {"by": "dose"}])
def test_long_names_keep_their_size(options):
    doses = [f"Compound {10 * number} mg/kg" for number in range(4)]
    events = study([2] * 4, dose=doses, label="rearing against the wall of the arena, supported")

    sizes = {float(text.get("font-size")) for text in draw(events, **options).findall("{*}text")}

    assert sizes == {FONT_PX}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("groups", "percents", "size"),
    [("abcd", [10, 20, 40, 70], "n = 4"), ("aabb", [15, 55], "n = 4 (2)")],
)
@pytest.mark.parametrize("column", ["group", "subject"])
def test_the_interval_is_students_over_independent_units(panels, column, groups, percents, size):
    events = study([10] * 4, end=[1, 2, 4, 7], dose="high", **{column: [*groups]})

    figure = draw(events, by="dose", independent=column)

    strip = panels[0].strips["high"]
    expected = stats.ttest_1samp(percents, 0).confidence_interval()
    assert (strip.low, strip.high) == pytest.approx(expected)
    assert size in figure.itertext()


@pytest.mark.parametrize(("seconds", "bouts"), [([2, 2], [1, 1]), ([2, 6], [10, 30])])
def test_levels_follow_the_table_and_unequal_recordings_give_rates(panels, seconds, bouts):
    mice = pd.DataFrame({"video": ["m1", "m0"], "treatment": ["saline", "drug"]})

    draw(study(seconds), variables=mice, by="treatment")

    assert [*panels[1].strips] == ["saline", "drug"]
    assert [strip.mean for strip in panels[1].strips.values()] == pytest.approx(bouts)


@pytest.mark.slow
@pytest.mark.parametrize("working_folder", [".", "analysis"])
def test_reports_and_figures_have_no_absolute_path(tmp_path, monkeypatch, working_folder):
    events = study([2, 2], video=[tmp_path / "m0.mp4", tmp_path / "m1.mp4"], dose=["low", "high"])
    events.to_csv("events.csv", index=False)
    Path(working_folder).mkdir(exist_ok=True)
    monkeypatch.chdir(working_folder)

    for out, shared in (("out.csv", "out.html"), ("out.svg", "out.svg")):
        time_budget(tmp_path / "events.csv", out)
        text = Path(shared).read_text(encoding="utf-8")
        assert "m1.mp4" in text
        assert tmp_path.name not in text


@pytest.mark.slow
def test_many_verdicts_are_summarised_but_all_are_in_the_report(caplog):
    rows = tuple(Validity(f"c{n}", "events", "biased", -20.0 - n, 0.3, 6) for n in range(9))
    search = write_search("events.csv", searched("a.avi", (1, 3, "rear", 0.5)), validation=rows)

    notes = time_budget(search, "out.csv").attrs["notes"]

    assert len(caplog.records) <= 3
    assert "9 biased" in caplog.text
    assert "-28 %" in caplog.text
    for text in (" ".join(notes), Path("out.html").read_text(encoding="utf-8")):
        assert all(f"{percent} %" in text for percent in range(20, 29))
