import csv

import numpy as np
import pytest
from sklearn.metrics import cohen_kappa_score

from pipelines.cli.main import build_parser, main
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.events.decoding import DetectedEvent
from pipelines.labs.events.detections import Detections, Searched
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.observations.compare_observers import Pair, compare, read_pairs
from tests.annotation_files import sources
from tests.unit.labs.labelling.conftest import write_clip


@pytest.mark.parametrize("seed", range(5))
def test_kappa_is_that_of_the_seconds(seed):
    rng = np.random.default_rng(seed)
    spans = np.sort(rng.integers(0, 50, (2, 8, 2))).tolist()
    sides = [[Event(a, b + 1, str(rng.choice([*"ab"]))) for a, b in side] for side in spans]

    def by_second(events, classes):
        shown = ({e.label for e in events if e.start <= t < e.end} for t in range(5, 60))
        return ["".join(sorted(labels & {*classes})) for labels in shown]

    for row in compare([Pair(*sides, [(5, 60)])]):
        seconds = [by_second(side, row.label or "ab") for side in sides]
        assert row.kappa == pytest.approx(cohen_kappa_score(*seconds))


def table(path, *rows):
    path.write_text("\n".join(["video,start,end,label,subject", *rows]))
    return path


def test_an_observer_is_compared_with_a_model(tmp_path, capsys):
    write_clip(tmp_path / "films/day.avi", "down", seconds=10)
    rows = "D:\\lab\\day.avi,1,3,Wave,hen", "D:\\lab\\day.avi,5,6,Wave,hen", "x.avi,1,2,Wave,"
    first = table(tmp_path / "first.csv", *rows)
    events = [DetectedEvent(1, 3, "wave", 0.9, "Hen"), DetectedEvent(5, 6, "wave", 0.9, "cock")]
    searched = Searched(str(tmp_path / "films/day.avi"), 10, 10, events)
    (second,) = write_events(tmp_path / "second.boris", Detections([searched]))

    out = tmp_path / "agreement.csv"
    main(build_parser().parse_args(["compare", str(first), str(second), "-o", str(out)]))

    *_, both = csv.DictReader(out.read_text().splitlines())
    # Of twice 10 s both have 3 s, and they share 2.
    expected = cohen_kappa_score([1, 1, 1, 0, *[0] * 16], [1, 1, 0, 1, *[0] * 16])
    assert float(both["kappa"]) == pytest.approx(expected, abs=1e-3)
    assert [both[name] for name in ("matched", "only_first", "only_second")] == ["1", "1", "1"]
    assert both["kappa"] in capsys.readouterr().out


def test_the_length_comes_from_the_video(tmp_path, caplog):
    (tmp_path / "coded").mkdir()
    first = table(tmp_path / "coded/first.csv", "day.avi,1,3,wave,hen")
    second = table(tmp_path / "coded/second.csv", "day.avi,2,4,wave,")
    write_clip(tmp_path / "films/day.avi", "down", seconds=10)

    (pair,), *_ = read_pairs(*sources(first, second, videos=[str(tmp_path / "films/day.avi")]))
    assert pair.observed == [(0, pytest.approx(10))]
    assert not caplog.text

    with pytest.raises(DatasetError, match="`videos`"):
        read_pairs(*sources(first, second))
    marked = table(tmp_path / "coded/marked.csv", "day.avi,0,6,nothing,", "day.avi,2,4,wave,")
    assert read_pairs(*sources(first, marked)).pairs[0].observed == [(0, 6)]


def test_files_about_other_recordings_are_refused(tmp_path):
    first = table(tmp_path / "first.csv", "a.avi,1,3,wave,", "b.avi,1,3,wave,")
    with pytest.raises(DatasetError, match=r"c\.avi"):
        read_pairs(*sources(first, table(tmp_path / "second.csv", "c.avi,2,4,wave,")))


def test_labels_with_modifiers_have_their_behaviour_in_common(tmp_path):
    first = table(tmp_path / "first.csv", "day.avi,1,3,groom|face,")
    write_clip(tmp_path / "day.avi", "down", seconds=4)

    for label in "groom|face", "groom|body":
        second = table(tmp_path / "second.csv", f"day.avi,1,2,{label},")
        assert len(read_pairs(*sources(first, second)).pairs) == 1


def test_a_misspelt_subject_is_refused_but_not_one_without_events(tmp_path):
    first = table(tmp_path / "first.csv", "day.avi,1,3,wave,hen", "day.avi,1,3,wave,cock")
    rows = "day.avi,1,3,wave,hen", "day.avi,1,3,wave,cok"
    write_clip(tmp_path / "day.avi", "down", seconds=4)

    with pytest.raises(DatasetError, match="cock only in the first"):
        read_pairs(*sources(first, table(tmp_path / "second.csv", *rows)))
    second = table(tmp_path / "second.csv", *rows, "day.avi,,,nothing,cock")

    pairs = read_pairs(*sources(first, second)).pairs

    assert [(len(p.first), len(p.second)) for p in pairs if p.subject == "cock"] == [(1, 0)]


@pytest.mark.parametrize(
    ("first", "second"),
    [
        (["a.avi,1,3,wave,", "b.avi,1,3,peck,"], ["a.avi,1,3,peck,"]),
        (
            ["a.avi,1,3,wave,hen", "a.avi,1,3,wave,cock", "b.avi,1,3,wave,chick"],
            ["a.avi,1,3,wave,hen", "a.avi,1,3,wave,chick"],
        ),
    ],
)
def test_a_name_that_a_side_uses_in_another_video_is_not_misspelt(tmp_path, first, second):
    for name in "ab":
        write_clip(tmp_path / f"{name}.avi", "down", seconds=4)
    files = table(tmp_path / "first.csv", *first), table(tmp_path / "second.csv", *second)

    *_, both = compare(read_pairs(*sources(*files)).pairs)

    assert (both.only_first, both.only_second) == (1, 1)


@pytest.mark.parametrize("out", ["first.csv", "third.csv"])
def test_the_result_replaces_no_events(tmp_path, out):
    first, _ = (table(tmp_path / name, "a.avi,1,3,wave,") for name in ("first.csv", "third.csv"))

    with pytest.raises(ConfigError):
        main(build_parser().parse_args(["compare", *[str(first)] * 2, "-o", str(tmp_path / out)]))

    assert "a.avi" in (tmp_path / out).read_text()
