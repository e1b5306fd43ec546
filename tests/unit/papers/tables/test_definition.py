import pytest

from pipelines.io.errors import ConfigError
from pipelines.papers.tables.definition import read_definition
from pipelines.settings.relative import absolute

TABLE = """
title: a table
paper: MotionFit
printed: Table 2
columns: {ucf101: {top1: UCF101 split1 top1 (source=Kinetics-val)}}
rows:
  - {name: video, method: motionfit, printed: Video, changes: {clustering.units: video}}
  - {name: other, method: random}
"""


def definition(folder, text):
    path = folder / "table.yaml"
    path.write_text(text)
    return read_definition(path)


def test_setups_are_laid_under_the_changes_of_a_table_and_of_a_row(tmp_path):
    (tmp_path / "setups").mkdir()
    (tmp_path / "setups/slow.yaml").write_text("rate: 1\na.b: 1\nk: 1\n")
    (tmp_path / "setups/large.yaml").write_text("a.b: 2\nclustering.units: clip\n")
    text = TABLE.replace("rows:", "setups: [slow]\nchanges: {k: 3}\nrows:")
    text = text.replace("method: random", "method: random, setups: [large], changes: {rate: 5}")

    video, other = definition(tmp_path, text).rows

    assert video.values == {"rate": 1, "a.b": 1, "k": 3, "clustering.units": "video"}
    assert other.values == {"rate": 5, "a.b": 2, "k": 3, "clustering.units": "clip"}


def test_what_a_table_does_not_say_stands_in_its_base(tmp_path):
    (tmp_path / "first.yaml").write_text(TABLE)

    found = definition(tmp_path, "title: later\nbase: first\nsplits: all")

    assert (found.title, found.splits) == ("later", "all")
    assert found.rows == read_definition(tmp_path / "first.yaml").rows
    with pytest.raises(ConfigError, match=r"table.yaml: base: found 'fist'.*first"):
        definition(tmp_path, "title: later\nbase: fist")


def test_each_row_is_made_once_for_each_setting(tmp_path):
    each = "each: {16: {changes: {clips: 16}}, 32: {changes: {clips: 32}, note: longer}}\nrows:"
    text = TABLE.replace("rows:", each).replace("random", "random, gain_over: video")

    rows = definition(tmp_path, text).rows

    assert [row.name for row in rows] == ["video_16", "video_32", "other_16", "other_32"]
    assert rows[1].values == {"clips": 32, "clustering.units": "video"}
    assert rows[1].columns == rows[0].columns != {}
    assert (rows[3].gain_over, rows[3].note) == ("video_32", "longer")


def test_a_figure_shows_rows_that_measure_what_it_draws(tmp_path):
    shown = "figure: {x: K, measures: [top1], curves: {ours: {video: 1}}, levels: {n: other}}\n"

    assert definition(tmp_path, shown + TABLE).figure.rows() == ["video", "other"]
    with pytest.raises(ConfigError, match=r"figure, row: found 'clip'; choices: video, other"):
        definition(tmp_path, shown.replace("video: 1", "clip: 1") + TABLE)
    with pytest.raises(ConfigError, match=r"row video: found 'gain'; choices: top1"):
        definition(tmp_path, shown.replace("[top1]", "[gain]") + TABLE)


def test_a_dataset_may_be_judged_in_its_own_way(tmp_path):
    text = TABLE.replace("rows:", "protocol: full\nprotocols: {hmdb51: linear}\nrows:")
    text = text.replace("method: random", "method: random, protocol: other")

    video, other = definition(tmp_path, text).rows

    assert (video.judged_by("ucf101"), video.judged_by("hmdb51")) == ("full", "linear")
    assert (other.judged_by("ucf101"), other.judged_by("hmdb51")) == ("other", "other")


def test_printed_values_stand_beside_our_rows_on_the_papers_dataset_alone(tmp_path):
    table = definition(tmp_path, TABLE)
    video, other = table.rows

    assert table.published(video, "ucf101") == {"top1": 76.5}
    assert table.published(video, "demo") == {}
    assert table.published(other, "ucf101") == {}


def test_rows_of_others_are_those_that_no_row_of_ours_is(tmp_path):
    found = definition(tmp_path, TABLE).others("ucf101")

    assert {item.row for item in found} == {
        "Segment(ActionBytes boundaries)",
        "Segment(TSN 3 equal)",
        "Clip",
    }
    assert {item.value for item in found} == {79.0, 77.3, 80.3}
    assert definition(tmp_path, TABLE).others("demo") == []


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("printed: Video", "printed: Vidoe", "row: found 'Vidoe'; choices: .*Video"),
        ("UCF101 split1 top1", "UCF101 split2 top1", "column: found 'UCF101 split2 top1"),
        ("name: other", "name: video", "video .* twice"),
        ("method: random", "way: random", "rows.1: unknown key 'way'; choices: name, method"),
        ("method: random", "method: random, measures: [gain]", "gain_over: found ''; choices"),
        ("method: random", "method: random, measures: [top2]", "table.yaml.*measures"),
        ("method: random", "method: random, setups: [fast]", "table.yaml: setup: found 'fast'"),
    ],
)
def test_wrong_definitions_are_refused_with_the_choices(tmp_path, old, new, message):
    with pytest.raises(ConfigError, match=message):
        definition(tmp_path, TABLE.replace(old, new))


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ("baseline: b", "claims.0: unknown key 'baseline'; choices: text, .*gain_over"),
        ("gain_over: b, published: [8, 9]", r"published.0: expected a list \[paper, table, row"),
        ("gain_over: b, published: [[a, b, c, d]]", "published: .* of length 2"),
    ],
)
def test_wrong_claims_are_refused_with_what_is_expected(tmp_path, keys, message):
    claims = f"title: mine\nlayout: claims\nclaims: [{{text: a, table: t, row: a, {keys}}}]"

    with pytest.raises(ConfigError, match=message):
        definition(tmp_path, claims)


PRESET = {"k": 1000, "rate": 0.5, "size": [128, 171], "net": "r2plus1d-18", "flag": True}


@pytest.mark.parametrize(
    ("path", "value", "expected"),
    [
        ("k", 3, 3),
        ("k", {"times": 0.128}, 128),
        ("k", {"times": 0.0001}, 1),
        ("k", {"times": 0.0001, "at_least": 2}, 2),
        ("rate", {"times": 3}, 1.5),
        ("size", {"times": 2}, [256, 342]),
    ],
)
def test_changes_are_worked_out_against_the_preset(path, value, expected):
    assert absolute({path: value}, PRESET) == {path: expected}
