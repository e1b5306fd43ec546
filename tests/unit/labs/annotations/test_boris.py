import gzip
import json

import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.event_files import read_annotations
from tests.annotation_files import by_video
from tests.films import greys, write_film

TWO = ["part1.mp4", "part2.mp4"]


def observation(*events, files=("day1.mp4",), **more):
    """Two minutes of each file, with events as time, behaviour and modifier."""
    info = {"length": dict.fromkeys(files, 120.0), **more.pop("media_info", {})}
    rows = [[time, "", label, modifier, ""] for time, label, modifier in events]
    return {"type": "MEDIA", "file": {"1": [*files]}, "events": rows, "media_info": info, **more}


def read(folder, **observations):
    behaviours = {"0": {"code": "groom", "type": "State event"}}
    project = json.dumps({"behaviors_conf": behaviours, "observations": observations}).encode()
    path = folder / "mice.boris.gz"
    path.write_bytes(gzip.compress(project))
    return read_annotations(path, 25)


def times(annotations):
    return sorted((video, *event[:2]) for video, event in by_video(annotations))


def test_a_state_goes_on_in_the_next_file(tmp_path):
    found = read(tmp_path, a=observation((110, "groom", ""), (130, "groom", ""), files=TWO))
    assert times(found) == [("part1.mp4", 110, 120), ("part2.mp4", 0, 10)]


def test_states_with_other_modifiers_may_overlap(tmp_path):
    events = (1, "groom", "A"), (2, "groom", "B"), (3, "groom", "A"), (5, "groom", "B")
    assert times(read(tmp_path, a=observation(*events))) == [("day1.mp4", 1, 3), ("day1.mp4", 2, 5)]


@pytest.mark.parametrize(
    ("interval", "coded"),
    [
        ([0, 0], [("part1.mp4", 0, float("inf")), ("part2.mp4", 0, float("inf"))]),
        ([60, 0], [("part1.mp4", 60, float("inf")), ("part2.mp4", 0, float("inf"))]),
        ([130, 150], [("part2.mp4", 10, 30)]),
    ],
)
def test_an_observation_without_events_is_coded_in_its_interval(tmp_path, interval, coded):
    more = {"observation time interval": interval, "time offset": 36000}
    found = read(tmp_path, a=observation(files=TWO, **more)).observations
    assert [(part.video, *part.intervals[0]) for part in found] == coded


@pytest.mark.parametrize("before", [0, 120])
def test_clocks_may_begin_at_the_dates_of_files(tmp_path, before):
    """Up to version 9.0 the lengths of the videos before were added."""
    created = dict(zip(TWO, (1.7e9, 1.7e9 + 3600), strict=True))
    info = {"media_creation_time": created, "fps": dict.fromkeys(TWO, 25.0)}
    more = {"media_creation_date_as_offset": True, "time offset": 5}
    coded = observation(files=TWO, media_info=info, **more)
    coded["events"] = [
        [1.7e9 + 6, "", "peck", "", "", 25],
        [1.7e9 + 3607 + before, "", "peck", "", "", 50],
    ]
    assert times(read(tmp_path, a=coded)) == [("part1.mp4", 1, 1), ("part2.mp4", 2, 2)]


def test_the_video_may_be_in_the_second_player(tmp_path):
    info = {"hasVideo": {"day1.wav": False}, "offset": {"2": 3.0}, "length": {"day1.mp4": 120.0}}
    files = {"1": ["day1.wav"], "2": ["day1.mp4"]}
    found = read(tmp_path, a=observation((10, "peck", ""), media_info=info, file=files))
    assert times(found) == [("day1.mp4", 7, 7)]


@pytest.mark.parametrize(
    "strange",
    [
        observation((1, "groom", "")),  # never stops
        observation((1, "peck", ""), **{"time offset": 36000}),
        observation((1, "peck", ""), files=TWO, media_info={"length": {}}),
        observation((1, "peck", ""), files=()),
        observation(("NA", "peck", "")),
        {"type": "MEDIA"},
    ],
)
def test_a_strange_observation_is_left_out_and_named(tmp_path, strange):
    good = observation((1, "peck", ""), files=["day2.mp4"])
    found = read(tmp_path, strange=strange, good=good)
    assert times(found) == [("day2.mp4", 1, 1)]
    assert [video for video, *_ in found.observations] == ["day2.mp4"]
    assert len(found.remarks) == 1
    assert "observation strange" in found.remarks[0]
    with pytest.raises(DatasetError, match="observation strange"):
        read(tmp_path, strange=strange)


def read_table(folder, text):
    path = folder / "events.tsv"
    path.write_text("\n".join("\t".join(line.split("|")) for line in text.split("\n")))
    return read_annotations(path, 25)


BORIS_7 = """Observation id|a

Player #1|part1.avi
Player #1|part2.avi
Time offset (s)|10.0

Time|Media file path|Total length|FPS|Subject|Behavior|Comment|Status
11.5|part1.avi|5|10||peck||POINT
14.0|part2.avi|5|10||peck||POINT"""


def test_tables_without_lengths_take_those_of_files_beside_them(tmp_path):
    found = read_table(tmp_path, BORIS_7)
    assert times(found) == [("part1.avi", 1.5, 1.5)]
    assert [part.has_gaps for part in found.observations] == [True]
    assert "part1.avi" in found.remarks[0]

    write_film(tmp_path / "part1.avi", greys(30), fps=10)
    found = read_table(tmp_path, BORIS_7)
    assert times(found) == [("part1.avi", 1.5, 1.5), ("part2.avi", 1, 1)]
    assert len(found.observations) == 2


@pytest.mark.parametrize(
    "text",
    [
        # As version 8.6.8 aggregates events, and 8.9.4 exports them one by one.
        "Source|Subject|Behavior|Start (s)|Stop (s)\nplayer #1: day1.mp4; ||peck|5.0|5.0",
        "Source|Subject|Behavior|Behavior type|Time|Media file name\n"
        "player #1: day1.mp4 player #2: side.mp4||peck|POINT|5.0|day1.mp4",
        # An offset that only the frames tell, as up to 8.22, and a creation date.
        "Source|Media duration (s)|FPS|Subject|Behavior|Behavior type|Time|Image index\n"
        "player #1:day1.mp4|60.000|25.000||peck|POINT|15.0|125",
        "Source|Media duration (s)|Time offset (s)|FPS (frame/s)|Subject|Behavior|Start (s)|"
        "Stop (s)|Image index start\n"
        "player #1:day1.mp4|60.000|0.0|25.000||peck|1700000005.0|1700000005.0|125",
    ],
)
def test_tables_of_all_versions_tell_where_the_video_begins(tmp_path, text):
    found = read_table(tmp_path, text)
    assert times(found) == [("day1.mp4", 5, 5)]
    # Without frames nobody can tell whether there was an offset.
    assert len(found.remarks) == ("index" not in text)


@pytest.mark.parametrize(
    ("entries", "spans", "is_whole"),
    [
        ("START|1 STOP|2 STOP|2 STOP|3", [(1, 2), (2, 3)], True),
        ("START|1 START|1 START|2 STOP|3", [(1, 1), (2, 3)], True),
        ("START|1 START|1 STOP|3 STOP|3", [(1, 3)], False),  # copied rows
    ],
)
def test_boris_7_gives_simultaneous_entries_one_status(tmp_path, entries, spans, is_whole):
    rows = [f"day1.mp4|0||groom|{entry}" for entry in entries.split()]
    header = "Media file path|Time offset (s)|Subject|Behavior|Status|Time"
    annotations = read_table(tmp_path, "\n".join([header, *rows]))
    assert times(annotations) == [("day1.mp4", *span) for span in spans]
    assert bool(annotations.remarks) != is_whole


def test_a_table_may_have_titles_in_another_case_but_needs_its_times(tmp_path):
    header = "time|media file path|total length|subject|behavior|status"
    row = "|day1.mp4|60||peck|POINT"
    assert times(read_table(tmp_path, f"{header}\n5{row}")) == [("day1.mp4", 5, 5)]
    with pytest.raises(DatasetError, match="line 2"):
        read_table(tmp_path, f"{header}\n{row}")


def test_a_state_that_a_table_cuts_off_is_left_out(tmp_path):
    text = """Source|Time offset (s)|Subject|Behavior|Behavior type|Time
player #1:day1.mp4|0.0||groom|STOP|1.0
player #1:day1.mp4|0.0||groom|START|2.0
player #1:day1.mp4|0.0||groom|STOP|3.0"""
    found = read_table(tmp_path, text)
    assert times(found) == [("day1.mp4", 2, 3)]
    assert [part.has_gaps for part in found.observations] == [True]
    assert len(found.remarks) == 1
