import pandas as pd
import pytest

from pipelines.io.errors import ConfigError
from pipelines.papers.figures.draw_table_curves import draw_table_curves
from pipelines.papers.tables.definition import read_definition
from tests.papers import ROOT


@pytest.fixture
def table(tmp_path):
    def read(*rows, top=""):
        lines = [f"  - {{method: mosi, {row}}}" for row in rows]
        (tmp_path / "t.yaml").write_text("\n".join(["title: t", top, "rows:", *lines]))
        return read_definition(tmp_path / "t.yaml", built_in=ROOT / "workflow/tables")

    return read


def test_a_varied_row_gives_its_rows_and_their_curve(table):
    about = table("name: base", "name: lr, changes: {a.b: 1}, vary: {a.rate: [0.1, 1e-3]}")

    assert {row.name: row.values for row in about.rows} == {
        "base": {},
        "lr_0_1": {"a.b": 1, "a.rate": 0.1},
        "lr_1e_3": {"a.b": 1, "a.rate": "1e-3"},
    }
    assert about.figure.curves == {"lr": {"lr_0_1": 0.1, "lr_1e_3": 0.001}}
    assert (about.figure.levels, about.figure.scale) == ({"base": "base"}, "log")


def test_a_gain_is_over_the_same_value_of_a_varied_baseline(table):
    about = table(
        "name: a", "name: b, measures: [top1, gain], gain_over: a", top="vary: {k: [1, 2]}"
    )

    assert [row.gain_over for row in about.rows] == ["", "", "a_1", "a_2"]


@pytest.mark.parametrize(
    "values", ["[x, xy]", "[true, false]", "[[1, 2], null]", "[{times: 2}, 3]"]
)
def test_values_that_are_no_numbers_label_the_axis(table, values):
    about = table(f"name: a, vary: {{k: {values}}}")
    cells = {"method": "mosi", "backbone": "", "measure": "top1", "status": "measured", "mean": 1}
    lines = [cells | {"row": row.name, "std": None, "published": None} for row in about.rows]

    (axes,) = draw_table_curves(pd.DataFrame(lines), about.figure, "t").axes

    labels = [f"k = {label.get_text()}" for label in axes.get_xticklabels()]
    assert labels == [row.heading for row in about.rows]


@pytest.mark.parametrize(
    "vary", ["{k: 1}", "{k: []}", "{}", "[1]", "{k: [1], j: [2]}", "{k: [1, 1]}"]
)
def test_anything_but_one_list_of_distinct_values_is_refused(table, vary):
    with pytest.raises(ConfigError, match=r"t\.yaml.*(vary|twice)"):
        table(f"name: a, vary: {vary}")
