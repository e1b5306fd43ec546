"""A folder of images has one set of settings, however its videos are named."""

import shutil
from pathlib import Path
from unittest.mock import patch

import pytest

from pipelines.artifacts import index_artifact
from pipelines.cli import extract as command
from pipelines.cli.extract_settings import ExtractFile, saved_value
from pipelines.cli.main import build_parser, main
from pipelines.cli.settings_file import LOCK
from pipelines.io.errors import ConfigError
from pipelines.io.system import lock
from pipelines.runner.offline import read_quietly
from pipelines.settings.config_file import read_config_file
from pipelines.settings.sections import nested

pytestmark = pytest.mark.slow


@pytest.fixture
def motion(tmp_path, monkeypatch, make_video, extract):
    """Function that runs `motion extract` with DIS and no workflow, and returns the size."""
    monkeypatch.chdir(tmp_path)
    for name in ("a", "day/b"):
        make_video(Path(f"videos/{name}.avi"), num_frames=3, size=(48, 64))
    sizes = []

    def make(index, settings, videos, args):
        presets = read_quietly([*map(read_config_file, settings)])[1].presets
        images = presets[settings[0].stem]["motion"]["images"]
        sizes.append(images["size"])
        flow = {"source": "dis"} if args.kind == "flow" else None
        extract(index.stem, names=videos.files.values(), images=images, flow=flow)

    def run(line):
        main(build_parser().parse_args(["extract", *line.split()]))
        return sizes[-1]

    monkeypatch.setattr(command, "_make", make)
    monkeypatch.setattr(index_artifact, "listed_files", lambda index: [Path("images.h5")])
    return run


def edit_size(size):
    preset = nested({"motion.images.size": size})
    ExtractFile.read("videos_extract").changed({"presets": {"videos_extract": preset}}).save()


@pytest.mark.parametrize("first", ["videos", "videos/a.avi videos/day/b.avi"])
@pytest.mark.parametrize("then", ["videos", "videos/a.avi", "videos/day/b.avi"])
def test_a_folder_keeps_its_settings(motion, first, then):
    motion(f"flow {first} --size 32 -o out")
    motion(f"flow {first} --size 40 -o other")

    assert motion(f"flow {then} -o out") == 32
    assert motion(f"flow {then} -o other") == 40
    assert Path("out/flow_list.txt").read_text() == "a 2\nday/b 2\n"


@pytest.mark.parametrize("options", ["--size 40", "--method tvl1", "--format png"])
def test_other_options_need_all_videos(motion, options):
    motion("flow videos --size 32 -o out")

    with pytest.raises(ConfigError, match=options.split()[1]):
        motion(f"flow videos/a.avi {options} -o out")

    assert not Path("videos_files_extract.yaml").exists()
    size = motion(f"flow videos/a.avi videos/day/b.avi {options} -o out")
    assert motion("flow videos/a.avi -o out") == motion("flow videos -o out") == size


def test_edits_of_the_file_reach_each_of_its_folders(motion):
    motion("flow videos --size 32 -o out")
    motion("frames videos -o frames")

    for size in (40, 32):
        edit_size(size)
        assert motion("flow videos/a.avi -o out") != size
        assert motion("flow videos -o out") == motion("frames videos -o frames") == size


@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_half_rewritten_folder_takes_no_single_video(motion, is_interrupted):
    motion("flow videos --size 32 -o out")
    if is_interrupted:
        interruption = patch("pipelines.artifacts.image_folder.rename", side_effect=SystemExit)
        with interruption, pytest.raises(SystemExit):
            motion("flow videos --size 40 -o out")
    else:
        motion("frames videos --size 40 -o out")

    for options in ("", "--size 32"):
        with pytest.raises(ConfigError, match="size"):
            motion(f"flow videos/a.avi {options} -o out")
    assert motion("flow videos -o out") == motion("flow videos/a.avi -o out") == 40


def test_single_videos_of_an_earlier_release_take_any_options(motion):
    motion("flow videos/a.avi --size 32 -o small")
    motion("flow videos/a.avi --size 40 -o big")
    (record := Path("small/.motion/images/settings.json")).unlink()

    assert motion("flow videos/day/b.avi --size 32 -o small") == 32
    assert not record.exists()


def test_a_folder_of_an_earlier_release_gets_its_record_from_all_videos(motion, caplog):
    motion("frames videos --size 40 -o out")
    Path("out/.motion/images/settings.json").unlink()

    assert motion("frames videos/a.avi --size 32 -o out") == 32
    assert "no record" in caplog.text
    assert motion("frames videos -o out") == motion("frames videos/a.avi -o out") == 40


def test_a_newer_file_does_not_replace_the_method_of_an_earlier_release(motion, caplog):
    motion("flow videos/a.avi --method tvl1 -o out")
    Path("out/.motion/images/settings.json").unlink()
    motion("frames videos -o frames")

    motion("flow videos -o out")

    assert "motion.flow.source: tvl1" in caplog.text
    assert saved_value("videos_extract", "motion.flow.source") == "tvl1-dis"


def test_an_edit_counts_although_the_file_has_not_met_the_folder(motion):
    motion("flow videos/a.avi --size 32 -o out")
    motion("flow videos")

    edit_size(40)

    assert motion("flow videos -o out") == 40


def test_a_new_file_is_no_edit_of_a_former_one(motion):
    motion("flow videos --size 32 -o out")
    Path("videos_extract.yaml").unlink()
    shutil.rmtree(".snakemake")

    assert motion("flow videos -o out") == 32


def test_unpacking_lets_other_commands_run(motion):
    def update(*_):
        with LOCK.open() as file:
            lock(file)
        raise SystemExit

    with patch("pipelines.cli.extract_output.Output.update", update), pytest.raises(SystemExit):
        motion("frames videos/a.avi -o out")
