from pathlib import Path

import pytest

from pipelines.io.upgrade import project
from pipelines.io.upgrade.project import move_old_results


@pytest.fixture(autouse=True)
def _in_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(*paths):
    for path in (Path("results", path) for path in paths):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(path.name)


def files(folder="results"):
    paths = Path(folder).rglob("*")
    return {path.relative_to(folder).as_posix() for path in paths if path.is_file()}


OLD = {"data/a/.provenance/m.parquet.json", "data/a/m.parquet", "a.csv", "a_model/config.json"}


def test_an_interrupted_move_continues(monkeypatch):
    write(*OLD)
    move = project._move

    def move_data_only(path, destination):
        move(Path("results/data"), project.PARTIAL / "data")
        raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):  # noqa: PT012
        patch.setattr(project, "_move", move_data_only)
        move_old_results(is_dry=False)
    for _ in range(2):
        move_old_results(is_dry=False)

    assert files() == {"a_model/config.json", *(f"before_upgrade/{path}" for path in OLD)}


def test_a_project_that_a_later_release_continued_keeps_its_adopted_results():
    current = {*OLD, "settings/legacy_names.json", "training/teacher/0123456789ab/a/model.pt"}
    left = {f"training/teacher/paper/b/{name}" for name in ("a.pt", ".provenance/a.pt.json")}
    write(*current, *left)

    move_old_results(is_dry=True)
    assert files() == current | left
    for _ in range(2):
        move_old_results(is_dry=False)

    assert files() == current | {f"before_upgrade/{path}" for path in left}


def test_a_new_project_is_left_alone():
    move_old_results(is_dry=False)
    write("a.csv")
    move_old_results(is_dry=False)

    assert files() == {"a.csv"}
