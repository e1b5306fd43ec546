"""Videos that are added to a folder of images get its settings, unless others were chosen."""

from pathlib import Path
from unittest.mock import patch

import pytest

from pipelines.artifacts import index_artifact
from pipelines.cli import extract as command
from pipelines.cli.extract_settings import saved_value
from pipelines.cli.main import build_parser, main
from pipelines.cli.settings_file import LOCK
from pipelines.io.system import lock
from pipelines.runner.offline import read_quietly
from pipelines.settings.config_file import read_config_file
from pipelines.upgrade.formats import NewerFormatError

pytestmark = pytest.mark.slow


@pytest.fixture
def motion(tmp_path, monkeypatch, make_video, extract):
    """Function that runs `motion extract` with DIS and no workflow, and returns the size."""
    monkeypatch.chdir(tmp_path)
    for name in ("a", "day/b"):
        make_video(Path(f"videos/{name}.avi"), num_frames=7, size=(48, 64))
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


def forget_settings(folder):
    """Make the folder one of release 0.14."""
    for path in [*Path(folder).rglob("*.settings")]:
        path.unlink()


@pytest.mark.parametrize("first", ["videos", "videos/a.avi videos/day/b.avi"])
@pytest.mark.parametrize("then", ["videos/a.avi", "videos/day/b.avi"])
def test_a_folder_keeps_its_settings(motion, caplog, first, then):
    motion(f"flow {first} --size 32 -o out")

    assert motion(f"flow {then} -o out") == motion(f"flow {then} -o out") == 32
    assert Path("out/flow_list.txt").read_text() == "a 6\nday/b 6\n"
    assert "mix" not in caplog.text


def test_single_videos_get_the_settings_of_each_folder(motion):
    motion("flow videos --size 32 --format flo -o out")
    motion("flow videos --size 40 --format jpg -o other")

    assert motion("flow videos/a.avi -o out") == 32
    assert motion("flow videos/a.avi -o other") == 40
    assert not Path("out/flow_list.txt").exists()
    assert not Path("other/float_flow_list.txt").exists()


@pytest.mark.parametrize("options", ["--size 40", "--method tvl1", "--format png"])
def test_a_loop_with_other_options_is_warned_until_it_has_rewritten_all(motion, caplog, options):
    motion("flow videos --size 32 -o out")

    size = motion(f"flow videos/a.avi {options} -o out")
    assert "will mix settings" in caplog.text
    caplog.clear()

    assert motion(f"flow videos/day/b.avi {options} -o out") == size
    assert "mix" not in caplog.text


def test_kinds_of_files_may_differ_in_their_settings(motion, caplog):
    for video in ("a", "day/b"):
        assert motion(f"frames videos/{video}.avi --size 32 -o out") == 32
        assert motion(f"edges videos/{video}.avi --size 40 --method dis -o out") == 40

    assert "mix" not in caplog.text


def test_an_option_reaches_the_next_command(motion):
    for size in (32, 40):
        motion(f"frames videos --size {size} -o frames")

        assert motion("flow videos -o flow") == size


def test_the_whole_folder_does_not_take_the_settings_of_one_video(motion):
    size = motion("frames videos -o out")
    motion("frames videos/a.avi --size 32 -o out")

    assert motion("frames videos -o out") == size


def test_a_try_on_one_video_does_not_decide_the_whole_folder(motion, caplog):
    motion("flow videos/a.avi --size 32 --format flo -o out")

    assert motion("flow videos -o out") == 256
    assert Path("out/flow_list.txt").exists()
    assert "motion.images.size: 32, which are now rewritten" in caplog.text


def test_an_earlier_option_counts_although_it_is_the_default(motion):
    motion("frames videos --size 32 -o out")
    motion("frames videos/a.avi videos/day/b.avi --size 256")

    assert motion("frames videos/a.avi -o out") == 256


def test_an_interrupted_unpacking_keeps_its_method(motion, caplog):
    interruption = patch("pipelines.artifacts.image_folder.rename", side_effect=SystemExit)
    with interruption, pytest.raises(SystemExit):
        motion("flow videos -o out")

    motion("flow videos -o out")

    assert "tvl1" not in caplog.text


def test_deleting_the_settings_file_restores_the_defaults(motion):
    motion("frames videos --size 32 -o out")
    Path("videos_extract.yaml").unlink()

    assert motion("frames videos -o out") == 256


def test_an_earlier_release_gets_no_record_of_other_kinds(motion, caplog):
    motion("flow videos/a.avi videos/day/b.avi --size 32 -o out")
    forget_settings("out")
    motion("frames videos --size 32 -o out")

    assert motion("flow videos/a.avi -o out") == 32
    assert "no record" in caplog.text


def test_a_newer_file_does_not_replace_the_method_of_an_earlier_release(motion, caplog):
    motion("flow videos/a.avi --method tvl1 -o out")
    forget_settings("out")

    for _ in range(2):
        caplog.clear()
        motion("flow videos -o out")
        assert "motion.flow.source: tvl1." in caplog.text
    assert saved_value("videos_extract", "motion.flow.source") == "tvl1-dis"


def test_a_newer_record_is_refused_and_stays(motion):
    motion("frames videos -o out")
    record = next(Path("out").rglob("*.settings"))
    newer = record.read_text().replace('"format":1', '"format":2')
    record.write_text(newer)

    with pytest.raises(NewerFormatError):
        motion("frames videos -o out")

    assert record.read_text() == newer


def test_unpacking_lets_other_commands_run(motion):
    def update(*_):
        with LOCK.open() as file:
            lock(file)
        raise SystemExit

    with patch("pipelines.cli.extract_output.Output.update", update), pytest.raises(SystemExit):
        motion("frames videos/a.avi -o out")
