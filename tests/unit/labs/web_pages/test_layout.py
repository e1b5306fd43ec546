"""Every report in a browser, with long names and long recordings."""

import os
import re
from contextlib import chdir
from itertools import pairwise
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines import agreement, time_budget
from pipelines.features.embedding.search import Match, Ranking, Results, search_page
from pipelines.features.evaluation.intervals import Interval
from pipelines.features.reports.clips import rendered
from pipelines.io.parquet import write_table
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events import tested_recordings
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.tested_store import TrackUse, encode_records, write_tested
from pipelines.labs.labelling import choose_clips
from pipelines.labs.web_pages import build_page, build_recording_page
from pipelines.labs.web_pages.build_new_recordings_page import detections_report
from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.papers.tables import build_table5_page
from pipelines.papers.tables.compare_methods import MethodConfig, compare, write_comparison
from pipelines.papers.tables.publication import grid, one_decimal
from pipelines.papers.tables.render_page import html_page
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA
from tests.browser import browser_page
from tests.commands import run_command
from tests.films import greys, write_film
from tests.page_layout import layout_faults

pytestmark = pytest.mark.slow

CLIP_CLASSES = [f"aggressive_contact_with_paw_{number}" for number in range(1, 16)]
BEHAVIOURS = [
    "aggressive_contact_with_paw_10",
    "WARM_UP_SWIMMING_MOVEMENT_DOWN",
    "后腿站立并嗅探" * 4,
]
LONG_CLASS = "rearing_against_the_wall_of_the_arena " * 2 + "and_sniffing_the_lid"
RECORDINGS = ["m1.avi", "m2.avi", "m10.avi"]
SECONDS = 3 * 3600
NUM_ERRORS = 31


def write_clip_reports():
    clip = write_film(Path("clip.avi"), greys(4))
    labels = [*CLIP_CLASSES * 4, None, None]
    videos = []
    for number, label in enumerate(labels):
        os.link(clip, path := f"{label}_camera_{number}.avi")
        roles = {"split1": "unlabelled" if not label else "test" if number < 45 else "train"}
        facts = (0, 0.4, 10.0, 48, 64, 4, 1, str(number))
        group = label and f"inferred_scene_{1 + number // 5}"
        videos.append(ProbedVideo(f"mine/{number}", path, label, group, roles, *facts))
    write_manifest(Path("mine.parquet"), videos, {})
    guesses = [labels[n + 1 + n // 15] if n < NUM_ERRORS else labels[n] for n in range(45)]
    rows = [
        PredictionRow(video.video_id, video.label, guess, [0.3, *[0.05] * 14])
        for video, guess in zip(videos, guesses, strict=False)
    ]
    write_predictions(Path("test.parquet"), rows, {}, CLIP_CLASSES)
    embedded = {"video_id": [video.video_id for video in videos], "predicted": labels[0]}
    embedded["probabilities"] = [np.float32([0.25, 0.75])] * len(videos)
    embedded["embedding"] = [*np.eye(len(videos), dtype=np.float32)]
    pd.DataFrame(embedded).to_parquet("embedded.parquet")
    overlap = pd.DataFrame(columns=OVERLAP_SCHEMA.names)
    write_table(Path("overlap.parquet"), overlap, OVERLAP_SCHEMA, {})
    methods = [MethodConfig("random", ("test.parquet",), ())]
    write_comparison(Path("mine.csv"), compare(methods, {}))
    dataset = {"name": "mine", "root": ".", "manifest": "mine.parquet", "problems": []}
    dataset["embeddings"] = ["embedded.parquet"]
    shared = {"target": "mine", "splits": ["split1"], "datasets": [dataset], "config_files": []}
    options = {"is_smoke": False, "is_drawn": False, "larger_preset": "gpu", "methods": methods}
    files = {"comparison": "mine.csv", "overlap": "overlap.parquet", "out": "clips.html"}
    run_command(build_page, **shared, **options, **files)
    run_command(choose_clips, **shared, label_options="", table="next.csv", page="next.html")


def write_search_report(folder):
    query, *hits = (Match(str(folder / name), 9000, 9004, BEHAVIOURS[0]) for name in RECORDINGS)
    with chdir(Path(__file__).parent):  # The videos are outside the working folder.
        changed = str(folder / "changed.avi")
        results = Results([Ranking(query, hits * 20)], notes=[changed], left_out=[changed])
        (folder / "search.html").write_text(search_page(results), "utf-8")


def write_recording_reports():
    write_film(Path(RECORDINGS[0]), greys(SECONDS, (32, 32), step=0), fps=1, gop_size=60)
    for name in RECORDINGS[1:]:
        os.link(RECORDINGS[0], name)
    true = [Event(900 * n, 900 * n + 300, label) for n, label in enumerate(BEHAVIOURS[:2] * 6)]
    true.append(Event(10790, 10790.004, BEHAVIOURS[2]))
    detected = {
        name: [DetectedEvent(e.start, e.end + 40 * n, e.label, 0.5) for e in true[n:-1]]
        for n, name in enumerate(RECORDINGS)
    }
    first, second = (
        pd.DataFrame(
            [(name, *event[:3]) for name in RECORDINGS for event in events_of[name]],
            columns=["video", "start", "end", "label"],
        )
        for events_of in (dict.fromkeys(RECORDINGS, true), detected)
    )
    variables = pd.DataFrame({"video": RECORDINGS, "treatment": BEHAVIOURS})
    time_budget(first, "budget.csv", variables=variables, by="treatment")
    # The durations are equal except for rounding.
    bouts = {"start": [0.1, 1.2, 2.3], "end": [0.4, 1.5, 2.6], "label": LONG_CLASS}
    bouts = pd.concat(pd.DataFrame(bouts).assign(video=name) for name in RECORDINGS)
    time_budget(bouts, "long.csv", variables=variables.assign(treatment=[*"aab"]), by="treatment")
    time_budget(first, "ethogram.svg")
    agreement(first, second, "agreement.html")

    searched = [
        Searched(name, SECONDS, 1, detected[name], remarks=("Use `motion label` on <b>.",))
        for name in sorted(RECORDINGS)
    ]
    Path("find.html").write_text(detections_report("a", Detections(searched, BEHAVIOURS)), "utf-8")

    tested = [
        tested_recordings.Tested(
            str(Path(name).resolve()), SECONDS, name, true, [(0, SECONDS)], detected[name]
        )
        for name in sorted(RECORDINGS)
    ]
    write_tested(Path("tested.parquet"), tested, encode_records(TrackUse(), [], [], []))
    files = {"root": ".", "tested": "tested.parquet", "out": "recordings.html"}
    run_command(build_recording_page, target="mine", **files)


def write_table_reports():
    """Write Table 5, in which MERS ties with MotionFit, and a table from Markdown."""
    top1, gain = Interval(99.5, 90.0, 100.0), Interval(13.6, -10.5, 35.7)
    bars = [
        build_table5_page.Bar(name.lower(), name, "A description of a method", top1, gain, 87.4)
        for name in ("Random", "MotionFit", "MERS")
    ]
    members = [{"film": "", "name": f"{name}/clip", "label": name} for name in CLIP_CLASSES[:5]]
    cluster = {"label": 1, "size": 5, "members": members, "flow": "", "num_known": 5}
    content = {
        **dict.fromkeys(["deleted", "not_run", "remarks", "leaks"], ""),
        **dict.fromkeys(["is_comparable", "is_smoke", "is_synthetic"], False),
        **dict.fromkeys(["num_tested", "num_recordings", "num_seeds"], 3),
        **{"score": one_decimal, "target": "mine", "printed_dataset": "UCF101", "shape": "4 / 3"},
        **{"bars": bars, "by_method": {bar.method: bar for bar in bars}},
        **{"best": bars[-1], "lead": Interval(0.0, -2.0, 2.0)},
        "clusters": [cluster | {"classes": [(name, 2) for name in BEHAVIOURS[:2]]}],
        "curves": [{"title": "Student", "num_steps": 120000, "top1": 9, "points": "0,9 99,0"}] * 4,
    }
    template = Path(build_table5_page.__file__).with_name("table5.html")
    Path("table5.html").write_text(rendered(template, content), "utf-8")
    table = pd.DataFrame(50.0, range(2), CLIP_CLASSES[:6])
    Path("table.html").write_text(html_page("\n".join(["# Table", "", *grid(table)])), "utf-8")


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("reports")
    with chdir(folder):
        write_clip_reports()
        write_recording_reports()
        write_table_reports()
    write_search_report(folder)
    return folder


@pytest.fixture(scope="module")
def open_report(folder):
    with browser_page(reduced_motion="reduce") as page:

        def open_report(name):
            page.goto((folder / f"{name}.html").as_uri())
            return page

        yield open_report


WITH_PREVIEWS = ["clips", "next", "search", "find", "recordings", "table5"]


@pytest.mark.parametrize("name", [*WITH_PREVIEWS, "budget", "long", "agreement", "table"])
def test_no_text_is_clipped_or_overlaps(open_report, name):
    assert layout_faults(open_report(name)) == []


def test_table5_has_an_axis_and_names_its_gains_in_narrow_windows(open_report):
    page = open_report("table5")

    for width in (650, 360):
        assert layout_faults(page, [width]) == []
        ticks = [tick.bounding_box() for tick in page.locator(".axis span").all()]
        assert len({(tick["y"], tick["height"]) for tick in ticks}) == 1
        assert all(left["x"] + left["width"] + 5 < right["x"] for left, right in pairwise(ticks))
    heading = "cell => getComputedStyle(cell, '::before').content"
    assert "gain" in page.locator("td.gain").first.evaluate(heading)


def test_a_scrolled_budget_keeps_its_names_and_equal_durations_have_no_spread(open_report):
    page = open_report("long")
    layout_faults(page, [360])
    table = page.locator(".scroll:has(table)").first
    before = table.locator("tbody th").bounding_box()

    assert table.evaluate("box => { box.scrollLeft = 999; return box.scrollLeft; }") > 100

    assert table.locator("tbody th").bounding_box() == before
    assert float(table.locator("tbody td").nth(4).inner_text()) == 0


def test_pausing_the_previews_does_not_scroll(open_report):
    page = open_report("search")
    page.evaluate("scrollTo(0, 500)")
    label = page.locator(".pause").bounding_box()

    page.mouse.click(label["x"] + label["width"] - 5, label["y"] + 5)

    assert page.get_by_label("Pause previews").is_checked()
    assert page.evaluate("scrollY") == 500


def test_the_saved_ethogram_has_room_for_each_name(open_report, folder):
    page = open_report("table")
    # Give Chinese characters their full width, also on machines without such a font.
    page.set_content(re.sub("[一-鿿]", "\N{EM DASH}", (folder / "ethogram.svg").read_text("utf-8")))

    assert layout_faults(page, [1280]) == []


@pytest.mark.parametrize(
    "html",
    [
        "<p style='width: 20px; overflow: hidden'>grooming",
        "<p style='width: 20px; overflow: auto'>grooming",
        "<p>grooming<span style='margin-left: -9px'>rearing",
        "<p style='margin-left: -30px'>grooming",
        "<p style='font-size: 6px'>grooming",
        "<svg width='20'><text y='20'>grooming",
    ],
)
def test_the_check_finds_each_kind_of_fault(open_report, html):
    page = open_report("table")
    page.set_content(html)

    assert len(layout_faults(page, [360])) == 1


def test_only_what_scrolls_has_a_cue_and_verdicts_need_no_scrolling(open_report):
    page = open_report("agreement")
    shows_cue = "(box) => getComputedStyle(box, '::before').display !== 'none'"

    layout_faults(page, [1280])
    assert not page.locator(".scroll").first.evaluate(shows_cue)
    layout_faults(page, [360])
    verdict = page.get_by_role("columnheader", name="verdict").bounding_box()
    assert verdict["x"] + verdict["width"] <= 360


def test_many_classes_have_a_matrix_and_every_error_plays(open_report):
    page = open_report("clips")
    errors = page.locator("section:has(#mistakes)")

    assert page.locator(".matrix thead th").all_inner_texts() == CLIP_CLASSES
    assert errors.locator(".film img").count() == NUM_ERRORS
    assert all(errors.locator(".list td:last-child").all_inner_texts())


@pytest.mark.parametrize("name", WITH_PREVIEWS[:-1])
def test_previews_can_be_paused(open_report, name):
    page = open_report(name)
    page.emulate_media(reduced_motion="no-preference")
    state = "getComputedStyle(document.querySelector('.film img')).animationPlayState"

    assert page.evaluate(state) == "running"
    page.get_by_label("Pause previews").check()
    assert page.evaluate(state) == "paused"
    page.emulate_media(reduced_motion="reduce")


@pytest.mark.parametrize("name", ["budget", "find", "recordings"])
def test_recordings_sort_naturally(folder, name):
    assert (
        re.findall(r'<h3 id="r\d">(\S+)', (folder / f"{name}.html").read_text("utf-8"))
        == RECORDINGS
    )


def test_escape_or_a_click_closes_an_enlarged_frame(open_report):
    page = open_report("budget")
    frame = page.locator(".large").first

    for close in (lambda: page.keyboard.press("Escape"), frame.click):
        page.locator(".stills button").first.click()
        frame.wait_for()
        close()
        frame.wait_for(state="hidden")


def test_reports_show_no_exponent_backtick_private_folder_or_lead_of_zero(open_report, folder):
    assert not re.search(r"\de-\d", open_report("budget").inner_text("body"))
    assert open_report("find").locator(".note code").first.inner_text() == "motion label"
    assert "<b>" in open_report("find").inner_text("body")
    for name in ("search", "recordings"):
        assert folder.name not in open_report(name).inner_text("body")
    assert " 0.0 " not in open_report("table5").inner_text("body")
