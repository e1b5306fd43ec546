"""What a run makes of the further columns of somebody's table of clips."""

import pytest

from pipelines.io.csv_rows import read_table
from pipelines.io.errors import DatasetError, PipelineError
from pipelines.labs.datasets.random_splits import update_annotations

STANZA = {"adapter": "csv", "root": "clips"}


@pytest.fixture
def draw(tmp_path, monkeypatch):
    """Writes a table of 24 clips with more columns, and gives the one that a run makes of it."""
    monkeypatch.chdir(tmp_path)
    (tmp_path / "clips").mkdir()
    table = tmp_path / "clips" / "annotations.csv"

    def draw(header, cells, label=lambda number: "wave" if number % 2 else "point"):
        rows = []
        for number in range(24):
            (tmp_path / "clips" / f"{number}.mp4").write_text(str(number))
            rows.append(f"{number}.mp4,{label(number)},{cells(number)}")
        table.write_text("\n".join([f"video,label,{header}", *rows]))
        said = update_annotations("mine", STANZA)
        return [row.values for row in read_table(table).rows], said

    return draw


def splits_of(rows):
    return [name for name in rows[0] if name.startswith("split")]


@pytest.mark.slow
@pytest.mark.parametrize(
    "header",
    ["subject", "Animal", "participant", "mouse_id", "Recording", "source_video", "Maus", "被试"],
)
def test_clips_of_one_animal_stay_on_one_side(draw, header):
    rows, _ = draw(header, lambda number: f"m{number // 4}")

    assert splits_of(rows)
    for split in splits_of(rows):
        sides = {(row["group"], row[split]) for row in rows}
        assert len(sides) == len({row["group"] for row in rows}) == 6


def test_an_animal_comes_before_its_sessions(draw):
    rows, _ = draw("session,rat", lambda number: f"{number // 2 % 2},r{number // 4}")
    assert {row["group"] for row in rows} == {row["rat"] for row in rows}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "cells"),
    [
        ("notes,weight,age,sex", lambda number: f"fine,{20 + number / 7},{number % 3},f"),
        ("id", lambda number: number + 1),
        ("id", lambda number: number % 2),  # of the class
        ("subject", lambda _: "anna"),
        ("dog", lambda number: "yes" if number % 3 else "no"),
        ("duration,fps,frame count", lambda number: f"{number / 7},25,{number}"),
        ("date,time", lambda number: f"2024-01-05,14:{number:02}"),
        ("note start,old_end", lambda number: f"{number},{number + 1}"),
    ],
)
def test_ordinary_columns_change_nothing(draw, header, cells):
    rows, _ = draw(header, cells)
    assert {row["group"] for row in rows} == {""}
    assert len(splits_of(rows)) == 5


def test_folds_are_tested_one_by_one(draw):
    rows, _ = draw("fold", lambda number: number % 3 + 1)
    tested = {(row["fold"], s) for row in rows for s in splits_of(rows) if row[s] == "test"}
    assert tested == {("1", "split1"), ("2", "split2"), ("3", "split3")}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "cells"),
    [
        ("clip_start", lambda number: number),
        ("start", lambda number: f"0:{number:02}"),
        ("peak frame", lambda number: number),
        ("subject 1,subject 2", lambda number: f"m{number // 4},m{number // 5}"),
        ("subset", lambda number: "easy" if number % 3 else "hard"),
    ],
)
def test_a_column_that_may_matter_is_asked_about_until_it_is_a_note(draw, header, cells):
    with pytest.raises(PipelineError, match=header.partition(",")[0]):
        draw(header, cells)
    draw(",".join(f"note {name}" for name in header.split(",")), cells)


def test_labels_of_merged_cells_and_na_are_asked_about(draw):
    with pytest.raises(DatasetError, match=r"line 3: .*merged"):
        draw("x", lambda _: "", lambda number: "" if number % 4 else f"class {number // 4 % 3}")
    with pytest.raises(DatasetError, match="line 2: is NA"):
        draw("x", lambda _: "", lambda number: ("NA", "wave", "point")[number % 3])
