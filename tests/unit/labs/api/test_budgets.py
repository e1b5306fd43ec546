from pathlib import Path

import pandas as pd
import pytest

from pipelines import PipelineError, agreement, find_events, time_budget

pytestmark = [pytest.mark.usefixtures("usual_answers"), pytest.mark.portable, pytest.mark.slow]


def test_tables_of_a_frame_equal_those_of_its_file(model):
    events = find_events(model, "new", "events.csv", bin_seconds=3)
    events.to_parquet("events.parquet")

    expected = pd.read_csv("events_budget.csv").fillna({"subject": ""})
    for source in (events, pd.read_parquet("events.parquet"), "events.csv"):
        budget = time_budget(source, bin_seconds=3)
        pd.testing.assert_frame_equal(budget, expected, atol=1e-3, check_dtype=False)
        assert [*agreement(source, events.copy())["kappa"]] == [1, 1]


def test_a_filtered_frame_keeps_its_recordings_with_a_warning(model, caplog):
    events = find_events(model, "new")

    budget = time_budget(events.query("probability > 1").drop(columns="probability"))

    assert [*budget["events"]] == [0, 0]
    assert "new/a.avi" in caplog.text


def test_any_frame_is_read_like_an_annotation_table(model):
    times = {"Onset": pd.to_timedelta(["1s", "4s"]), "duration": [2, 1e-5]}
    events = pd.DataFrame({"video": "a.avi", "Behavior": "=jump", "subject": None, **times})

    (row,) = time_budget(events.set_index("video"), videos="new").itertuples()

    assert (row.label, row.events, row.latency, row.observed) == ("=jump", 2, 1, 8)
    with pytest.raises(PipelineError, match="label"):
        time_budget(events.drop(columns="Behavior"))


def test_a_missing_or_unreadable_video_does_not_stop_the_others(model):
    Path("new/b.avi").write_bytes(b"no video")
    videos = ["new/a.avi", "new/b.avi", "new/c.avi"]
    events = pd.DataFrame({"video": videos, "start": 1, "end": 2, "label": "jump"})

    budget, compared = time_budget(events), agreement(events[:2], events)

    assert [*budget["video"]] == videos[:1]
    assert sorted(budget.attrs["skipped"]) == sorted(compared.attrs["skipped"]) == videos[1:]
    assert compared.attrs["seconds"] == 8


@pytest.mark.parametrize("function", [time_budget, agreement])
def test_only_our_unchanged_tables_are_replaced(model, function):
    events = pd.DataFrame({"video": ["new/a.avi"], "start": 1, "end": 2, "label": "jump"})
    sources = [events] * (2 if function is agreement else 1)
    function(*sources, "table.csv")
    function(*sources, "table.csv")
    # A table of an earlier release has no record.
    Path("old.csv").write_bytes(Path("table.csv").read_bytes())
    function(*sources, "old.csv")

    Path("notes.csv").write_text("mine")
    Path("table.csv").write_bytes(Path("table.csv").read_bytes() + b"mine")
    for name in ("notes.csv", "table.csv"):
        with pytest.raises(PipelineError, match=name):
            function(*sources, name)
        assert Path(name).read_text().endswith("mine")
