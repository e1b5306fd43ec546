import math

import pandas as pd
import pytest

from pipelines.io.errors import ContractError
from pipelines.io.parquet import read_stamp, read_table, write_table
from pipelines.papers.tables import build_table
from pipelines.papers.tables.headline import COLUMNS
from pipelines.papers.tables.publication import leak_notes
from pipelines.papers.tables.runs_store import RUNS_SCHEMA
from pipelines.papers.tables.scope import ONE_SEED
from pipelines.video.datasets.report_overlap import OVERLAP_SCHEMA, TRAINING
from tests.unit.papers.tables.conftest import table_config


def test_the_three_files_of_the_leaderboard_tell_the_same(build, runs):
    records = [runs.record("random", [1, 0, 0, 0]), runs.record("mosi", [1, 1, 0, 0])]
    methods = ["mosi", "random", "supervised"]

    table, out = build(build_table, overlaps=2, **table_config("leaderboard", methods, records))

    assert table["method"].tolist() == ["mosi", "random", "supervised"]
    assert table["paired_gap_to_random"].tolist() == ["25.0", "", ""]
    page = (out / "t.md").read_text()
    assert page.startswith("# mine: a title")
    assert "| mosi " in page
    assert "25.0" in page
    assert "2 test videos" in page
    behind = read_table(out / "runs.parquet", RUNS_SCHEMA, "")
    assert behind["method"].tolist() == ["mosi", "random"]
    assert read_stamp(out / "runs.parquet")["module"] == "pipelines.papers.tables.build_table"


def test_nothing_is_written_where_a_run_is_gone(build, runs, tmp_path):
    gone = runs.record("random", [1]) | {"predictions": "gone.parquet"}

    with pytest.raises(ContractError, match=r"gone\.parquet is missing"):
        build(build_table, **table_config("leaderboard", ["random"], [gone]))

    assert not (tmp_path / "out").exists()


def test_a_measured_row_of_table_5_is_complete(build, runs):
    right = {("split1", 0): [1, 0], ("split2", 0): [1, 1]}
    records = [runs.record("motionfit", r, *key) for key, r in right.items()]

    table, _ = build(
        build_table,
        **table_config("table5", ["motionfit"], records, motionfit={"published": {"top1": 87.4}}),
    )

    assert tuple(table) == COLUMNS["table5"]
    assert table.set_index("method").loc["motionfit"].to_dict() == {
        "backbone": "r2plus1d-tiny",
        "frames": "8",
        "resolution": "56",
        "additional_labels": "",
        "source": "many",
        "top1_mean": "75.0",
        "top1_std": f"{math.sqrt(1250):.2f}",
        "num_splits": "2",
        "num_seeds": "1",
        "published_top1": "87.4",
        "status": "measured",
        "reason": ONE_SEED,
    }


def test_pairs_are_counted_against_random(build, runs):
    records = [
        runs.record("random", [1, 0, 0, 0]),
        runs.record("motionfit", [0, 1, 1, 1]),
        runs.record("mers", [1, 0]),
    ]

    _, out = build(build_table, **table_config("table5", ["random", "motionfit", "mers"], records))

    pairs = (out / "t.md").read_text().split("against random")[1]
    (line,) = (line for line in pairs.splitlines() if "motionfit" in line)
    assert line.replace("|", " ").split() == ["motionfit", "3", "1"]
    # Other videos cannot be paired.
    assert "mers" not in pairs


@pytest.fixture
def notes(tmp_path):
    """Notes on (split, test video, source, video there)."""

    def of(*rows):
        frame = pd.DataFrame(
            [(*row, "sum") for row in rows], columns=OVERLAP_SCHEMA.names, dtype=object
        )
        write_table(tmp_path / "overlap.parquet", frame, OVERLAP_SCHEMA, {})
        return leak_notes(tmp_path / "overlap.parquet")

    return of


def test_a_test_video_counts_once_per_split_however_often_it_was_trained_on(notes):
    twice = [("split1", "t", TRAINING, name) for name in ("a", "b")]

    (line,) = notes(*twice, ("split2", "t", TRAINING, "a"))

    assert line.startswith("WARNING: 2 test videos (counted per split) are identical to training")


def test_a_duplicate_gets_one_note_with_its_largest_effect(notes, tmp_path):
    notes(("split1", "t", TRAINING, "a"), ("split1", "t", "many", "a"))

    (note,) = leak_notes(tmp_path / "overlap.parquet", 341)

    assert " 0.3 " in note


def test_videos_of_a_source_are_no_warning(notes):
    found = [("split1", "t", "many", "a"), ("split1", "t", "others", "b")]

    (note,) = notes(*found)
    assert note.startswith("1 test video ")


def test_the_best_row_comes_first_and_gaps_are_paired_by_seed(build, runs):
    records = [
        runs.record(method, [1] * score + [0] * (100 - score), seed=seed)
        for method, scores in (("random", (50, 40)), ("mosi", (61, 49)))
        for seed, score in enumerate(scores)
    ]
    methods, idt_svm = ["idt_svm", "random", "mosi"], {"unavailable": "no vectors"}

    table, _ = build(build_table, **table_config("leaderboard", methods, records, idt_svm=idt_svm))

    first, second, last = table.itertuples()
    assert (first.method, first.top1_mean, first.num_seeds) == ("mosi", "55.0", "2")
    # Gaps 11 and 9: mean 10. Seeds add a variance of 1, and videos the rest of their own
    # noise, which is 4 + 1. The half width is hypot(12.706, 2 * 1.984).
    assert (first.paired_gap_to_random, first.gap_low, first.gap_high) == ("10.0", "-3.31", "23.31")
    assert (second.method, second.paired_gap_to_random) == ("random", "")
    assert (last.status, last.reason) == ("unavailable", "no vectors")
    assert (last.backbone, last.frames, last.resolution) == ("trajectories", "", "")


def test_a_row_keeps_only_the_values_that_it_can_be_compared_with(build, runs):
    printed = {"published": {"top1": 80.0}}
    rows = {
        "stc": printed | {"unavailable": "needs weights", "is_quoted": True},
        "mers": printed | {"has_other_source": True},
        "mars": {"unavailable": "equals another row"},
    }
    records = [runs.record("mers", [1]), runs.record("mars", [1])]

    table, _ = build(build_table, **table_config("table5", rows, records, **rows))

    assert table[["status", "top1_mean", "published_top1"]].to_numpy().tolist() == [
        ["published", "", "80.0"],
        ["measured", "100.0", ""],
        ["unavailable", "", ""],
    ]
