import errno
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Barrier

import pytest

from pipelines.io.atomic import (
    atomic_path,
    decoded,
    remove_partial_files,
    short_name,
    write_bytes,
)
from pipelines.io.errors import PipelineError


def names(folder):
    return sorted(path.name for path in folder.iterdir())


def write(final, error=None):
    with atomic_path(final) as partial:
        partial.write_text("new")
        if error is not None:
            raise error


def test_the_file_appears_whole_when_the_block_ends(tmp_path):
    final = tmp_path / "new" / "folder" / "table.csv"

    with atomic_path(final) as partial:
        partial.write_text("half")
        assert not final.exists()
        assert (partial.parent, partial.suffix) == (final.parent, ".csv")

    assert final.read_text() == "half"
    assert names(final.parent) == ["table.csv"]


def test_a_full_disk_is_explained_even_if_the_partial_file_is_still_open(tmp_path, monkeypatch):
    def refuse_as_windows(path, **_):
        raise PermissionError(errno.EACCES, "in use", str(path))

    monkeypatch.setattr(Path, "unlink", refuse_as_windows)
    with pytest.raises(PipelineError, match="full"):
        write(tmp_path / "table.parquet", OSError(errno.ENOSPC, "No space left on device"))


def test_threads_may_write_the_same_file_at_once(tmp_path):
    both = Barrier(2)

    def write(text):
        with atomic_path(tmp_path / "kept.txt") as partial:
            partial.write_text(text)
            both.wait(60)

    with ThreadPoolExecutor(2) as threads:
        assert list(threads.map(write, ["same", "same"])) == [None, None]
    assert [path.read_text() for path in tmp_path.iterdir()] == ["same"]


@pytest.mark.parametrize("name", ["x" * 251 + ".eaf", "行為観察" * 20 + ".mp4"])
def test_names_may_be_as_long_as_the_system_takes_them(tmp_path, name):
    write_bytes(tmp_path / name, b"whole")
    longer = short_name(f"events_{name * 2}")
    write_bytes(tmp_path / longer, b"also")

    assert {path.name for path in tmp_path.iterdir()} == {name, longer}
    assert longer.endswith(name[-4:])
    assert longer != short_name(f"events_{name}x{name}")


@pytest.mark.parametrize("error", [ValueError, KeyboardInterrupt])
def test_a_failed_block_keeps_the_old_file_and_leaves_no_other(tmp_path, error):
    final = tmp_path / "table.csv"
    final.write_text("old")

    with pytest.raises(error):
        write(final, error())

    assert final.read_text() == "old"
    assert names(tmp_path) == ["table.csv"]


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="no /dev/full on this system")
def test_a_really_full_disk_names_the_path(tmp_path):
    def fill():
        with atomic_path(tmp_path / "x.bin") as partial:
            partial.symlink_to("/dev/full")
            partial.write_bytes(b"1")

    with pytest.raises(PipelineError, match=r"x\.bin: the disk is full"):
        fill()
    assert names(tmp_path) == []


@pytest.mark.parametrize("method", ["mkdir", "replace"])
def test_a_read_only_folder_names_the_path(tmp_path, monkeypatch, method):
    final = tmp_path / "results" / "model.pt"

    def fail(*args, **kwargs):
        raise OSError(errno.EROFS, os.strerror(errno.EROFS))

    monkeypatch.setattr(Path, method, fail)

    with pytest.raises(PipelineError, match=r"model\.pt: the file system is read-only"):
        write(final)

    monkeypatch.undo()
    assert not final.exists()


@pytest.mark.parametrize(
    "error",
    [
        PermissionError(errno.EACCES, "Permission denied", "videos/locked/a.avi"),
        # As h5py and pyarrow say it.
        PermissionError(errno.EACCES, "Unable to open file: name = 'frames/a.h5', errno = 13"),
        OSError(errno.ENOSPC, "No space left on device", "elsewhere/cache"),
    ],
)
def test_errors_about_other_files_are_not_told_as_failed_writes(tmp_path, error):
    with pytest.raises(OSError, match=r"a\.|cache") as caught:
        write(tmp_path / "x.h5", error)

    assert caught.value is error
    assert names(tmp_path) == []


@pytest.mark.parametrize("place", ["results/.partial-1-x.h5", "results", "."])
def test_errors_about_the_partial_file_and_its_folders_are_failed_writes(
    tmp_path, monkeypatch, place
):
    monkeypatch.chdir(tmp_path)
    error = PermissionError(errno.EACCES, "Permission denied", place)

    with pytest.raises(PipelineError, match=r"cannot write results/x\.h5: permission denied"):
        write(Path("results/x.h5"), error)


def test_a_full_disk_is_seen_in_an_error_without_a_number(tmp_path):
    error = OSError("Can't write data (file write failed: errno = 28, error message = ...)")

    with pytest.raises(PipelineError, match="the disk is full"):
        write(tmp_path / "x.h5", error)


def test_only_what_killed_writers_left_is_removed(tmp_path):
    writer = subprocess.Popen(["true"])
    writer.wait()
    (tmp_path / "frames").mkdir()
    left = tmp_path / f"frames/.partial-{writer.pid}-x.h5"
    left.write_text("half")

    with atomic_path(tmp_path / "frames/y.h5") as partial:
        partial.write_text("half")
        remove_partial_files(tmp_path)

    assert names(tmp_path / "frames") == ["y.h5"]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_text_is_read_in_every_encoding_that_can_be_known(tmp_path, encoding):
    text = "a: Küche\r\n# 踢\n"

    content, known = decoded(tmp_path, text.encode(encoding))

    assert content == text
    assert text.encode(known).decode(known) == text


def test_of_another_encoding_line_and_words_are_named(tmp_path):
    with pytest.raises(PipelineError, match=r"line 3.*K.che.*UTF-8"):
        decoded(tmp_path / "mine.yaml", "a: 1\r\rb: Küche\n".encode("cp1252"))
