"""Windows' rules as plain functions, since neither Linux nor Wine enforces all of them."""

import errno
import os
import subprocess
import sys
import threading
from pathlib import Path, PureWindowsPath

import pytest

from pipelines.cli.train import write_settings
from pipelines.io import atomic, system
from pipelines.io.atomic import atomic_path, check_unedited, sibling, write_text
from pipelines.io.errors import PipelineError
from pipelines.io.link_result import link
from pipelines.labs.events.event_exports import event_paths
from pipelines.video.video_files import NamedFiles

pytestmark = pytest.mark.portable


@pytest.fixture
def short_paths(monkeypatch):
    monkeypatch.setattr(system, "max_path_length", lambda: system.MAX_WINDOWS_PATH)


def test_a_lock_excludes_others_but_not_readers(tmp_path):
    path = tmp_path / "run.lock"
    with path.open("a+") as first, path.open("a+") as second:
        system.lock(first)
        first.write(" holder")
        first.flush()
        with pytest.raises(BlockingIOError):
            system.lock(second)
        second.seek(1)
        assert second.read() == "holder"
        first.close()
        system.lock(second, wait=True)


@pytest.mark.skipif(system.IS_WINDOWS, reason="Windows runs no cluster jobs")
def test_cluster_jobs_share_a_lock_that_excludes_a_run(tmp_path):
    path = tmp_path / "jobs.lock"
    with path.open("a+") as first, path.open("a+") as second, path.open("a+") as run:
        system.lock_shared(first)
        system.lock_shared(second)
        first.close()
        with pytest.raises(BlockingIOError):
            system.lock(run)
        second.close()
        system.lock(run)


@pytest.mark.parametrize("is_windows", sorted({True, system.IS_WINDOWS}))
def test_a_locked_file_is_removed_and_closed(tmp_path, monkeypatch, is_windows):
    path = tmp_path / "events.csv.unfinished"
    file = atomic.open_locked(path)
    monkeypatch.setattr(system, "IS_WINDOWS", is_windows)

    atomic.remove_locked(path, file)

    assert (file.closed, path.exists()) == (True, False)


def test_a_folder_lock_waits_and_leaves_no_file(tmp_path):
    order = []

    def second():
        with system.locked_folder(tmp_path):
            order.append("second")

    thread = threading.Thread(target=second)
    with system.locked_folder(tmp_path):
        thread.start()
        thread.join(0.3)
        order.append("first")
    thread.join()

    assert (order, [*tmp_path.iterdir()]) == (["first", "second"], [])


def test_a_process_ends_with_another_also_without_pidfd():
    program = (
        "import os, sys, time; from pipelines.io.system import end_with; "
        "vars(os).pop('pidfd_open', None); end_with(int(sys.argv[1])); print(flush=True); "
        "time.sleep(60)"
    )
    with subprocess.Popen([sys.executable, "-c", "input()"], stdin=subprocess.PIPE) as first:
        command = [sys.executable, "-c", program, str(first.pid)]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as second:
            second.stdout.readline()
            assert second.poll() is None
            first.kill()  # Until the end of the block, it is a zombie.
            assert second.wait() == 1


@pytest.mark.parametrize(("num_refusals", "content"), [(2, "new"), (99, "old")])
def test_a_file_in_use_is_retried_then_named(tmp_path, monkeypatch, num_refusals, content):
    table, refusals, replace = tmp_path / "labels.csv", iter(range(num_refusals)), Path.replace
    table.write_text("old")

    def refusing(source, target):
        if next(refusals, None) is None:
            return replace(source, target)
        error = PermissionError(errno.EACCES, "Access is denied")
        error.winerror = 5
        raise error

    monkeypatch.setattr(Path, "replace", refusing)
    monkeypatch.setattr(atomic, "RETRY_SECONDS", (0, 0, 0))
    if content == "new":
        write_text(table, "new")
    else:
        with pytest.raises(PipelineError, match=r"labels\.csv.*Excel"):
            write_text(table, "new")

    assert [path.read_text() for path in tmp_path.iterdir()] == [content]


@pytest.mark.skipif(sys.platform != "win32", reason="only Windows locks open files")
def test_a_table_that_is_open_as_in_excel_is_named(tmp_path):
    import _winapi

    table = tmp_path / "labels.csv"
    table.write_text("old")
    share_read = 1
    access = _winapi.GENERIC_READ | _winapi.GENERIC_WRITE
    handle = _winapi.CreateFile(str(table), access, share_read, 0, _winapi.OPEN_EXISTING, 0, 0)
    for write in (write_text, check_unedited):
        with pytest.raises(PipelineError, match="Excel"):
            write(table, "new")
    _winapi.CloseHandle(handle)

    assert [path.read_text() for path in tmp_path.iterdir()] == ["old"]


@pytest.mark.parametrize("stem", ["12:30 <a|b>?*", "CON", "行" * 80, "x" * 240])
def test_generated_names_are_valid_on_windows(tmp_path, short_paths, stem):
    videos = [Path(f"{stem}.mp4"), tmp_path / "a" / f"{stem}2.mp4", tmp_path / "b" / f"{stem}2.mp4"]

    paths = [*event_paths(tmp_path / "events.eaf", [*map(str, videos)]).values()]

    assert len({*paths}) == len(videos)
    for path in (*paths, sibling(paths[0], f"{paths[0].name}.unfinished")):
        with atomic_path(path) as partial:
            partial.touch()
        for written in (path, partial):
            assert len(str(written)) < 260
            assert written.parent == tmp_path
            assert not {*written.name} & {*'<>:"/\\|?*'}
            assert not system.is_reserved(written.name)


def test_a_path_that_is_too_long_is_refused(tmp_path, short_paths):
    with pytest.raises(PipelineError, match="259"):
        write_text(tmp_path / ("x" * 120) / ("y" * 120) / "table.csv", "")

    assert [*tmp_path.iterdir()] == []


@pytest.mark.slow
@pytest.mark.parametrize(("earlier", "name"), [(False, "my_con"), (True, "con")])
def test_results_are_not_named_like_a_device(tmp_path, monkeypatch, earlier, name):
    monkeypatch.chdir(tmp_path)
    Path("clips/a").mkdir(parents=True)
    if earlier:
        if system.IS_WINDOWS:
            pytest.skip("the file can't exist here")
        Path("con.yaml").write_text("datasets: {con: {root: clips}}\ntargets: {con: {}}")

    assert write_settings(Path("clips"), None, "CON")[0] == name


def test_commands_for_cmd_have_double_quotes(monkeypatch):
    monkeypatch.setattr(system, "IS_WINDOWS", True)

    line = system.command_line(["motion", PureWindowsPath("C:/clips"), "day 1", "R&D"])

    assert line == r'motion C:\clips "day 1" "R&D"'


def test_a_legacy_code_page_prints_any_name():
    program = (
        "from pipelines.io.system import print_any_text as p; p(); print('\\xe4\\u884c\\udcff')"
    )
    variables = os.environ | {"PYTHONIOENCODING": "cp1252"}

    printed = subprocess.check_output([sys.executable, "-c", program], env=variables)

    assert printed.startswith(b"\xe4\\u884c")


def test_without_symlinks_a_documented_path_is_a_current_copy_or_absent(tmp_path, monkeypatch):
    def refuse(*args):
        raise OSError(errno.ENOSYS, "no symlinks")

    monkeypatch.setattr(Path, "symlink_to", refuse)
    path, first, second = tmp_path / "name/table", tmp_path / "first", tmp_path / "second"
    first.write_text("1")
    second.write_text("2")

    link(path, first)
    link(path, second)
    link(path, second, may_copy=False)
    assert path.read_text() == "2"

    link(path, first, may_copy=False)
    assert not path.exists()


def test_a_file_on_an_absent_drive_is_not_found():
    assert NamedFiles().find("Q:/card/day1.mp4") is None
