"""The commands of docs/pretrain.md."""

import re
import shlex
import shutil
from pathlib import Path

import cv2
import numpy as np
import pandas as pd
import pytest
import yaml

from pipelines import evaluate, load_backbone
from pipelines.cli.extract_inputs import find_videos
from pipelines.cli.main import build_parser, main
from pipelines.cli.pretrain_settings import for_few_videos, read_file
from pipelines.io.errors import ConfigError
from pipelines.models.weights import load_stored_model
from pipelines.runner import launch
from pipelines.video.datasets.pretraining_videos import (
    find_pretraining_videos,
    write_pretraining_videos,
)
from pipelines.video.datasets.select_source import read_source
from tests.workflow.warm import python_folder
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

    forecast = motion(folder, f"{pretrain} --preset smoke --dry-run")
    assert re.search(r"^pretrain +mosi +1 ", forecast, re.MULTILINE)
    assert not [*folder.glob("results/**/*.h5")]
    output = motion(folder, pretrain)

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
    source = read_source(Path("results/data/sources/videos_pretrain.all.parquet"))
    copies = {int(name.partition("copy")[2]) for name in source if "copy" in name}
    assert tested
    assert copies == {number for number in range(12) if number // 2 not in tested}
    assert re.search(r"95 % interval -?\d.*fine-tuning one network", output)
    for stage in ("teacher", "self_training"):
        networks = Path("results/training", stage).glob("**/model.pt")
        assert len({path.resolve() for path in networks}) == 1
    assert output.index("untrained") < output.index("fine-tuning, on")
    # The teacher's clips count as seen.
    model = Path("results/videos_motionfit/model.pt")
    recorded = find_pretraining_videos(model)
    assert len(recorded) == len(source) + (table["split1"] == "train").sum()
    # The project may list other videos now, and the times of a copy don't tell.
    write_pretraining_videos(model.with_name("videos.parquet"), recorded[:1], {"model_digest": "0"})
    assert find_pretraining_videos(model) is None
    model.with_name("videos.parquet").unlink()
    assert find_pretraining_videos(model) is None
    assert "also" not in Path("results/videos_pretrain_leaderboard.csv").read_text()


@pytest.mark.slow
def test_annotated_recordings_are_the_labelled_clips(tmp_path, make_video, monkeypatch):
    monkeypatch.chdir(tmp_path)
    paths = [make_video(Path(f"days/d{n}.avi"), 60, (48, 64), fps=10, seed=n) for n in range(3)]
    events = ("0,1.5,run", "1,3,rest", "3,4,run", "4,6,rest")
    rows = [f"{path.name},{event}" for path in paths for event in events]
    Path("days/events.csv").write_text("\n".join(["video,start,end,label", *rows]))
    settings = read_file(find_videos([Path("days")]), "mosi", None, "smoke")
    edits = {"targets": {settings.name: {"seeds": [0]}}}
    settings.changed(edits | {"presets": {settings.name: {"protocol": "linear_probe"}}}).save()

    output = motion(tmp_path, "pretrain days --method mosi --labelled days")

    evaluation = evaluate("results/days_mosi", "days")
    (tested,) = {*evaluation.predictions["group"]}
    source = read_source(Path("results/data/sources/days_pretrain.all.parquet"))
    assert {*source} == {f"days_pretrain/{path.stem}" for path in paths if path.stem != tested}
    assert evaluation.num_pretrained_on == 8
    assert re.search(rf"days_mosi +{100 * evaluation.accuracy:.1f}", output)
    assert Path("results/days_pretrain_leaderboard.csv").exists()
    assert Path("results/days_mosi/training.png").read_bytes().startswith(b"\x89PNG")
    assert len([*Path("days").glob("*.avi")]) == 3


@pytest.mark.slow
@pytest.mark.parametrize(
    "method", ["modist", pytest.param("video_la_idt", marks=pytest.mark.release)]
)
def test_uncut_recordings_are_pretrained_on_once_and_give_a_classifier(
    tmp_path, make_video, monkeypatch, method
):
    monkeypatch.chdir(tmp_path)
    for number in range(3):
        make_video(Path(f"videos/night{number}.avi"), 310, size=(48, 64), fps=10, seed=number)
    for number in range(8):
        make_video(Path(f"clips/{'ab'[number % 2]}/day{number // 2}/1.avi"), seed=9 + number)
    settings = read_file(find_videos([Path("videos")]), method, None, "smoke")
    settings.changed({"targets": {settings.name: {"seeds": [0]}}}).save()

    first = motion(tmp_path, f"pretrain videos --method {method}")
    networks = [*Path("results").glob("pretraining/**/model.pt")]
    expensive = [*networks, *Path("results").glob("encoding/**/*.h5")]
    inodes = [path.stat().st_ino for path in expensive]
    second = motion(tmp_path, f"pretrain videos --method {method} --labelled clips")

    assert "3 videos, as 9 clips" in first
    assert len([*Path("videos").iterdir()]) == 3
    assert sorted(Path("results").glob("pretraining/**/model.pt")) == sorted(networks)
    assert [path.stat().st_ino for path in expensive] == inodes
    export, predict = re.findall(r"^  motion ((?:export|predict) .*_classifier.*)", second, re.M)
    motion(tmp_path, export)
    motion(tmp_path, f"{predict.replace('NEW_CLIPS', 'clips')} -o predictions.csv")
    assert len(pd.read_csv("predictions.csv")) == 8


@pytest.mark.slow
@pytest.mark.release
def test_the_manuals_published_weights_start_the_network_and_the_baseline(folder, make_video):
    import torch
    from torchvision.models.video import r2plus1d_18

    for number in range(8):
        make_video(Path(f"clips/{'ab'[number % 2]}/day{number // 2}/1.avi"), seed=9 + number)
    block = next(text for text in re.findall(r"```yaml\n(.*?)```", PAGE, re.S) if "init_" in text)
    preset = yaml.safe_load(block)["presets"]["videos_pretrain"] | {"base": "smoke"}
    published = r2plus1d_18().state_dict()
    torch.save(published, preset["weights"]["kinetics"]["path"])
    small = {"backbones": {"appearance": "r2plus1d-18"}}
    settings = read_file(find_videos([Path("videos")]), "mosi", None, "smoke")
    edits = {"presets": {settings.name: preset | small}, "targets": {settings.name: {"seeds": [0]}}}
    settings.changed(edits).save()

    output = motion(folder, "pretrain videos --method mosi --labelled clips")

    assert {*pd.read_csv("results/videos_pretrain_leaderboard.csv")["method"]} == {
        "kinetics",
        "mosi",
    }
    assert "weights kinetics" in output
    stem = next(load_backbone("results/videos_mosi").parameters())
    assert torch.allclose(stem, published["stem.0.weight"], atol=0.02)


@pytest.mark.slow
def test_mosi_uses_every_photo(tmp_path):
    (tmp_path / "photos").mkdir()
    for number in range(12):
        pixels = np.random.default_rng(number).integers(0, 256, (40, 40 + number, 3), np.uint8)
        cv2.imwrite(str(tmp_path / f"photos/IMG_{number:04d}.jpg"), pixels)

    motion(tmp_path, "pretrain photos --method mosi --preset smoke")

    stored = load_stored_model(tmp_path / "results/photos_mosi/model.pt", "pretrain")
    assert stored.meta.notes["num_videos"] == "12"


@pytest.mark.slow
def test_hours_are_fitted_by_a_pilot_and_a_second_run_keeps_the_network(folder, monkeypatch, capfd):
    # Three times the preset's four steps, however fast or busy this machine is.
    monkeypatch.setattr("pipelines.cli.pretrain_hours.MAX_SCALE", 3)
    monkeypatch.setattr(launch, "START", (str(python_folder() / "python"), *launch.START[1:]))
    monkeypatch.setenv("PYTHONPATH", str(REPOSITORY))
    command = ["pretrain", "videos", "--method", "mosi", "--preset", "smoke"]

    main(build_parser().parse_args([*command, "--hours", "9"]))
    main(build_parser().parse_args(command))

    (steps,) = {path.resolve() for path in folder.glob("results/pretraining/**/steps.csv")}
    presets = yaml.safe_load(Path("videos_pretrain.yaml").read_text())["presets"]
    schedule = presets["videos_pretrain_fitted"]["pretraining"]["mosi"]["schedule"]
    assert len(pd.read_csv(steps)) == schedule["length"] == 12
    assert "recomputed" not in capfd.readouterr().err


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
        "videos_pretrain",
        "videos_pretrain_fitted",
    ]
    with pytest.raises(ConfigError, match="segment_seconds"):
        lowered(3)


def test_edits_of_the_target_are_kept(folder):
    videos, name = find_videos([Path("videos")]), "videos_pretrain"
    file, _ = for_few_videos(read_file(videos, "mosi", Path("videos"), ""), "mosi", 3)
    edits = {"targets": {name: {"preset": "gpu"}}}
    file.changed(edits | {"datasets": {f"{name}_labelled": {"splits": ["a", "b"]}}}).save()

    edited = read_file(videos, "mosi", None, "")

    target, _ = edited.resolved()
    assert (edited.values["presets"][target["preset"]]["base"], target["splits"]) == ("gpu", ["a"])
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
