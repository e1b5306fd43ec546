import msgspec
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.datasets.recordings import Recording
from pipelines.settings.datasets import CsvOptions


def read(root, rows, tracked="ab", names=("Hen", "cock", "chick")):
    for stem in "ab":
        (root / f"{stem}.mp4").write_text(stem)
    for stem in tracked:
        points = "".join(f"0,{name},5,5\n" for name in names)
        (root / f"{stem}_tracks.csv").write_text(f"frame,subject,x,y\n{points}")
    (root / "annotations.csv").write_text("\n".join(["video,start,end,label,subject", *rows]))
    marked = annotated(CsvOptions(root=str(root)))
    return marked.recordings, " ".join(marked.remarks)


def test_marked_animals_are_cut_out_and_share_what_has_no_subject(tmp_path):
    rows = "a.mp4,1,2,peck,hen", "a.mp4,3,4,crow,cock", "a.mp4,5,6,fight,", "b.mp4,,,nothing,"
    (first, empty), _ = read(tmp_path, rows)

    assert first.tracks.subjects == ("Hen", "cock")
    assert [(event.label, event.subject) for event in first.events] == [
        *(("peck", "Hen"), ("crow", "cock"), ("fight", "Hen"), ("fight", "cock"))
    ]
    assert empty.tracks.subjects == ("Hen", "cock", "chick")
    assert msgspec.json.decode(msgspec.json.encode(first), type=Recording) == first


def test_the_only_track_needs_no_name(tmp_path):
    (first, _), _ = read(tmp_path, ["a.mp4,1,2,peck,hen"], names=["individual_0"])
    assert first.events == (Event(1, 2, "peck", "individual_0"),)


@pytest.mark.parametrize(("subject", "said"), [("", "No annotation"), ("duck", "duck")])
def test_without_fitting_subjects_one_cut_shows_all(tmp_path, subject, said):
    (first, _), remarks = read(tmp_path, [f"a.mp4,1,2,peck,{subject}"])
    assert (first.tracks.path, first.tracks.subjects) == ("a_tracks.csv", ())
    assert said in remarks


def test_tracks_of_some_recordings_change_nothing(tmp_path):
    recordings, remarks = read(tmp_path, ["a.mp4,1,2,peck,hen", "b.mp4,1,2,peck,hen"], "a")
    assert b"tracks" not in msgspec.json.encode(recordings)
    assert "b.mp4" in remarks


def test_answers_as_a_spreadsheet_saves_them(tmp_path):
    table = "\ufeffvideo;start;end;label;answer\r\nb.mp4;1,5;3;Peck;No\r\nb.mp4;4;5;peck;\r\n"
    (tmp_path / "answers.csv").write_text(table)
    (_, asked), _ = read(tmp_path, ["a.mp4,1,2,peck,"], "")
    assert (asked.answers, asked.events) == (((Event(1.5, 3, "peck"), False),), ())

    (tmp_path / "answers.csv").write_text(table.replace("No", "maybe"))
    with pytest.raises(DatasetError, match="line 2"):
        read(tmp_path, ["a.mp4,1,2,peck,"], "")
