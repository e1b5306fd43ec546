import pytest
from msgspec.structs import replace

from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.papers.tables.compare_methods import (
    MethodConfig,
    clip_scores,
    compare,
    read_comparison,
    write_comparison,
)


@pytest.fixture
def predicted(tmp_path):
    """Writes a run's predictions: "aB" for clips a and b, right where the letter is a capital."""

    def write(clips):
        path = tmp_path / f"{len(list(tmp_path.iterdir()))}.parquet"
        rows = [
            PredictionRow(clip.lower(), "jump", "jump" if clip.isupper() else "run", [0.5, 0.5])
            for clip in clips
        ]
        write_predictions(path, rows, {})
        return str(path)

    return write


def compared(tests, validations=None, recordings=None):
    """Methods with the predictions of their runs, the preferred one first."""
    return compare(
        [
            MethodConfig(method, tuple(paths), tuple((validations or {}).get(method, ())))
            for method, paths in tests.items()
        ],
        recordings or {},
    )


def test_each_clip_counts_once_however_often_it_is_tested(predicted):
    # Clip a is tested by two runs, b to d by one each.
    scores = clip_scores([predicted("Abc"), predicted("aD")])

    assert scores.to_dict() == {"a": 0.5, "b": 0.0, "c": 0.0, "d": 1.0}


def test_validation_clips_choose_and_test_clips_do_not(predicted):
    tests = {
        "random": [predicted("ABCD")],
        "mers": [predicted("ABcd")],
        "mars": [predicted("abcd")],
    }
    validations = {
        "random": [predicted("vwxyz")],
        "mers": [predicted("VWXyz")],
        "mars": [predicted("vwXYZ")],
    }

    rows = compared(tests, validations)

    assert [(row.method, row.top1, row.validation_top1, row.chosen) for row in rows] == [
        ("random", 100.0, 0.0, False),
        ("mers", 50.0, 60.0, True),  # of equals the first
        ("mars", 0.0, 60.0, False),
    ]


def test_one_validation_clip_more_is_no_reason_to_leave_the_preferred_method(predicted):
    rows = compared(
        {"mers": [predicted("a")], "random": [predicted("a")]},
        {"mers": [predicted("VWXYz")], "random": [predicted("VWXYZ")]},
    )

    assert [row.method for row in rows if row.chosen] == ["mers"]


def test_without_validation_clips_the_preferred_method_is_chosen(predicted):
    rows = compared({"mers": [predicted("a")], "random": [predicted("A")]})

    assert [row.method for row in rows if row.chosen] == ["mers"]
    assert {row.validation_top1 for row in rows} == {None}


def test_methods_are_compared_on_the_same_clips(predicted):
    rows = compared({"mers": [predicted("ABcd")], "random": [predicted("Abc")]})

    assert [(row.method, round(row.top1), row.test_clips) for row in rows] == [
        ("mers", 67, 3),
        ("random", 33, 3),
    ]


def test_more_seeds_make_the_interval_no_narrower(predicted):
    one = compared({"random": [predicted("ABcd")]})
    three = compared({"random": [predicted("ABcd") for _ in range(3)]})

    assert one == three


def test_clips_of_one_recording_count_for_less(predicted):
    clips = "ABCDEFGHIJKL" + "mnopqrst"
    tests = {"random": [predicted(clips)]}
    alike = {clip.lower(): "monday" if clip.isupper() else "friday" for clip in clips}
    mixed = {clip.lower(): str(number % 4) for number, clip in enumerate(clips)}

    (alone,), (in_two,), (in_four,) = (
        compared(tests, recordings=each) for each in ({}, alike, mixed)
    )

    # Four recordings that agree say less than twenty clips, but more than two that differ.
    assert in_two.low < in_four.low < alone.low
    assert in_two.low < alone.low - 20
    assert in_two.high > alone.high + 10


def test_a_comparison_is_read_as_it_was_written(predicted, tmp_path):
    rows = compared({"mers": [predicted("ab")], "my_recipe": [predicted("AB")]})

    write_comparison(tmp_path / "mine.csv", rows)

    found = read_comparison(tmp_path / "mine.csv")
    assert [row.method for row in found] == ["my_recipe", "mers"]
    assert [replace(row, low=0, high=0) for row in found] == [
        replace(row, low=0, high=0) for row in rows
    ]


def test_comparisons_may_lack_columns_that_came_later(tmp_path):
    path = tmp_path / "mine.csv"
    path.write_text("method,name,top1,low,high,test_clips,chosen\nmers,MERS,50,40,60,8,yes\n")

    assert [(row.method, row.low, row.validation_top1) for row in read_comparison(path)] == [
        ("mers", 40.0, None)
    ]
