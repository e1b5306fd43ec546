import pytest

from pipelines.runner.datasets.select_split import encode_list
from pipelines.video import probe_videos
from pipelines.video.probed_files import ListedFile, read_probed, read_problems
from tests.commands import run_command

NAMES = ("good", "gone", "long", "single", "text", "void")


@pytest.fixture
def root(tmp_path, make_video):
    folder = tmp_path / "root"
    make_video(folder / "clips" / "good.avi")
    make_video(folder / "clips" / "long.avi", num_frames=13)
    make_video(folder / "clips" / "single.avi", num_frames=1)
    (folder / "clips" / "text.avi").write_text("not a video\n" * 50)
    (folder / "clips" / "void.avi").touch()
    return folder


@pytest.fixture
def probe(root, tmp_path):
    """Probe one shard; returns the two tables' paths."""

    def run():
        files = [ListedFile(f"mine/clips/{name}", f"clips/{name}.avi", None) for name in NAMES]
        (tmp_path / "files.json").write_text(encode_list(files))
        paths = [tmp_path / "out" / name for name in ("probed.parquet", "problems.parquet")]
        run_command(
            probe_videos,
            root=root,
            files=tmp_path / "files.json",
            shard="0002-of-0003",
            min_frames=2,
            out=paths[0],
            problems=paths[1],
        )
        return paths

    return run


def test_every_file_is_probed_or_recorded(probe, monkeypatch):
    monkeypatch.setattr("pipelines.video.video_index.MAX_FRAMES", 12)

    probed, problems = probe()

    assert {item.video_id: (item.stage, item.kind) for item in read_problems("r", problems)} == {
        "mine/clips/gone": ("probe_videos", "missing"),
        "mine/clips/long": ("probe_videos", "too-large"),
        "mine/clips/single": ("probe_videos", "one-frame"),
        "mine/clips/text": ("probe_videos", "unreadable"),
        "mine/clips/void": ("probe_videos", "empty"),
    }
    (file,) = read_probed(probed)
    assert (file.video_id, file.path, file.shard) == ("mine/clips/good", "clips/good.avi", 2)
    assert (file.num_frames, file.height, file.width) == (12, 24, 32)
