"""The same bouts, written as tables by frame and as the logs of other programs."""

import csv
import json
from itertools import groupby

import openpyxl
import pandas as pd
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import pipelines
from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.event_files import is_event_file, read_annotations

FPS, CLASSES = 25, ("groom", "läuft")
FRAMES = [""] * 3 + ["groom"] * 5 + [""] * 2 + ["läuft"] * 5 + ["groom"] * 10
TRIAL = [["Number of header lines:", 6], ["Arena name", "Arena 1"], ["Video file", "day1"], []]


def bouts(frames):
    runs = (
        (label, [n for n, _ in run]) for label, run in groupby(enumerate(frames), lambda p: p[1])
    )
    return [(run[0], run[-1] + 1, label) for label, run in runs if label]


def flags(label):
    return [int(label == name) for name in CLASSES]


def deepethogram(frames):
    return [
        ["", "background", *CLASSES],
        *([n, int(not x), *flags(x)] for n, x in enumerate(frames)),
    ]


def without_index(frames):
    return [CLASSES, *map(flags, frames)]


def label_column(frames):
    return [["Frame", "Behaviour"], *enumerate(frames)]


def in_milliseconds(frames):
    return [
        ["Time (ms)", *CLASSES],
        *([40 * n, *map(bool, flags(x))] for n, x in enumerate(frames)),
    ]


def solomon(frames):
    return [["Time", "Light", "Dog"], *([n / FPS, "", x] for n, x in enumerate(frames))]


def simba(frames):
    header = ["", "Nose_x", "Nose_y", "Nose_p", "In_zone", "Speed", *CLASSES]
    return [header, *([n, 5.5, 6.5, 1, n % 2, 2.5, *flags(x)] for n, x in enumerate(frames))]


def deeplabcut(frames):
    header = [["scorer", "net", "net", *CLASSES], ["bodyparts", "a", "a"], ["coords", "x", "y"]]
    return [*header, *([n, 5.5, 6.5, *flags(x)] for n, x in enumerate(frames))]


def long_poses(frames):
    rows = ([n, part, 5.5, 6.5, n % 2, x] for n, x in enumerate(frames) for part in "ab")
    return [["frame", "keypoint", "x", "y", "visible", "label"], *rows]


def observer(frames, titles=("Time_Relative_sf", "Duration_sf", "Observation")):
    rows = [[*titles, "Event_Log", "Behavior", "Event_Type"]]
    for start, end, label in bouts(frames):
        rows += [[start / FPS, (end - start) / FPS, "day1", "log", label, "State start"]]
        rows += [[end / FPS, 0, "day1", "log", label, "State stop"]]
    return rows


def observer_renamed(frames):
    return observer(frames, ("start", "duration", "video"))


def observer_without_stops(frames):
    return [row for row in observer(frames) if row[-1] != "State stop"]


def ethovision_log(frames):
    rows = ([row[0], row[0], row[4], row[5].lower()] for row in observer(frames)[1:])
    return [*TRIAL, ["Trial time", "Recording time", "Behavior", "Event"], ["s", "s"], *rows]


def ethovision_raw(frames):
    scored = [f"{name}(Mutually exclusive)" for name in CLASSES]
    header = ["Trial time", "Recording time", "X center", "In zone", *scored, "Result 1"]
    rows = ([n / FPS, n / FPS, "-", n % 2, *flags(x), 1] for n, x in enumerate(frames))
    return [*TRIAL, header, ["s", "s", "cm"], *rows]


BY_FRAME = [deepethogram, without_index, label_column, in_milliseconds, solomon, simba, deeplabcut]
BY_FRAME += [long_poses, ethovision_raw]
LOGS = [observer, observer_renamed, observer_without_stops, ethovision_log]


def save(folder, rows, separator=",", encoding="utf-8"):
    if separator == "xlsx":
        workbook = openpyxl.Workbook()
        for row in rows:
            workbook.active.append(row)
        workbook.save(folder / "day1.xlsx")
        return folder / "day1.xlsx"
    mark = "," if separator == ";" else "."
    with (folder / "day1.csv").open("w", encoding=encoding, newline="") as file:
        cells = ([str(cell).replace(".", mark) for cell in row] for row in rows)
        csv.writer(file, delimiter=separator).writerows(cells)
    return folder / "day1.csv"


def read_bouts(path):
    return sorted(
        (
            *(round(time * (1 if one.counts_frames else FPS), 3) for time in event[:2]),
            event.label,
        )
        for one in read_annotations(path, 0).observations
        for event in one.events
    )


@pytest.mark.slow
@pytest.mark.parametrize("layout", BY_FRAME + LOGS)
@settings(max_examples=12)
@given(
    st.lists(st.tuples(st.sampled_from(["", *CLASSES]), st.integers(1, 210)), max_size=4),
    st.sampled_from([",", ";", "\t", "xlsx"]),
    st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]),
)
def test_every_layout_gives_the_same_bouts(tmp_path_factory, layout, runs, separator, encoding):
    frames = [label for label, length in runs for _ in range(length)] + FRAMES
    path = save(tmp_path_factory.mktemp("labels"), layout(frames), separator, encoding)
    assert read_bouts(path) == bouts(frames)


@pytest.mark.slow
@pytest.mark.parametrize("layout", BY_FRAME)
def test_a_budget_needs_only_the_frame_rate(tmp_path, layout):
    (tmp_path / "track_settings.csv").write_text(f"fps\n{FPS}\n")
    for path in (save(tmp_path, layout(FRAMES)), tmp_path):
        assert pipelines.time_budget(path)[["observed", "events"]].values.tolist() == [
            [1, 2],
            [1, 1],
        ]


def test_unlabelled_frames_are_not_observed(tmp_path, make_video):
    make_video(tmp_path / "day1.avi", 30, fps=10)
    path = save(tmp_path, [*deepethogram(FRAMES), *([n, -1, -1, -1] for n in range(25, 30))])
    assert {*pipelines.time_budget(path)["observed"]} == {2.5}


@pytest.mark.parametrize(
    ("trial", "video", "offset"),
    [
        ("03/15/2021 13:54:05.000", "03/15/2021 13:54:03", 2),
        ("03/02/2021 00:00:01", "03/01/2021 23:59:59", 2),
        ("01.04.2021 00:00:01,000", "31.03.2021 23:59:59,000", 2),
        ("1/1/2022 12:00:01 AM", "12/31/2021 11:59:59 PM", 2),
        ("2021-03-15 13:54:03.000", "2021-03-15 13:54:03.200", -0.2),
    ],
)
def test_ethovision_trials_are_moved_to_their_video(tmp_path, trial, video, offset):
    starts = [["Start time", trial], ["Video start time", video]]
    groom = pipelines.time_budget(save(tmp_path, starts + ethovision_raw(FRAMES))).iloc[0]
    assert groom.observed == pytest.approx(min(1, 1 + offset))
    assert read_bouts(tmp_path / "day1.csv")[-1] == (15 + offset * FPS, 25 + offset * FPS, "groom")


@pytest.mark.slow
@pytest.mark.parametrize("fps", [15, 29.97, 40, 45, 50, 59.94, 60, 70, 80, 90, 100, 120, 240])
def test_rounded_times_are_even_steps(tmp_path, fps):
    times = [n / fps for n in range(round(20 * fps)) if not 15 <= n / fps < 16]
    rows = [[round(time, 2), int(2 <= time < 6 or 10 <= time < 14)] for time in times]
    row = pipelines.time_budget(save(tmp_path, [["time", "groom"], *rows])).iloc[0]
    assert (row.events, row.total, row.observed) == pytest.approx((2, 8, 19), abs=0.04)


@pytest.mark.parametrize(
    ("titles", "others", "name"),
    [
        (["Dog", "Owner"], ["", "sit", "talk"], "Dog sit"),
        (["Mouse 1", "Mouse 2"], ["", "sit"], "Mouse 1 sit"),
        (["Rex:", "Bello:"], ["", "sit"], "Rex sit"),
        (["Dog posture", "Dog voice"], ["", "bark"], "sit"),
        (["Behaviour", "Location"], ["", "corridor"], "sit"),
    ],
)
def test_only_the_header_decides_the_name_of_a_class(tmp_path, titles, others, name):
    for other in others:
        cells = [["sit", ""]] * 5 + [["", other]] * 5
        rows = [["Time", *titles], *([n / FPS, *row] for n, row in enumerate(cells))]
        assert read_bouts(save(tmp_path, rows))[0] == (0, 5, name)


@pytest.mark.parametrize("first", [0, 2])
def test_r_numbers_its_quoted_rows_from_1(tmp_path, first):
    rows = [f'"{n + 1}",{int(n == 5)}' for n in range(first, 10)]
    (tmp_path / "day1.csv").write_text("\n".join(['"","groom"', *rows]))
    assert read_bouts(tmp_path / "day1.csv") == [(5, 6, "groom")]


def test_behaviours_may_contain_technical_words(tmp_path):
    behaviours = ["arena_exploration", "c_start", "lost_balance", "rear_success"]
    technical = ["success", "tracking_lost", "nose_visible", "LED_on", "nose_error", "is_valid"]
    header = ["frame", "nose_x", "nose_y", *behaviours, *technical]
    rows = [[n, 5.5, 6.5, *[int(n > 4)] * 10] for n in range(10)]
    assert [bout[2] for bout in read_bouts(save(tmp_path, [header, *rows]))] == behaviours


@pytest.mark.slow
@settings(max_examples=20)
@given(st.lists(st.sampled_from(["groom", "not", ""]), max_size=30))
def test_jabs_has_behaviour_its_absence_and_unlabelled_frames(tmp_path_factory, frames):
    folder, frames = tmp_path_factory.mktemp("jabs"), [*frames, "not"]
    runs = [(start, end, label == "groom") for start, end, label in bouts(frames)]
    blocks = [{"start": a, "end": b - 1, "present": present} for a, b, present in runs]
    labels = {"file": "day1.avi", "num_frames": len(frames), "labels": {"0": {"groom": blocks}}}
    (folder / "day1.json").write_text(json.dumps(labels))
    rows = [["Behavior", "Stitch Gap"], ["groom", 5]]
    rows += [["animal_idx", "video_name", "start", "duration", "is_behavior"]]
    rows += [[0, "day1", a, b - a, int(present)] for a, b, present in runs]
    for path in (folder / "day1.json", save(folder, rows)):
        assert read_bouts(path) == [bout for bout in bouts(frames) if bout[2] == "groom"]
        (observation,) = read_annotations(path, 0).observations
        assert sum(end - start for start, end in observation.intervals) == sum(map(bool, frames))


@pytest.mark.parametrize(
    ("rows", "cause"),
    [
        ([["time", "label"], *enumerate(FRAMES)], "time_ms"),
        ([*deepethogram(FRAMES), [25, 0, 2, 0]], "line 27"),
        ([*deepethogram(FRAMES), [3, 1, 0, 0]], "line 27"),
        ([["frame", "a", "a"], *([n, *flags(x)] for n, x in enumerate(FRAMES))], "column a"),
        ([row for n, row in enumerate(observer(FRAMES)) if n != 3], "line 4"),
        ([row for row in deepethogram(FRAMES) if row[0] != 0], "pandas"),
        ([["Time", "Rex", "Bello"], *([n / FPS, x, x] for n, x in enumerate(FRAMES))], "Bello"),
        *(
            (
                [
                    ["Start time", "03/15/2021 13:00:00"],
                    ["Video start time", start],
                    *ethovision_raw(FRAMES),
                ],
                "Video start time",
            )
            for start in ("03/15/2021 14:00:00", "03/01/2021 13:00:00")
        ),
    ],
)
def test_unclear_tables_are_refused(tmp_path, rows, cause):
    with pytest.raises(DatasetError, match=cause):
        read_annotations(save(tmp_path, rows), 0)


@pytest.mark.parametrize(
    "text",
    [
        ",video,label\n0,a.mp4,x\n1,b.mp4,x\n2,c.mp4,x\n",
        "video,label,frames\na.mp4,x,30\nb.mp4,x,31\nc.mp4,x,32\n",
        "label\ngroom\nrear\nwalk\n",
        ",weight,treated\n0,21.5,1\n1,20,1\n2,23,0\n",
        "time,label\n1.5,peck\n2,peck\n7,peck\n20,peck\n",
        "frame,x,y,visible,interpolated\n0,5,5,1,0\n1,5,5,0,1\n2,5,5,0,1\n",
    ],
)
def test_other_tables_are_no_labels_by_frame(tmp_path, text):
    (tmp_path / "day1.csv").write_text(text)
    assert not is_event_file(tmp_path / "day1.csv")


@pytest.mark.parametrize("layout", [observer_renamed, label_column])
def test_dataframes_may_have_these_layouts(tmp_path, make_video, layout):
    header, *rows = layout(FRAMES)
    video = make_video(tmp_path / "day1.avi", len(FRAMES), fps=FPS)
    table = pd.DataFrame(rows, columns=header).assign(video=str(video))
    assert pipelines.time_budget(table)["events"].tolist() == [2, 1]
