import json
import shutil
from contextlib import nullcontext
from pathlib import Path

import numpy as np
import pytest

from pipelines import load_model
from pipelines.features.embedding import embed_videos
from pipelines.features.encoders.network_encoder import Checkpoint, NetworkEncoder
from pipelines.features.encoders.windows import Part, Window
from pipelines.io.errors import ConfigError, MachineError
from pipelines.io.upgrade.formats import NewerFormatError
from tests.searches import motion as run
from tests.unit.labs.inference.conftest import build_parts

EMBED = "embed days --every 0.2s -o out/"


@pytest.fixture(autouse=True)
def days(tmp_path, monkeypatch, make_video):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "1")  # Otherwise `motion` sets it for good.
    make_video(Path("days/a.1.avi"), num_frames=37)
    make_video(Path("days/b/a.1.avi"), seed=1)


def test_actionformer_finds_each_row_at_its_time():
    run(EMBED)

    loader = json.loads(Path("out/features.json").read_text())["actionformer"]
    for video_id, num_rows in (("a.1", 15), ("b/a.1", 5)):
        features = np.load(f"out/{video_id}{loader['file_ext']}")
        segments = load_model("builtin").timeline(f"days/{video_id}.avi", 0.2)
        assert (features.shape, features.dtype) == ((num_rows, loader["input_dim"]), np.float32)
        np.testing.assert_array_equal(features, [segment.embedding for segment in segments])
        frames = np.array([one.start + 0.1 for one in segments]) * loader["default_fps"]
        positions = (frames - loader["num_frames"] / 2) / loader["feat_stride"]
        np.testing.assert_allclose(positions, range(num_rows), atol=1e-9)


def test_only_new_and_replaced_videos_are_embedded_again(make_video):
    run(EMBED)
    inode = Path("out/a.1.npy").stat().st_ino, Path("out/a.1.npy").stat().st_mtime_ns
    make_video(Path("days/b/a.1.avi"), num_frames=24)
    Path("days/damaged.avi").write_bytes(b"no video")

    run(EMBED)

    assert (Path("out/a.1.npy").stat().st_ino, Path("out/a.1.npy").stat().st_mtime_ns) == inode
    assert len(np.load("out/b/a.1.npy")) == 10
    assert not Path("out/damaged.npy").exists()


@pytest.mark.parametrize("is_machine_error", [False, True])
def test_a_damaged_video_loses_the_array_of_its_predecessor(monkeypatch, is_machine_error):
    def fail(result):
        raise MachineError("the drive is gone")

    run(EMBED)
    Path("days/a.1.avi").write_bytes(b"no video")
    if is_machine_error:
        monkeypatch.setattr(embed_videos, "usable", fail)

    with pytest.raises(MachineError) if is_machine_error else nullcontext():
        run(EMBED)

    assert Path("out/a.1.npy").exists() == is_machine_error
    assert Path("out/b/a.1.npy").exists()


@pytest.mark.parametrize(("moved", "videos"), [(["days", "out"], "new/days"), (["out"], "days")])
def test_a_video_is_replaced_after_a_move(make_video, moved, videos):
    run(EMBED)
    Path("new").mkdir()
    for name in moved:
        shutil.move(name, "new")
    make_video(Path(videos, "b/a.1.avi"), num_frames=24)

    run(f"embed {videos} --every 0.2s -o new/out/")

    assert len(np.load("new/out/b/a.1.npy")) == 10


@pytest.mark.parametrize(
    "line",
    [
        "embed days --every 0.4s -o out/",
        "embed days --every 0.2s --shown 1s -o out/",
        "embed model days --every 0.2s -o out/",
        "embed others --every 0.2s -o out/",  # another video of the same name
        "embed days others --every 0.2s -o new/",
        "embed days -o new/",
        "embed days --every 0.2s -o mine/",
    ],
)
def test_arrays_are_never_mixed_or_overwritten(folder, line):
    shutil.copytree(folder, "model")
    shutil.copytree("days/b", "others")
    run(EMBED)
    Path("mine").mkdir()
    np.save("mine/a.1.npy", np.ones(3))
    before = {path: path.read_bytes() for path in Path().rglob("*.npy")}

    with pytest.raises(ConfigError):
        run(line)

    assert {path: path.read_bytes() for path in Path().rglob("*.npy")} == before


def test_a_folder_of_a_newer_format_is_refused():
    run(EMBED)
    settings = Path("out/features.json")
    settings.write_text(json.dumps(json.loads(settings.read_text()) | {"format": 99}))

    with pytest.raises(NewerFormatError):
        run(EMBED)


@pytest.mark.parametrize("name", ["out.npy", "out.csv"])
def test_a_table_needs_the_suffix_parquet(name):
    with pytest.raises(SystemExit):
        run(f"embed days --every 0.2s -o {name}")

    assert not Path(name).exists()


@pytest.mark.parametrize(("seconds", "num_clips"), [(0.5, 1), (1.0, 1), (1.5, 2), (60, 3)])
def test_a_pretrained_network_gets_only_the_clips_that_fit_into_a_window(seconds, num_clips):
    config, arrays = build_parts()
    weights = {
        name.removeprefix("0."): array for name, array in arrays.items() if "0.fc." not in name
    }
    checkpoint, sizes = Checkpoint(Path(), 0, "cpu", None), []
    encoder = NetworkEncoder("", "", config.members[0], weights, checkpoint)
    encoder._encode_clips = lambda clips: sizes.append(len(clips))
    frames = [encoder.backbone.to_buffered(np.zeros((24, 32, 3), np.uint8))] * round(6 * seconds)

    encoder.encode_window([Part(frames, 6.0, Path(), Window(0, 0.2, 0, seconds))])

    assert sizes == [num_clips]
