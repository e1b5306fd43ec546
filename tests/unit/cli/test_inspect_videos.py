"""`motion inspect`, with the small encoder of `tests.hub`."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines import inspect_videos
from pipelines.features.encoders.builtin import Builtin
from pipelines.features.inspection import report
from pipelines.features.inspection.collection import Collection
from pipelines.features.inspection.report import _without_path
from pipelines.io.errors import ConfigError, PipelineError
from tests.browser import browser_page
from tests.footage import converted, footage, trial, write, write_h264
from tests.searches import motion as run

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _four_videos(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for seed in range(4):
        write(Path(f"videos/{seed}.avi"), footage(seed, 2, scene=seed // 2))


def inspected(*arguments, **options):
    return inspect_videos(*arguments, **options).set_index("video")


def test_each_video_gets_its_original_and_remark():
    write(Path("videos/copy.avi"), converted(footage(0, 2), 15), fps=15)
    write(Path("videos/black.avi"), [np.zeros((72, 96, 3), "u1")] * 20)
    write_h264(Path("videos/still.mp4"), trial(0, 12, "still", noise=1))
    slow = [np.roll(footage(0, 1)[0], step // 40, axis=1) for step in range(120)]
    write(Path("videos/slow.avi"), slow)
    Path("videos/broken.mp4").write_bytes(b"no video")

    table = inspected("videos", by="motion", num_clusters=2).rename(lambda path: Path(path).stem)

    assert table["duplicate_of"][table["duplicate_of"] != ""].to_dict() == {"copy": "videos/0.avi"}
    assert table["remark"][["0", "black", "still"]].tolist() == ["", "black", "motionless"]
    assert table["remark"]["slow"] != "motionless"
    assert table["remark"]["broken"].startswith("unreadable")
    assert table["cluster"][["black", "still", "broken"]].isna().all()
    assert {*table["cluster"].dropna()} == {1, 2}
    assert table.loc["copy", "cluster":"y"].tolist() == table.loc["0", "cluster":"y"].tolist()
    written = pd.read_csv("inspect.csv")
    assert [*written][:7] == [
        "video",
        "duplicate_of",
        "cluster",
        "outlier_score",
        "x",
        "y",
        "remark",
    ]
    assert [*written][7:] == ["part_of", "keep", "group", "split1"]
    assert {*table.index[table["keep"] == "no"]} == {"copy", "black", "still", "broken"}
    assert section("copies").count("2.0 s at") == 2
    np.testing.assert_array_equal(written["outlier_score"], table["outlier_score"])


def test_a_frozen_frame_is_motionless_despite_its_features_but_a_faint_subject_is_not(monkeypatch):
    monkeypatch.setattr(Collection, "lacks_motion", lambda _, rows: np.zeros(len(rows), bool))
    write_h264(Path("videos/frozen.mp4"), trial(0, 12, "still"), crf=26)
    faint = np.full((30, 240, 320), 150, "u1")
    for step, frame in enumerate(faint):
        frame[100:112, 6 * step : 6 * step + 12] -= 5
    write_h264(Path("videos/faint.mp4"), faint, crf=1)

    table = inspected("videos", by="motion")

    assert table["remark"][table["remark"] != ""].to_dict() == {"videos/frozen.mp4": "motionless"}
    assert table.index[table["cluster"].isna()].tolist() == ["videos/frozen.mp4"]


@pytest.mark.parametrize(
    ("background", "subject", "side_px"), [(200, 140, 4), (3, 200, 3), (4, 14, 100)]
)
def test_a_small_or_dark_subject_is_neither_motionless_nor_black(background, subject, side_px):
    frames = np.full((8, 720, 1280), background, "u1")
    for step, frame in enumerate(frames):
        frame[300 : 300 + side_px, 10 * step : 10 * step + side_px] = subject

    table = inspected(write_h264(Path("animal.mp4"), frames))

    assert table["remark"].item() in ("", "nearly still")


def section(name):
    return Path("inspect.html").read_text("utf-8").split(f'<h2 id="{name}">')[1].split("<h2")[0]


def test_a_fault_is_named_once_and_is_neither_an_outlier_nor_typical():
    for level in range(3):
        write(Path(f"videos/black{level}.avi"), [np.full((72, 96, 3), 5 * level, "u1")] * 20)
    Path("videos/broken.mp4").write_bytes(b"no video")

    table = inspected("videos", num_clusters=1)

    assert section("faults").count("broken.mp4") == 1
    assert "0.avi" in section("outliers")
    assert "black" not in re.sub('src=".*?"', "", section("outliers"))
    assert f"is {table['outlier_score'][table['remark'] == ''].median():.2f}" in section("outliers")
    assert section("clusters").index("videos/black") > section("clusters").index("videos/3.avi")


def test_a_table_makes_no_claim_about_unreadable_files_and_a_cut_list_says_so(monkeypatch):
    monkeypatch.setattr(report, "NUM_MEMBERS", 2)
    for number in range(3):
        shutil.copy("videos/0.avi", f"videos/copy{number}.avi")
    Path("videos/broken.mp4").write_bytes(b"no video")
    run("embed videos -o all.parquet")

    inspect_videos("all.parquet")

    assert "unreadable" not in section("faults")
    assert "1 of 3 are shown" in section("copies")


def test_the_search_report_names_its_half_and_a_frozen_query():
    write(Path("black.avi"), [np.zeros((72, 96, 3), "u1")] * 20)
    run("embed videos/0.avi -o all.parquet")

    run("search black.avi --in all.parquet --by motion")

    page = Path("search.html").read_text("utf-8")
    assert re.search("<h1>[^<]*motion", page)
    assert re.search('class="note">[^<]*black.avi', page)


def test_a_second_run_embeds_only_what_is_new_and_lists_only_what_is_given(monkeypatch):
    first, embedded, encode = inspected("videos"), [], Builtin.encode
    monkeypatch.setattr(Builtin, "encode", lambda *call: embedded.append(call[1]) or encode(*call))

    pd.testing.assert_frame_equal(inspected("videos"), first)
    assert inspected(Path("videos").absolute())["x"].tolist() == first["x"].tolist()
    assert inspected("videos/1.avi").index.tolist() == ["videos/1.avi"]
    write(Path("videos/4.avi"), footage(4, 2))
    write(Path("videos/1.avi"), converted(footage(0, 2), 15), fps=15)
    Path("videos/2.avi").unlink()
    table = inspected("videos").rename(lambda path: Path(path).stem)

    assert sorted(path.stem for path in embedded) == ["1", "4"]
    assert table["duplicate_of"].to_dict() == {"0": "", "1": "videos/0.avi", "3": "", "4": ""}


def test_a_table_never_names_a_deleted_or_changed_video_as_an_original():
    for seed in (0, 1):
        shutil.copy(f"videos/{seed}.avi", f"videos/copy{seed}.avi")
    assert (inspected("videos")["duplicate_of"] != "").sum() == 2
    Path("videos/0.avi").unlink()
    write(Path("videos/1.avi"), footage(9, 2))

    table = inspected("inspect.parquet")

    assert (table["duplicate_of"] == "").all()
    assert table["remark"]["videos/0.avi"] == "missing"
    assert table.index[table["cluster"].isna()].tolist() == ["videos/1.avi"]


@pytest.mark.skipif(sys.platform != "linux", reason="other systems refuse such names")
def test_names_that_are_not_utf8_get_their_rows():
    Path("videos/0.avi").rename("videos/a\udcff.avi")
    shutil.copy("videos/a\udcff.avi", "videos/z.avi")
    Path("videos/bad\udcfe.avi").write_bytes(b"no video")

    for source, num_rows in ("videos", 6), ("videos", 6), ("inspect.parquet", 5):
        table = inspected(source)

        assert table["duplicate_of"][r"videos/a\xff.avi"] == "videos/z.avi"
        assert len(pd.read_csv("inspect.csv")) == num_rows


def test_another_table_is_not_overwritten():
    Path("report.csv").write_text("video,label\na.mp4,wave\n")

    with pytest.raises(PipelineError, match=r"report\.csv"):
        run("inspect videos -o report.html")

    assert "wave" in Path("report.csv").read_text()


def test_unclear_input_is_refused():
    run("embed videos --every 1s -o segments.parquet")

    for arguments, options, fact in [
        ("segments.parquet", {}, "--every"),
        (["segments.parquet", "videos"], {}, "one table"),
        ("videos", {"by": "looks"}, "appearance"),
        ("videos", {"num_clusters": 0}, "num_clusters"),
        ("videos", {"num_clusters": 5}, "at most 4"),
        ("videos", {"out": "report.csv"}, "html"),
    ]:
        with pytest.raises(ConfigError, match=fact):
            inspect_videos(arguments, **options)


def test_previews_stop_at_the_size_limit(monkeypatch):
    monkeypatch.setattr(report, "MAX_BYTES", 1)

    assert len(inspect_videos("videos")) == 4
    assert Path("inspect.html").read_text("utf-8").count("data:image") == 1


def test_the_command_needs_no_pytorch():
    code = """
import sys
from pipelines.cli.main import build_parser, main
main(build_parser().parse_args(["inspect", "videos"]))
assert not {"torch", "torchvision", "transformers", "matplotlib"} & {*sys.modules}
"""
    subprocess.run([sys.executable, "-c", code], check=True)

    assert len(pd.read_csv("inspect.csv")) == 4


def test_the_map_plays_each_video_at_360_px_and_names_stay_text():
    marked = Path("=1+1/<i>a&amp;b.avi")
    write(marked, footage(5, 2))
    table = inspect_videos(["videos", marked], num_clusters=1)

    assert f"./{marked}" in pd.read_csv("inspect.csv")["video"].tolist()
    with browser_page(360) as page:
        page.goto(Path("inspect.html").absolute().as_uri())
        names = set()
        for point in page.locator("circle").all():
            point.hover()
            names.add(page.locator("#selected small").first.inner_text())
        assert names == {*table["video"]}
        first, second = page.locator("circle").all()[:2]
        for kept in (first, second):  # The second click releases the point.
            first.click()
            second.hover()
            assert kept.get_attribute("class") == "selected"
        assert page.locator("#selected img").evaluate("image => image.getAnimations().length")
        fills = "points => new Set(points.map(point => getComputedStyle(point).fill)).size"
        assert page.locator("circle").evaluate_all(fills) == 1
        page.check("#by-folder")
        assert page.locator("circle").evaluate_all(fills) == 2
        assert page.evaluate("document.documentElement.scrollWidth") <= 360


@pytest.mark.parametrize(
    ("remark", "path", "caption"),
    [
        ("black", "k", "black"),
        ("truncated: 1: 1 of 12 frames", "1", "truncated: 1 of 12 frames"),
        ("unreadable: a/b.mp4 has no frame", "a/b.mp4", "unreadable: the file has no frame"),
    ],
)
def test_a_caption_drops_only_the_path(remark, path, caption):
    assert _without_path(remark, path) == caption
