"""Tables of events as people and their spreadsheets write them."""

from contextlib import nullcontext

import pytest

from pipelines.io.errors import ConfigError, DatasetError
from pipelines.labs.annotations.event_files import read_annotations
from pipelines.labs.annotations.other_programs import why_not_read
from tests.annotation_files import by_video


@pytest.fixture
def read(tmp_path):
    def read(rows, header="video,start,end,label"):
        path = tmp_path / "events.csv"
        path.write_text(f"{header}\n{rows}\n")
        return [(video, *event[:3]) for video, event in by_video(read_annotations(path, 0))]

    return read


@pytest.mark.parametrize(
    "header",
    [
        "startTime,endTime",
        "Time In,Time Out",
        "onset,offset",
        "Begin Time - hh:mm:ss.ms,End Time - hh:mm:ss.ms",
        "Startzeit,Endzeit",
        "Heure de début,Heure de fin",
        "Tiempo inicial,Tiempo final",
        "Inizio,Fine",
        "Begintijd,Eindtijd",
        "Início,Fim",
        "Początek,Koniec",
        "Starttid,Sluttid",
        "Начало,Конец",
        "开始时间,结束时间",
        "開始時間,終了時間",
        "time,duration",
    ],
)
def test_columns_of_times_are_known_in_many_languages(read, header):
    end = 2 if "duration" in header else 14
    assert read(f"a.mp4,12,{end},rear", f"video,{header},label") == [("a.mp4", 12, 14, "rear")]


@pytest.mark.parametrize(
    ("header", "start", "end"),
    [
        ("Start (ms),End (ms)", "12500", '"14,000"'),
        ("start_min,end_min", "0.208333333", "0:14"),
        ("startMs,end_s", "12500", "14"),
        ("Begin Time - msec,Begin Time - ss.msec,End Time - ss.msec", "12000,12.5", "14"),
    ],
)
def test_times_may_have_a_unit(read, header, start, end):
    ((_, *times, _),) = read(f"a.mp4,{start},{end},rear", f"video,{header},label")
    assert times == pytest.approx([12.5, 14])


@pytest.mark.parametrize(
    ("rows", "events"),
    [
        ('a,12.5,14,x\na,"1,234","1,250.5",x', [("a", 12.5, 14, "x"), ("a", 1234, 1250.5, "x")]),
        ("a,12.345,13,x\na,14.125,15,x", [("a", 12.345, 13, "x"), ("a", 14.125, 15, "x")]),
        # Merged cells have their text in the first row.
        ("a,1,2,x\n,3,4,x\n,5,6,y", [("a", 1, 2, "x"), ("a", 3, 4, "x"), ("a", 5, 6, "y")]),
        ("a,1,2,x\n\nTotal,,,1\n,,,counted by hand", [("a", 1, 2, "x")]),
        (",ms,ms,\na,1000,2000,x", [("a", 1, 2, "x")]),
    ],
)
def test_spreadsheets_are_understood(read, rows, events):
    assert read(rows) == events


@pytest.mark.parametrize(
    "row",
    [
        "a,,2,x",
        "a,,,x",
        "a,1,,x",
        "a,1,NA,x",
        "a,1,2,",
        "a,1,2,NA",
        ",1,2,x",
        "a,00:00:05:12,7,x",
        "a,1.23E+03,1240,x",
        'a,"1,234","1,250",x',
    ],
)
def test_what_is_unclear_is_asked_for_with_its_line(read, row):
    with pytest.raises(DatasetError, match="line 3: "):
        read(f"a,950,980,x\n{row}\na,3,4,y")


@pytest.mark.parametrize(
    ("header", "wrong", "cause", "right"),
    [
        ("Start (min.sec),End (min.sec)", "1.30,2.10", "Use colons", "0:01:30,0:02:10"),
        ("start,end,Unit", "90,130,frames", r"start \(frames\)", "90,130,sec"),
        ("start,end,time unit", "1.5,2,min", r"start \(min\)", "1:30,2:10,min"),
        ("start,end,unit", "90,130,ms", r"start \(ms\)", "90,130,H"),
    ],
)
def test_numbers_with_two_units_are_refused(read, header, wrong, cause, right):
    header = f"video,label,{header}"
    with pytest.raises(DatasetError, match=f"line 2.*{cause}"):
        read(f"a.mp4,rear,{wrong}", header)
    assert read(f"a.mp4,rear,{right}", header) == [("a.mp4", 90, 130, "rear")]


@pytest.mark.parametrize(
    ("column", "start", "is_named"),
    [
        ("Observer", 30, True),
        ("Focal", 30, True),
        ("who", 11, True),
        ("note", 30, False),
        ("mouse", 11, False),
    ],
)
def test_a_column_that_may_separate_observers_or_animals_is_named(
    tmp_path, column, start, is_named
):
    path = tmp_path / "events.csv"
    path.write_text(f"video,{column},start,end,label\na,A,10,20,rear\na,B,{start},40,rear\n")
    remarks = read_annotations(path, 0).remarks
    assert [f"differ in {column} are pooled" in remark for remark in remarks] == [True] * is_named


@pytest.mark.parametrize(
    ("column", "second", "is_refused"),
    [
        ("Observer", "a,ben,11,21,rear", True),
        ("Rater ID", "a,ben,10,20,rear", True),
        ("observer", "a,ben,20,30,rear", False),
        ("observer", "a,ben,11,21,sniff", False),
        ("observer", "b,ben,11,21,rear", False),
        ("observer", "a,Ann,11,21,rear", False),
        ("observer", "a,,11,21,rear", False),
        ("observer_note", "a,ben,11,21,rear", False),
    ],
)
def test_a_bout_that_two_observers_coded_is_refused(read, column, second, is_refused):
    with pytest.raises(ConfigError, match="2 and 3") if is_refused else nullcontext():
        assert len(read(f"a,ann,10,20,rear\n{second}", f"video,{column},start,end,label")) == 2


def read_subjects(path, column, rows, header="video,start,end,label"):
    """Read events that are given as `value label`, in a table and in a log of starts and stops."""
    pairs = [*enumerate(row.split() for row in rows.split(","))]
    lines = [f"{value},a.mp4,{2 * n},{2 * n + 1},{label}" for n, (value, label) in pairs]
    if "status" in header:
        kinds = [*enumerate(["start", "stop"])]
        lines = [f"{v},a.mp4,{2 * n + k},{kind},{c}" for n, (v, c) in pairs for k, kind in kinds]
    path.write_text("\n".join([f"{column},{header}", *lines]))
    return [event.subject for _, event in by_video(read_annotations(path, 0))]


@pytest.mark.parametrize("header", ["video,start,end,label", "video,time,status,behavior"])
@pytest.mark.parametrize(
    ("column", "rows", "names_animals"),
    [
        ("id", "1 groom,2 groom,3 rear", False),
        ("ID", "1 groom,2 groom,1 groom,2 rear", True),
        ("id", "m1 groom,m2 rear,m1 groom", True),
        ("id", "7 groom,7 rear", True),
        ("id", "m1 groom,m2 groom", None),
        ("id", "1 groom,2 rear,1 groom,2 rear", None),  # or the numbers of classes
        ("id", "1 groom,1 rear,2 groom,2 rear", None),  # or of each class's bouts
        ("id", "1 groom,2 groom,3 groom,4 groom,4 groom", None),  # or a copied row
        ("id", "101 groom,102 groom", None),
        ("id", ",".join(f"{500 + 2 * n} groom" for n in range(10)), False),
        ("tier", "posture sit,sound call", False),
        ("tier", "default sit,default call", False),
        ("Tier", "male mount,female lordosis", None),
        ("Tier", "m1 groom,m1 rear", None),
        ("tier", "m1 groom,m2 groom", None),
        ("Tiernummer", "1 groom,2 groom", True),
    ],
)
def test_an_unclear_column_names_animals_only_if_its_values_show_it(
    tmp_path, column, rows, names_animals, header
):
    arguments = tmp_path / "events.csv", column, rows, header
    if names_animals is None:
        with pytest.raises(DatasetError, match="subject"):
            read_subjects(*arguments)
    else:
        expected = [row.split()[0] * names_animals for row in rows.split(",")]
        assert read_subjects(*arguments) == expected


@pytest.mark.parametrize(
    ("column", "values", "subjects"),
    [("Tier", "xy", "xy"), ("id", "77", "77"), ("id", "11", ["", ""]), ("id", "12", ["", ""])],
)
def test_each_video_may_have_one_animal(tmp_path, column, values, subjects):
    path = tmp_path / "events.csv"
    path.write_text(f"video,start,end,label,{column}\na,1,2,sit,{values[0]}\nb,1,2,sit,{values[1]}")
    assert [event.subject for _, event in by_video(read_annotations(path, 0))] == [*subjects]


def test_tier_is_an_animal_in_german(tmp_path):
    header = "Video,Start,Ende,Verhalten"
    assert read_subjects(tmp_path / "a.csv", "Tier", "1 putzen,2 putzen", header) == ["1", "2"]


@pytest.mark.parametrize(
    "column",
    [
        *("type", "Event type", "Name", "behavior_type", "state", "Code", "behav", "value"),
        *("actions", "Classes", "tags", "Behavioral category", "ground_truth", "Übung"),
    ],
)
def test_a_label_has_other_names(read, column):
    assert read("a.mp4,1,2,rear", f"video,start,end,{column}") == [("a.mp4", 1, 2, "rear")]


@pytest.mark.parametrize("column", ["observer", "notes", "id", "index"])
def test_a_leftover_column_is_no_label(read, tmp_path, column):
    with pytest.raises(DatasetError, match="label"):
        read("1,2,anna", f"start,end,{column}")
    assert why_not_read(tmp_path / "events.csv")


@pytest.mark.parametrize("num_columns", [500, 5000])
def test_only_a_table_with_thousands_of_columns_is_refused(read, num_columns):
    header = ",".join(["video,start,end,label", *(f"c{n}" for n in range(num_columns))])
    with pytest.raises(DatasetError, match="at most") if num_columns > 1000 else nullcontext():
        assert read("a.mp4,1,2,rear", header) == [("a.mp4", 1, 2, "rear")]
