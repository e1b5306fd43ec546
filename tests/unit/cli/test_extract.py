from pathlib import Path

import pytest

from pipelines.cli import extract
from pipelines.cli.main import build_parser
from pipelines.io.errors import ConfigError


class StartedError(Exception):
    pass


@pytest.fixture
def start(tmp_path, monkeypatch):
    """Run `motion extract frames` until it has checked its paths."""

    def stop(*_):
        raise StartedError

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(extract, "_settings_of", stop)
    Path("videos").mkdir()

    def run(*arguments):
        args = build_parser().parse_args(["extract", "frames", *map(str, arguments)])
        args.command(args)

    return run


def test_the_paths_of_many_files_are_checked_in_linear_time(start, monkeypatch):
    files = [Path(f"videos/{number}.mp4") for number in range(60)]
    for file in files:
        file.touch()
    calls, resolve = [], Path.resolve
    monkeypatch.setattr(Path, "resolve", lambda path: calls.append(path) or resolve(path))

    with pytest.raises(StartedError):
        start(*files, "-o", "out")

    assert len(files) <= len(calls) < 10 * len(files)


@pytest.mark.parametrize("out", ["videos", "videos/out", "link/out", "."])
def test_images_are_not_written_among_the_videos(start, make_video, out):
    make_video(Path("videos/videos.avi"), 2)
    Path("link").symlink_to("videos")

    with pytest.raises(ConfigError, match="outside"):
        start("videos", "-o", out)
