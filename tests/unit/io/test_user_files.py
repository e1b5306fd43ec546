"""Each way of rewriting a user's file follows its link, keeps its mode, and respects read-only."""

from pathlib import Path

import pandas as pd
import pytest

from pipelines.io.atomic import rewrite_file
from pipelines.io.errors import PipelineError
from pipelines.io.written_files import write_files
from pipelines.labs.annotations.answers import write_answer
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.manual_labels import set_labels, write_label_table
from pipelines.labs.inference.predict_videos import write_class_table

HEADER = "video,start,end,label,answer\n"
WRITERS = {
    "label": ("video,label\n", lambda path: set_labels(Path(), path, {"a.avi": "new"})),
    "to label": ("video,label\n", lambda path: write_label_table(path, [{"video": "new"}], ())),
    "answer": (HEADER, lambda path: write_answer(path, "a.avi", Event(0, 1, "new"), True)),
    "output": (HEADER, lambda path: write_files({path: b"new"})),
    "classes": (HEADER, lambda path: write_class_table(path, pd.DataFrame({"video": ["new"]}))),
}


@pytest.fixture(params=WRITERS)
def linked(request, tmp_path, monkeypatch):
    """A link, its target, and the function that writes the word new to a path."""
    text, write = WRITERS[request.param]
    for name in ("clips", "shared"):
        (tmp_path / name).mkdir()
    monkeypatch.chdir(tmp_path / "clips")
    link, target = Path("table.csv"), Path("../shared/lab.csv")
    target.write_text(text + "old.avi,1\n" * ("start" not in text))
    link.symlink_to(target)
    return link, target, write


def test_a_link_is_written_through(linked):
    link, target, write = linked
    target.chmod(0o664)

    write(link)

    assert link.is_symlink()
    assert b"new" in target.read_bytes()
    assert target.stat().st_mode & 0o777 == 0o664


def test_a_read_only_file_is_refused(linked):
    link, target, write = linked
    target.chmod(0o444)

    for path in (link, target):
        with pytest.raises(PipelineError, match="read-only"):
            write(path)

    assert b"new" not in link.read_bytes()


def test_a_link_to_a_missing_drive_is_refused(tmp_path):
    (link := tmp_path / "table.csv").symlink_to("drive/lab.csv")

    with pytest.raises(PipelineError, match="drive"):
        rewrite_file(link, b"new")

    assert [*tmp_path.iterdir()] == [link]
