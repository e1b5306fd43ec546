"""The commands of docs/pretrain.md."""

import re
import shlex
import shutil
from pathlib import Path

import pandas as pd
import pytest
import yaml

from pipelines import load_backbone
from pipelines.cli.extract_inputs import find_videos
from pipelines.cli.main import build_parser, main
from pipelines.cli.pretrain_settings import for_few_videos, read_file
from pipelines.data.select_source import read_source
from pipelines.io.errors import ConfigError
from tests.workflow.workspace import REPOSITORY, Workspace

PAGE = (REPOSITORY / "docs/pretrain.md").read_text("utf-8")


def motion(folder, line):
    answer = Workspace(folder, REPOSITORY, {}).execute(["pipelines.cli.main", *shlex.split(line)])
    assert answer.returncode == 0, answer.stdout
    return answer.stdout


@pytest.fixture
def folder(tmp_path, make_video, monkeypatch):
    for number in range(3):
        make_video(tmp_path / f"videos/{number}.avi", num_frames=2 + 9 * number, seed=number)
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.mark.slow
def test_a_copied_folder_embeds_and_exports(folder):
    pretrain, embed, export = re.findall(r"^motion ([^#\n]*)", PAGE, re.MULTILINE)[:3]
    (folder / "videos/broken.mp4").write_text("no video")

    output = motion(folder, f"{pretrain} --preset smoke")

    assert all(text in output for text in ("broken.mp4", "r2plus1d-tiny", "embed results/videos_m"))
    refusal = Workspace(folder, REPOSITORY, {}).execute(
        ["pipelines.cli.main", "pretrain", "videos", "--method", "video_la_idt"]
    )
    assert refusal.returncode
    assert all(text in refusal.stdout for text in ("1.avi has too few frames", "found 1."))
    other = folder / "other"
    shutil.copytree(folder / "results/videos_mosi", other / "results/videos_mosi")
    shutil.move(folder / "videos", other / "new_videos")
    shutil.rmtree(folder / "results")
    motion(other, embed)
    motion(other, export)
    assert len(pd.read_parquet(other / "features.parquet")) == 3
    assert load_backbone(other / "results/videos_mosi").expected_input["frame_size"] == (32, 40)


@pytest.mark.slow
def test_a_score_leaves_test_clips_out_of_the_pretraining(folder, make_video):
    for number in range(12):
        clip = make_video(
            folder / f"clips/{'ab'[number % 2]}/day{number // 2}/1.avi", seed=9 + number
        )
        shutil.copy(clip, folder / f"videos/copy{number}.avi")
    settings = read_file(find_videos([Path("videos")]), "motionfit", None, "smoke")
    settings.changed({"targets": {settings.name: {"seeds": [0, 1]}}}).save()

    output = motion(folder, "pretrain videos --method motionfit --labelled clips")

    table = pd.read_csv("clips/annotations.csv")
    tested = {int(group[3:]) for group in table["group"][table["split1"] == "test"]}
    source = read_source(Path("results/data/sources/videos_pretrain_untested.all.parquet"))
    copies = {int(name.partition("copy")[2]) for name in source if "copy" in name}
    assert tested
    assert copies == {number for number in range(12) if number // 2 not in tested}
    assert re.search(r"95 % interval -?\d", output)
    assert "also" not in Path("results/videos_pretrain_leaderboard.csv").read_text()


def test_settings_follow_the_number_of_videos(folder):
    def lowered(num_videos):
        file = read_file(find_videos([Path("videos")]), "modist", None, "")
        file, _ = for_few_videos(file, "modist", num_videos)
        file.save()
        preset = file.resolved()[1]
        modist, clusters = preset["pretraining"]["modist"], preset["clustering"]["vectors"]
        return modist["batch_size"], modist["options"]["queue_size"], clusters["num_clusters"]

    assert lowered(10) == (10, 10, 5)
    assert lowered(1000) == (32, 256, 32)
    assert [*yaml.safe_load(Path("videos_pretrain.yaml").read_text())["presets"]] == [
        "videos_pretrain"
    ]
    with pytest.raises(ConfigError, match="ffmpeg"):
        lowered(3)


def test_edits_of_the_target_are_kept(folder):
    videos, name = find_videos([Path("videos")]), "videos_pretrain"
    file, _ = for_few_videos(read_file(videos, "mosi", Path("videos"), ""), "mosi", 3)
    edits = {"targets": {name: {"preset": "gpu"}}}
    file.changed(edits | {"datasets": {f"{name}_labelled": {"splits": ["a", "b"]}}}).save()

    target, _ = read_file(videos, "mosi", None, "").resolved()

    assert (target["preset"], target["splits"]) == ("gpu", ["a"])
    file.changed({"presets": {f"{name}_few_videos": {"clips": {"num_frames": 4}}}}).save()
    with pytest.raises(ConfigError, match=r"clips\.num_frames"):
        read_file(videos, "mosi", None, "")


@pytest.mark.parametrize(
    ("options", "cause"),
    [("--method motionfit", "--labelled"), ("--method mosi --preset gpo", "gpu")],
)
def test_a_refusal_saves_nothing(folder, options, cause):
    with pytest.raises(ConfigError, match=cause):
        main(build_parser().parse_args(["pretrain", "videos", *options.split()]))

    assert {path.name for path in folder.iterdir()} == {"videos", ".snakemake"}  # its locks
