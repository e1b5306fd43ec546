from decimal import Decimal
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from pipelines import PipelineError, agreement, time_budget
from pipelines.cli.main import build_parser, main

pytestmark = [
    pytest.mark.usefixtures("usual_answers"),
    pytest.mark.usefixtures("model"),
    pytest.mark.slow,
]

EVENTS = pd.DataFrame(
    {"video": "new/a.avi", "start": [0, 2.125], "end": [1.5, 4], "label": [-1, 2], "subject": 7}
)


def with_times(events, convert):
    return events.assign(start=convert(events["start"]), end=convert(events["end"]))


def durations(events):
    return with_times(events, lambda times: pd.to_timedelta(times, "s"))


def with_attrs(events):
    events.attrs = {"recordings": np.arange(3), "folder": Path(), 1: object}
    return events


FORMS = {
    "floats": lambda e: e.astype({"label": float, "subject": "float32", "start": "float32"}),
    "nullable": lambda e: e.astype({"label": "Float64", "subject": "Int8", "video": "string"}),
    "categories": lambda e: e.astype({"label": float}).astype("category"),
    "arrow": lambda e: durations(e).convert_dtypes(dtype_backend="pyarrow"),
    "sparse": lambda e: e.astype({"start": "Sparse[float]"}),
    "objects": lambda e: durations(e).astype(object).assign(video=Path("new/a.avi")),
    "bytes": lambda e: e.assign(video=b"new/a.avi"),
    "decimals": lambda e: with_times(e, lambda times: times.map(Decimal)),
    "clock": lambda e: with_times(e, lambda times: pd.to_datetime(times, unit="s").dt.time),
    "rounding error": lambda e: with_times(e, lambda times: times - 1e-12),
    "durations with a unit": lambda e: durations(e).rename(columns={"start": "start_ms"}),
    "index and column": lambda e: e.set_index(["video", "label"], drop=False),
    "only an index": lambda e: durations(e).set_index([*e], append=True),
    "repeated levels": lambda e: e.set_index(["video", "video"]),
    "dates as index": lambda e: e.set_axis(pd.to_datetime(["2020"] * 2).rename("time")),
    "agg": lambda e: e.groupby(["video", "label", "subject"]).agg({"start": ["min"], "end": "max"}),
    "outer level": lambda e: pd.concat({"anna": e}, axis=1),
    "level of units": lambda e: with_times(e, lambda times: 1000 * times).set_axis(
        [[*e], ["", "ms", "ms", "", ""]], axis=1
    ),
    "other columns": lambda e: e.join(pd.DataFrame({0: [np.ones(2), {}], "note": 'a\r"b' * 10**5})),
    "attrs": with_attrs,
}


@pytest.mark.parametrize("form", FORMS.values(), ids=FORMS)
def test_every_form_of_a_frame_gives_the_budget_of_the_file(form):
    EVENTS.to_csv("events.csv", index=False)

    pd.testing.assert_frame_equal(time_budget(form(EVENTS.copy())), time_budget("events.csv"))


def test_numbered_classes_keep_their_names():
    events = EVENTS.assign(label=[1, 2.1])

    table = agreement(events, events.astype({"label": "float32"}))

    assert ([*table["label"][:2]], {*table["event_f1"]}) == (["1", "2.1"], {100})


def test_row_numbers_are_no_subjects():
    assert {*time_budget(EVENTS.drop(columns="subject").rename_axis("id"))["subject"]} == {""}


def test_other_layouts_are_recognised():
    log = {"Time": [1, 3.5], "Subject": None, "Behavior": "jump", "Status": ["START", "STOP"]}
    assert [*time_budget(pd.DataFrame(log | {"Media file path": "new/a.avi"}))["total"]] == [2.5]
    marked = pd.DataFrame({"start": [0, 1], "end": [8, 3], "label": ["nothing", "jump"]})
    assert {*agreement(marked, marked)["event_f1"]} == {100}


@pytest.mark.parametrize(
    ("second", "named"),
    [
        (EVENTS.assign(end=1), r"second\.iloc\[1\]"),
        (EVENTS.assign(label=[1, None]), r"second\.iloc\[1\]"),
        (EVENTS.assign(label=[[1], [1, 2]]), "`second`"),
        (EVENTS.drop(columns="start"), "`second`"),
        (pd.DataFrame(), "`second`"),
        (EVENTS["start"], "second: .*Series"),
    ],
)
def test_errors_name_the_argument(second, named):
    with pytest.raises(PipelineError, match=named):
        agreement(EVENTS, second)


def test_only_commands_name_options():
    EVENTS.assign(video="away.avi").to_csv("events.csv")

    with pytest.raises(PipelineError, match="--videos"):
        main(build_parser().parse_args(["budget", "events.csv"]))
    with pytest.raises(PipelineError, match="`videos`"):
        time_budget("events.csv")


def test_a_point_event_at_the_end_of_the_video_is_matched():
    first, second = (EVENTS[:1].assign(start=time, end=time) for time in (8, 7.9))

    assert {*agreement(first, second)["event_f1"], *agreement(second, first)["event_f1"]} == {100}
