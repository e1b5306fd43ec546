import math
import re

import pytest

from pipelines.features.evaluation.metrics import Repeat
from pipelines.io.parquet import read_stamp, read_table
from pipelines.papers.action_boxes.detection_store import DetectionRow, write_detections
from pipelines.papers.evaluation.prediction_store import Retrieved, write_retrieved
from pipelines.papers.tables import build_table
from pipelines.papers.tables.counts import percents, undivided
from pipelines.papers.tables.counts_store import read_counts
from pipelines.papers.tables.measures import percent_of
from pipelines.papers.tables.runs_store import ROW_RUNS_SCHEMA
from pipelines.papers.training.history_store import write_history
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from tests.unit.papers.tables.conftest import row


@pytest.fixture
def build(build):
    """Run the command; returns the table by (row, measure), and the folder of its files."""

    def run(rows, others=(), **more):
        told = {"title": "a title", "target": "mine", "is_smoke": False}
        table, out = build(build_table, **told, rows=rows, others=others, **more)
        return {(line["row"], line["measure"]): line for line in table.to_dict("records")}, out

    return run


def test_gain_and_share_stand_against_other_rows(build, runs):
    scratch = row("scratch", [runs.record("random", [1, 0, 0, 0])])
    ceiling = row("supervised", [runs.record("supervised", [1, 1, 1, 1])])
    own = row(
        "xy",
        [runs.record("mosi", [1, 1, 1, 0])],
        measures=["top1", "gain", "percent_of_supervised"],
        gain_over="scratch",
        published={"top1": 71.8},
    )

    table, out = build([scratch, ceiling, own])

    assert table["xy", "top1"]["mean"] == "75.0"
    assert table["xy", "top1"]["published"] == "71.8"
    assert table["xy", "gain"]["mean"] == "50.0"
    assert table["xy", "percent_of_supervised"]["mean"] == "75.0"
    behind = read_table(out / "runs.parquet", ROW_RUNS_SCHEMA, "")
    assert behind["row"].tolist() == ["scratch", "supervised", "xy"]
    assert read_stamp(out / "runs.parquet")["module"] == "pipelines.papers.tables.build_table"
    assert (out / "t.md").read_text().startswith("# mine: a title")


def test_draws_of_few_labels_are_repeats(build, runs):
    first, second = (
        runs.record("mosi", right, draw=draw) for draw, right in enumerate([[1, 0], [1, 1]])
    )
    base = [runs.record("random", [0, 1], draw=draw) for draw in range(2)]
    few = row("few", [first, second], measures=["top1", "gain"], gain_over="scratch")

    table, out = build([row("scratch", base, method="random"), few])

    line = table["few", "top1"]
    assert (line["mean"], line["num_seeds"], line["num_draws"]) == ("75.0", "1", "2")
    assert 0 < float(line["low"]) < 5 < 95 < float(line["high"]) < 100
    assert table["few", "gain"]["mean"] == "25.0"
    assert read_table(out / "runs.parquet", ROW_RUNS_SCHEMA, "")["draw"].tolist() == [0, 1, 0, 1]
    assert f"75.0 +- 35.36 [{line['low']}, {line['high']}]" in (out / "t.md").read_text()


@pytest.mark.parametrize(("limit", "mean"), [(None, "75.0"), (1, "25.0")])
def test_frame_map_counts_as_many_labels_as_it_is_told(build, runs, tmp_path, limit, mean):
    whole, names = (0.0, 0.0, 1.0, 1.0), ["run", "sit"]
    path = tmp_path / "detections.parquet"
    write_detections(
        path,
        [
            DetectionRow("v", 902, True, *whole, names, [1.0, 1.0]),
            DetectionRow("v", 902, False, *whole, names, [0.9, 0.1]),
            DetectionRow("v", 903, True, *whole, ["run"], [1.0]),
            DetectionRow("v", 903, False, *whole, names, [0.2, 0.8]),
        ],
        {},
    )
    own = row("modist", [runs.record("modist", [1])], measures=["map"], retrievals=[str(path)])
    own["runs"][0] |= {"predictions": "", "model": ""}

    table, _ = build([own | {"max_labels_per_frame": limit}])

    # "run": both right, 1. "sit": wrong, then right, 1/2. With one label of a frame, "run" of 902
    # and "sit" of 903 are left: 1 of 2 found, 1/2, and 0.
    assert table["modist", "map"]["mean"] == mean


def test_pretext_accuracy_is_the_last_one_told(build, runs, tmp_path):
    curve = tmp_path / "history.parquet"
    write_history(curve, [{"step": 1, "top1": 0.25}, {"step": 2, "top1": 0.5}], {})

    table, _ = build(
        [
            row(
                "xy",
                [runs.record("mosi", [1, 0])],
                measures=["pretext_top1", "top1"],
                histories=[str(curve)],
            )
        ]
    )

    assert table["xy", "pretext_top1"]["mean"] == "50.0"


def test_recall_needs_no_predictions(build, runs, tmp_path):
    found = tmp_path / "retrieval.parquet"
    rows = [
        Retrieved("a", 0, "run", ["x", "y"], [0, 0], ["jump", "run"], [0.1, 0.2]),
        Retrieved("b", 0, "run", ["x", "y"], [0, 0], ["run", "jump"], [0.1, 0.2]),
    ]
    write_retrieved(found, rows, {})
    bare = runs.record("mosi", [1]) | {"predictions": "", "model": ""}

    table, out = build(
        [row("xy", [bare], measures=["recall_1", "recall_5"], retrievals=[str(found)])]
    )

    assert table["xy", "recall_1"]["mean"] == "50.0"
    assert table["xy", "recall_5"]["mean"] == "100.0"
    behind = read_table(out / "runs.parquet", ROW_RUNS_SCHEMA, "").iloc[0]
    assert behind["predictions"] == str(found)
    assert math.isnan(behind["top1"])
    assert behind["num_videos"] == 2


@pytest.mark.parametrize(("measures", "gain"), [(["top5"], "0.0"), (["top5", "top1"], "50.0")])
def test_gain_is_in_top1_unless_the_row_reports_only_other_measures(build, runs, measures, gain):
    base = row("base", [runs.record("random", [1, 0])], measures=measures)
    mosi = row(
        "mosi", [runs.record("mosi", [1, 1])], measures=[*measures, "gain"], gain_over="base"
    )

    table, _ = build([base, mosi])

    assert table["mosi", "gain"]["mean"] == gain


def test_gain_is_that_of_the_recall_where_nothing_was_classified(build, runs, tmp_path):
    rows = []
    for name, neighbours in (("base", ["run", "sit"]), ("own", ["run", "run"])):
        found = tmp_path / f"{name}.parquet"
        videos = enumerate(neighbours)
        write_retrieved(
            found,
            [Retrieved(f"v{n}", 0, "run", ["x"], [0], [near], [0.1]) for n, near in videos],
            {},
        )
        run = runs.record(name, [0]) | {"predictions": "", "model": ""}
        gain = {"gain_over": "base", "retrievals": [str(found)]}
        rows.append(row(name, [run], measures=["recall_1", "gain"], **gain))

    table, _ = build(rows)

    assert table["own", "gain"]["mean"] == "50.0"


def test_rows_without_runs_say_why_and_others_stay(build, runs):
    missing = row("imagenet", [], unavailable="needs the source imagenet_s5, which is not there")
    other = [["CoCLR", "top1", "UCF101", 87.9]]

    table, _ = build([row("own", [runs.record("mosi", [1])]), missing], others=other)

    assert table["own", "top1"]["status"] == "measured"
    assert table["imagenet", "top1"]["status"] == "unavailable"
    assert "imagenet_s5" in table["imagenet", "top1"]["reason"]
    assert table["CoCLR", "top1"]["status"] == "published"


@pytest.mark.parametrize(
    ("by_class", "expected"),
    [
        (False, {"g": (2, 3, "101"), "v3": (1, 1, "1")}),
        (True, {"a/g": (1, 2, "10"), "b/g": (1, 1, "1"), "v3": (1, 1, "1")}),
    ],
)
def test_videos_are_counted_by_recording(build, runs, tmp_path, by_class, expected):
    videos = [
        ProbedVideo(f"v{number}", "", label, group, {}, 0, 1.0, 1.0, 1, 1, 1, 1, "")
        for number, (label, group) in enumerate([("a", "g"), ("a", "g"), ("b", "g"), ("b", None)])
    ]
    write_manifest(tmp_path / "manifest.parquet", videos, {})
    rows, scope = (
        [row("x", [runs.record("mosi", [1, 0, 1, 1])])],
        {"manifest": str(tmp_path / "manifest.parquet")},
    )

    _, out = build(rows, scope=scope, has_groups_by_class=by_class)

    assert read_counts(out / "counts.csv").counts["x", "top1"] == {Repeat("split1", 0): expected}


def test_gain_is_paired(build, runs):
    base = row("base", [runs.record("random", [1, 0])])
    records = [runs.record("mosi", [1, 1]), runs.record("mosi", [0, 0], seed=1)]

    table, _ = build([base, row("x", records, measures=["gain"], gain_over="base")])

    assert table["x", "gain"]["mean"] == "50.0"


def test_share_of_the_supervised_mean_on_the_same_split():
    supervised = {Repeat("split1", 0): 80.0, Repeat("split1", 1): 90.0, Repeat("split2", 0): 0.0}
    scores = {Repeat("split1", 0): 42.5, Repeat("split2", 0): 1.0, Repeat("split3", 0): 1.0}

    shares = percent_of(*({run: undivided(x[run]) for run in x} for x in (scores, supervised)))

    assert percents(shares) == {Repeat("split1", 0): pytest.approx(50.0)}


@pytest.mark.parametrize(
    ("stamps", "remark"),
    [
        ([{"precision": "bfloat16"}], "precision bfloat16"),
        ([{"precision": "bfloat16"}, {}], "precision bfloat16 and float32"),
        ([{"precision": "float32"}], ""),
    ],
)
def test_a_table_names_an_automatic_precision(build, runs, tmp_path, stamps, remark):
    paths = [tmp_path / f"history{index}.parquet" for index in range(len(stamps))]
    for path, stamp in zip(paths, stamps, strict=True):
        config = {"config": '{"recipe": {"precision": "float32"}}'}
        write_history(path, [{"step": 1, "loss": 1.0}], config | stamp)
    trainings = {"trainings": {"pretraining": [*map(str, paths)]}}

    _, out = build([row("x", [runs.record("mosi", [1, 0, 1, 1])]) | trainings])

    (table,) = (path for path in out.glob("*.md"))
    assert "".join(re.findall(r"precision [\w ]+", table.read_text())) == remark
