"""A folder of images has one set of settings, which a command takes, rewrites or is refused."""

import shutil
from pathlib import Path
from unittest.mock import patch

import pytest

from pipelines.cli import extract as command
from pipelines.cli.extract_settings import ExtractFile
from pipelines.cli.main import build_parser, main
from pipelines.cli.settings_file import LOCK
from pipelines.features.artifacts import index_artifact
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.system import lock
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.runner.offline import read_quietly
from pipelines.settings.config_file import read_config_file
from pipelines.settings.sections import nested

pytestmark = pytest.mark.slow


@pytest.fixture
def motion(tmp_path, monkeypatch, make_video, extract):
    """Function that runs `motion extract` with DIS and no workflow, and returns the size."""
    monkeypatch.chdir(tmp_path)
    for name in ("a", "day/b"):
        make_video(Path(f"videos/{name}.avi"), num_frames=7, size=(48, 64))
    sizes = []

    def make(index, settings, videos, args):
        presets = read_quietly([*map(read_config_file, settings)]).presets
        images = presets[settings[0].stem]["motion"]["images"]
        sizes.append(images["size"])
        flow = {"source": "dis"} if args.kind == "flow" else None
        extract(index.stem, names=videos.files.values(), images=images, flow=flow)

    def run(line):
        main(build_parser().parse_args(["extract", *line.split()]))
        return sizes[-1]

    monkeypatch.setattr(command, "_make", make)
    monkeypatch.setattr(command, "_name_problems", lambda *arguments: None)
    monkeypatch.setattr(index_artifact, "listed_files", lambda index: [Path("images.h5")])
    return run


def forget_settings(folder):
    """Make the folder one of release 0.14."""
    for path in [*Path(folder).rglob("*.settings")]:
        path.unlink()


@pytest.mark.parametrize("first", ["videos", "videos/a.avi videos/day/b.avi"])
@pytest.mark.parametrize("then", ["videos/a.avi", "videos/day/b.avi"])
def test_a_folder_keeps_its_settings(motion, first, then):
    motion(f"flow {first} --size 32 -o out")

    assert motion(f"flow {then} -o out") == motion(f"flow {then} -o out") == 32
    assert Path("out/flow_list.txt").read_text() == "a 6\nday/b 6\n"


def test_single_videos_get_the_settings_of_each_folder(motion):
    motion("flow videos --size 32 --format flo -o out")
    motion("flow videos --size 40 --format jpg -o other")

    assert motion("flow videos/a.avi -o out") == 32
    assert motion("flow videos/a.avi -o other") == 40
    assert not Path("out/flow_list.txt").exists()
    assert not Path("other/float_flow_list.txt").exists()


def contents(*folders):
    paths = [*Path().glob("*.yaml"), *(path for name in folders for path in Path(name).rglob("*"))]
    return {path: path.read_bytes() for path in paths if path.is_file()}


def assert_refused(motion, line):
    before = contents("out")
    with pytest.raises(ConfigError):
        motion(line)
    assert contents("out") == before


@pytest.mark.parametrize("options", ["--size 40", "--method tvl1", "--format png"])
def test_another_option_needs_all_videos(motion, options):
    motion("flow videos --size 32 -o out")

    assert_refused(motion, f"flow videos/a.avi {options} -o out")

    size = motion(f"flow videos/a.avi videos/day/b.avi {options} -o out")
    assert motion(f"flow videos/a.avi {options} -o out") == size
    assert_refused(motion, "flow videos -o out")
    assert motion(f"flow videos {options} -o out") == size


def test_kinds_of_files_share_their_size_but_not_their_method(motion):
    motion("flow videos --size 32 --method tvl1 -o out")

    assert_refused(motion, "frames videos --size 40 -o out")
    assert_refused(motion, "edges videos --size 40 -o out")
    assert motion("edges videos/a.avi --method dis --format png -o out") == 32


def edit(name, key, value):
    ExtractFile.read(name).changed({"presets": {name: nested({key: value})}}).save()


@pytest.mark.parametrize(
    ("videos", "name"), [("videos", "videos_extract"), ("videos/a.avi", "videos_files_extract")]
)
@pytest.mark.parametrize(
    ("key", "old", "new"),
    [
        ("frames.max_frames", 3, None),
        ("motion.images.size", 32, 40),
        ("motion.images.float_format", None, "flo"),
    ],
)
def test_an_edit_neither_rewrites_nor_is_undone(motion, videos, name, key, old, new):
    motion(f"flow {videos} --size 32")
    edit(name, key, old)
    motion(f"flow {videos} -o out")
    edit(name, key, new)

    assert_refused(motion, f"flow {videos} -o out")

    motion(f"flow {videos} -o other")
    assert ExtractFile.read(name).image_settings()[key] == new


@pytest.mark.parametrize(
    ("videos", "has_file"), [("videos", False), ("videos/a.avi", False), ("videos/a.avi", True)]
)
def test_the_settings_of_a_folder_reach_no_other(motion, videos, has_file):
    motion("frames videos --size 32 -o out")
    Path("videos_extract.yaml").unlink()
    if has_file:
        motion(f"frames {videos}")

    assert motion(f"frames {videos} -o out") == motion(f"frames {videos} -o out") == 32
    assert motion(f"frames {videos} -o other") == 256


def test_a_mixed_folder_needs_a_choice(motion):
    motion("frames videos --size 32 -o out")
    record = next(Path("out").rglob("*.settings"))
    record.write_text(record.read_text().replace('size":32', 'size":40'))

    assert_refused(motion, "frames videos -o out")

    assert motion("frames videos --size 40 -o out") == motion("frames videos/a.avi -o out") == 40


def test_an_option_reaches_the_next_command(motion):
    for size in (32, 40):
        motion(f"frames videos --size {size} -o frames")

        assert motion(f"flow videos -o flow{size}") == size


@pytest.mark.parametrize("first", ["videos", "videos/a.avi"])
def test_a_folder_keeps_its_settings_without_its_settings_file(motion, first):
    motion(f"flow {first} --size 32 --format flo -o out")
    next(Path().glob("*.yaml")).unlink()

    assert motion("flow videos -o out") == 32
    assert Path("out/float_flow_list.txt").read_text() == "a 6\nday/b 6\n"


def test_an_interrupted_rewrite_continues(motion):
    motion("flow videos --size 32 -o out")
    interruption = patch("pipelines.features.artifacts.image_folder.rename", side_effect=SystemExit)
    with interruption, pytest.raises(SystemExit):
        motion("flow videos --size 40 -o out")

    assert motion("flow videos --size 40 -o out") == motion("flow videos -o out") == 40


def test_a_folder_without_settings_accepts_only_equal_images(motion):
    motion("flow videos --size 32 -o out")
    forget_settings("out")
    motion("flow videos --size 40 -o other")

    assert_refused(motion, "flow videos -o out")

    motion("flow videos --size 32 -o other")
    assert motion("flow videos -o out") == motion("flow videos/a.avi -o out") == 32


def test_a_folder_without_settings_needs_its_options_once(motion):
    motion("flow videos --size 32 --format png -o out")
    forget_settings("out")
    shutil.copy("videos/a.avi", "videos/c.avi")

    assert_refused(motion, "flow videos/c.avi --size 32 -o out")
    with pytest.raises(ConfigError):
        motion("flow videos/a.avi --size 40 --method dis -o out")

    motion("flow videos/c.avi --size 32 --method dis -o out")
    assert motion("flow videos/a.avi -o out") == 32
    assert not any(Path("out").rglob("*.jpg"))


def test_another_working_folder_may_write_first(motion, monkeypatch):
    motion("frames videos --size 32 -o first")
    make = command._make

    def make_meanwhile(*arguments):
        shutil.copytree("first", "out", dirs_exist_ok=True)
        make(*arguments)

    monkeypatch.setattr(command, "_make", make_meanwhile)
    with pytest.raises(PipelineError):
        motion("frames videos/a.avi -o out")


def test_a_newer_record_is_refused_and_stays(motion):
    motion("frames videos -o out")
    record = next(Path("out").rglob("*.settings"))
    newer = record.read_text().replace('"format":1', '"format":2')
    record.write_text(newer)

    with pytest.raises(NewerFormatError):
        motion("frames videos -o out")

    assert record.read_text() == newer


def test_no_other_command_can_replace_the_shards_during_unpacking(motion):
    def update(*_):
        with LOCK.open() as file, pytest.raises(BlockingIOError):
            lock(file)
        raise SystemExit

    with patch("pipelines.cli.extract_output.Output.update", update), pytest.raises(SystemExit):
        motion("frames videos -o out")
