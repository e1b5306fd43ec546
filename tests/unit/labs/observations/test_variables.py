"""Variables such as treatment, in a budget's table and figures."""

import json
from pathlib import Path
from xml.etree import ElementTree

import pandas as pd
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from pipelines import PipelineError, time_budget
from pipelines.labs.annotations.sheets import EventFile
from pipelines.labs.observations.variables import VariableTable
from tests.answers import answered
from tests.searches import searched, write_search


@pytest.fixture(autouse=True)
def recordings(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    events = (1, 2, "rear", 0.5, "hen"), (3, 5, "rear", 0.5, "cock")
    recordings = [searched(f"new/{name}.avi", *events, subjects=("hen", "cock")) for name in "ab"]
    for ending in ("csv", "boris"):
        write_search(f"events.{ending}", *recordings, classes=["rear"])


def budget(table, out=None, **options):
    Path("table.csv").write_text(table)
    return time_budget("events.csv", out, variables="table.csv", **options)


@pytest.mark.parametrize(
    ("table", "doses"),
    [
        ("video,dose\na,1\nnew/b.avi,2\nc,3\n", "1122"),
        ("Animal;dose\nHen;1\ncock;2\n", "1212"),
        ("File name,subject,dose\na,hen,1\na,cock,2\nb,,3\n", "1233"),
    ],
)
def test_a_table_names_recordings_or_animals(table, doses):
    assert "".join(budget(table)["dose"]) == doses


@pytest.mark.parametrize(
    "table", ["video,dose\na,1\na.avi,2\n", "video,dose\nx,1\n", "cage,dose\na,1\n"]
)
def test_a_table_that_does_not_fit_is_refused(table):
    with pytest.raises(PipelineError, match=r"table\.csv"):
        budget(table)


def test_a_missing_row_is_named_and_no_column_is_replaced(caplog):
    result = budget("video,total\na,high\n")

    assert result["total"].tolist() == [1, 2, 1, 2]
    assert result["variable_total"].notna().tolist() == [True, True, False, False]
    assert "new/b.avi, hen" in caplog.text


def test_a_table_without_a_key_is_offered_both():
    with pytest.raises(PipelineError, match=r"video.*subject.*chick_id"):
        budget("chick_id,diet\nc1,grain\n")


def test_a_row_of_another_folder_is_not_used():
    assert "".join(budget("video,dose\na,1\nold/b.avi,2\n")["dose"].dropna()) == "11"
    with pytest.raises(PipelineError, match="old/a"):
        budget("video,dose\nold/a,1\nold/b,2\n")


@pytest.mark.slow
@pytest.mark.parametrize("row", ["chick,,3", ",chick,3", "a,chick,3"])
def test_a_row_without_a_budget_is_named_unless_it_was_deselected(caplog, row):
    budget(f"video,subject,dose\na,,1\nnew/b.avi,,2\n{row}\n", "out.csv", recordings="a")

    for text in (caplog.text, Path("out.html").read_text(encoding="utf-8")):
        assert "chick" in text
        assert "b.avi" not in text


def test_the_variables_may_be_a_dataframe():
    mice = pd.DataFrame({"subject": ["hen", "cock"], "dose": [1e-9, 2], "sex": ["f", None]})

    for frame in (mice, mice.set_index("subject")):
        result = time_budget("events.csv", variables=frame)
        assert result["dose"].tolist() == ["1e-09", "2"] * 2
        assert result["sex"].isna().tolist() == [False, True] * 2
    with pytest.raises(PipelineError, match="variables"):
        time_budget("events.csv", variables={"hen": 1})


def test_numbers_stay_numbers_and_escaped_text_is_named(caplog):
    budget("video,day,genotype\na,-1,-/-\nb,+7,=1+1\n", "out.csv")

    values = pd.read_csv("out.csv")[["day", "genotype"]].drop_duplicates()
    assert values.to_numpy().tolist() == [[-1, "'-/-"], [7, "'=1+1"]]
    assert "-/-" in caplog.text


def test_a_variables_name_is_case_insensitive():
    pd.read_csv("events.csv").assign(Treatment=[*"xxyy"]).to_csv("events.csv", index=False)

    result = budget("video,treatment\na,z\n", "figure.svg", by="TREATMENT")

    assert result.iloc[:, 14:].to_dict("list") == {"treatment": [*"zzyy"]}


def test_values_that_differ_in_case_may_stay_apart():
    table = answered(lambda: budget("video,genotype\na,Aa\nb,aa\n"), "different")
    assert {*table["genotype"]} == {"Aa", "aa"}


@pytest.mark.slow
@settings(suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(
    st.lists(
        st.from_regex(r'[a-dä0-9][a-d ,;"+/-]{0,5}[a-d]', fullmatch=True), min_size=2, max_size=2
    ),
    st.sampled_from(",;\t"),
    st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]),
)
def test_values_survive_any_separator_and_encoding(values, separator, encoding):
    videos = ["new/a.avi", "new/b.avi"]
    frame = pd.DataFrame({"Dose (mg)": values, "video": ["a", "b"]})
    frame.to_csv("table.csv", sep=separator, encoding=encoding, index=False)

    table = VariableTable(EventFile(Path("table.csv")), videos)

    assert [table.look_up(video, "")["Dose (mg)"] for video in videos] == values


@pytest.mark.slow
def test_a_column_of_the_events_and_a_variable_of_boris_reach_the_budget():
    pd.read_csv("events.csv").assign(Treatment=[*"xxyy"]).to_csv("events.csv", index=False)
    project = json.loads(Path("events.boris").read_text())
    for name, treatment in ("ax", "by"):
        project["observations"][name]["independent_variables"]["Treatment"] = treatment
    Path("events.boris").write_text(json.dumps(project))

    for ending in ("csv", "boris"):
        time_budget(f"events.{ending}", "out.csv")
        assert pd.read_csv("out.csv").iloc[:, 14:].to_dict("list") == {"Treatment": [*"xxyy"]}
        assert Path("out.html").read_text().count("<circle") == 3 * 4


def test_figures_are_svg_with_text_and_replace_no_other_file():
    table = "video,dose\na,<b>\nb,R&D\n"
    for options, texts in (
        ({"by": "dose"}, {"<b>", "R&D"}),
        ({"recordings": "b"}, {"b.avi", "hen: rear"}),
    ):
        budget(table, "figure.svg", **options)
        assert texts <= {*ElementTree.parse("figure.svg").getroot().itertext()}
    assert "a.avi" not in Path("figure.svg").read_text()

    Path("mine.svg").write_text("<svg/>")
    for out, options in (("mine.svg", {}), ("new.svg", {"by": "sex"}), ("both.mp4", {})):
        with pytest.raises(PipelineError):
            budget(table, out, **options)
