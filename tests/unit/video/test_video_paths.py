"""Lists of videos are read as people write them."""

import random
from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.video.video_paths import existing_paths, listed_paths

NAMES = ["a/1.mp4", "b/1.mp4", "a/day 2", "a/day", "b/it's, #3.avi", "#4.avi"]
FORMS = ["{}", " {} ", '"{}"', "'{}'", "{}\t3", '"{}" 120 -1', "{},0", "./{}"]


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in NAMES:
        Path("data", name).parent.mkdir(parents=True, exist_ok=True)
        Path("data", name).touch()


@pytest.mark.parametrize("seed", range(10))
def test_any_spelling_gives_the_files(seed):
    rng = random.Random(seed)
    start, lines = rng.choice(["data/", f"{Path.cwd()}/data/"]), []
    for name in NAMES:
        line = rng.choice(FORMS).format(start + name).replace(".//", "/")
        lines += [line.replace("/", rng.choice("/\\")), *rng.sample(["", " ", "# a note"], 1)]
    text = rng.choice(["\n", "\r\n", "\r"]).join(lines)
    Path("data/list.txt").write_bytes(text.encode(rng.choice(["utf-8", "utf-8-sig", "utf-16"])))

    paths = [Path(path).resolve() for path in listed_paths(["data/list.txt"])]

    assert paths == [Path("data", name).resolve() for name in NAMES]


@pytest.mark.parametrize("line", ["a/gone.mp4", "x" * 300, "7", "a\0"])
def test_a_bad_line_is_named(line):
    Path("data/list.txt").write_text(f"data/a/1.mp4\r\n\n{line}\n", newline="")

    with pytest.raises(ConfigError, match=r"list\.txt line 3"):
        listed_paths(["data/list.txt"])


def test_a_list_may_have_wildcards_on_windows(monkeypatch):
    monkeypatch.setattr("pipelines.video.video_paths.IS_WINDOWS", True)
    Path("list.txt").write_text("data/*/1.mp4\n")

    assert existing_paths(listed_paths(["list.txt"])) == ["data/a/1.mp4", "data/b/1.mp4"]
