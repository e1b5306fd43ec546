import math
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines.features.clustering.assign_pseudolabels import LabelledUnits, write_pseudolabels
from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.papers.tables import build_table, run_remarks
from pipelines.papers.training.history_remarks import AT_CHANCE, COLLAPSED, SPLIT, history_remarks
from pipelines.papers.training.history_store import write_history
from tests.unit.papers.tables.conftest import row, table_config


@pytest.mark.parametrize(
    ("first", "last", "expected"),
    [
        ({}, {}, []),
        ({}, {"visual_spread": 0.004, "feature_rank": 2.7}, [COLLAPSED]),
        ({"visual_spread": 0.004}, {"visual_spread": 0.8}, []),
        ({}, {"spread": 1e-5}, [COLLAPSED]),
        ({}, {"feature_rank": 0.0}, [COLLAPSED]),
        ({"top1": 0.11, "loss": 2.2}, {"top1": 0.115, "loss": 2.2}, [AT_CHANCE]),
        ({"top1": 0.3, "loss": 2.0}, {"top1": 0.3, "loss": 2.0}, []),
        ({"top1": 1.0, "loss": 0.01}, {"top1": 1.0, "loss": 0.01}, []),
        ({"num_micro_batches": math.nan}, {"num_micro_batches": 1}, []),
        ({"num_micro_batches": 1.2}, {"num_micro_batches": 1}, [SPLIT]),
    ],
)
def test_remarks_follow_from_the_history(first, last, expected):
    assert history_remarks(pd.DataFrame([first | {"step": 50}, last | {"step": 99}])) == expected


@pytest.mark.parametrize(
    ("labels", "predicted", "expected"),
    [
        ("a" * 90 + "b" * 10, "a" * 100, True),
        ("ab" * 50, "ab" * 27 + "ba" * 23, True),
        ("ab" * 5000, "ab" * 2700 + "ba" * 2300, False),
        ("aabb", "aaba", False),
        ("aa", "ab", False),
    ],
    ids=["largest class", "54 of 100", "5400 of 10000", "3 of 4", "one class"],
)
def test_chance_level(labels, predicted, expected):
    assert run_remarks.is_at_chance(labels, predicted, len(labels)) == expected


def test_a_row_and_the_gains_over_it_name_its_failed_trainings(build, runs, tmp_path, caplog):
    paths = [tmp_path / f"{name}.parquet" for name in ("bad", "good", "deleted")]
    write_history(paths[0], [{"step": 99, "feature_rank": 1.0, "num_micro_batches": 2}], {})
    write_history(paths[1], [{"step": 99, "feature_rank": 9.0}], {})
    rows = [
        row("base", [runs.record("a", [1, 0])], trainings={"the teacher": [*map(str, paths)]}),
        row("mine", [runs.record("b", [1, 1])], measures=["top1", "gain"], gain_over="base"),
    ]
    constant = [PredictionRow("v0", "a", "a", [1.0]), PredictionRow("v1", "b", "a", [1.0])]
    write_predictions(Path(rows[0]["runs"][0]["predictions"]), constant, {})

    table, _ = build(build_table, **table_config("measures", []) | {"rows": rows})

    for remark in (f"the teacher {COLLAPSED} (1 of 2 runs)", SPLIT, run_remarks.AT_CHANCE):
        assert [remark in reason for reason in table["reason"]] == [True, False, True]
        assert remark in caplog.text


def test_a_row_names_the_number_of_clusters_that_was_used(build, runs, tmp_path):
    path = tmp_path / "pseudolabels.parquet"
    write_pseudolabels(
        path, [LabelledUnits("v0", *np.zeros((len(LabelledUnits._fields) - 1, 1), int))], 77, {}
    )
    rows = [
        row(f"k{k}", [runs.record(f"k{k}", [1, 0])], num_clusters={str(path): k}) for k in (77, 500)
    ]

    table, _ = build(build_table, **table_config("measures", []) | {"rows": rows})

    assert ["K = 77" in reason for reason in table["reason"]] == [False, True]


@pytest.mark.parametrize(("teacher_split", "expected"), [("split1", ["50.0", "75.0"]), ("", [])])
def test_a_shared_teacher_adds_its_splits_score_to_all_rows(build, runs, teacher_split, expected):
    records = [
        runs.record("random", [1, 1, 0, 0]),
        runs.record("motionfit", [1, 1, 1, 0]),
        *(runs.record(method, [1, 1, 1, 1], "split2") for method in ("random", "motionfit")),
    ]
    shared = {"teacher_split": teacher_split}
    config = table_config("table5", ["random", "motionfit"], records, motionfit=shared)

    table, _ = build(build_table, **config)

    assert table["reason"].str.extract(r"([\d.]+) on split1")[0].dropna().tolist() == expected
