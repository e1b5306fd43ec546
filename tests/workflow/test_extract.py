"""The commands of docs/extract.md, and the refusals before any flow or tracking."""

import re
import shlex
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cv2
import numpy as np
import pandas as pd
import pytest
import yaml

from pipelines import load_artifact
from pipelines.cli.extract_inputs import find_videos
from pipelines.cli.extract_settings import (
    dataset_name,
    updated_settings,
)
from pipelines.cli.main import build_parser, main
from pipelines.features.artifacts.fisher_table import is_fisher_table
from pipelines.features.artifacts.image_folder import ImageFolder
from pipelines.features.flow.methods import build_flow
from pipelines.io.errors import ConfigError
from pipelines.runner.datasets import catalog
from pipelines.settings.motion import FlowConfig, RaftParameters
from pipelines.video.decoding import VideoReader
from pipelines.video.video_files import find_video_files
from tests.unit.features.flow.test_reach import pan
from tests.workflow.workspace import REPOSITORY, Workspace

PAGE = (REPOSITORY / "docs/extract.md").read_text("utf-8")


def save_settings(*arguments):
    file = updated_settings(*arguments, None)
    file.save()
    return file.path


def run_shown(folder, beginning):
    """Run the page's commands with this beginning, and return their output."""
    lines = re.findall(f"^motion ({beginning}.*)", PAGE, re.MULTILINE)
    assert lines
    output = ""
    for line in lines:
        answer = Workspace(folder, REPOSITORY, {}).execute(
            ["pipelines.cli.main", *shlex.split(line)]
        )
        assert answer.returncode == 0, answer.stdout
        output += answer.stdout
    return output


@pytest.mark.slow
def test_images_follow_their_videos(tmp_path, make_video):
    for name in ("a/b.avi", "a/b.mp4", "a/b_proxy.mp4"):
        make_video(tmp_path / "videos" / name, num_frames=7)
    (tmp_path / "videos/broken.mp4").write_text("no video")
    videos = sorted((tmp_path / "videos").rglob("*"))

    output = run_shown(tmp_path, "extract (?:flow|frames|edges) videos/ -o")

    assert all(name in output for name in ("a/b.mp4", "b_proxy.mp4", "broken.mp4", "above 256"))
    assert sorted((tmp_path / "videos").rglob("*")) == videos
    counts = [len([*tmp_path.glob(f"{name}/a/b/*.jpg")]) for name in ("out", "frames", "edges")]
    assert counts == [7 + 2 * 6, 7, 2]
    times = {path: path.stat().st_mtime for path in tmp_path.glob("results/images/**/*.h5")}
    make_video(tmp_path / "videos/c,5%.avi", num_frames=3)
    run_shown(tmp_path, "extract flow videos/ -o")
    assert (tmp_path / "out/flow_list.txt").read_text() == "a/b 6\nc,5% 2\n"
    assert times == {path: path.stat().st_mtime for path in times}
    shutil.rmtree(tmp_path / "results/images")
    run_shown(tmp_path, "extract flow videos/ -o")
    assert any(tmp_path.glob("results/images/**/*.h5"))


@pytest.mark.slow
def test_a_test_set_gets_the_encoder_of_its_training_set(tmp_path, monkeypatch, smoke):
    monkeypatch.chdir(tmp_path)
    clips = sorted(smoke.folder.glob("results/data/demo_smoke/videos/**/*.avi"))[:3]
    for name, copied in (("videos", clips), ("test_videos", clips[:1])):
        Path(name).mkdir()
        for number, clip in enumerate(copied):
            Path(name, f"{number}.avi").write_bytes(clip.read_bytes())
        quick = {"encoding.gmm.num_components": 2, "trajectories.people.detector": "none"}
        save_settings(dataset_name(Path(name)), Path(name), len(copied), quick)

    run_shown(tmp_path, "extract fisher")

    train, test = (pd.read_csv(name, index_col="video") for name in ("train.csv", "test.csv"))
    assert train.shape == (3, 2000)
    assert len([*Path("logs").glob("*/encode_fisher/*.log")]) <= 4  # No shard was empty.
    assert not any(Path("results/trajectories/tracks").glob("*/*/*.h5"))  # They could fill a disk.
    pd.testing.assert_frame_equal(test, train[:1])
    assert is_fisher_table(Path("train.csv"))  # So the next run may replace it.
    Path("videos/2.avi").unlink()
    answer = Workspace(tmp_path, REPOSITORY, {}).execute(
        ["pipelines.cli.main", "extract", "fisher", "test_videos", "-o", "test.csv"]
    )
    assert Path("test.csv").read_text().count("\n") == 2
    assert "train.csv" in answer.stdout  # Its encoder is outdated.


@pytest.mark.slow
def test_a_table_has_made_what_the_targets_list(smoke, tmp_path, monkeypatch):
    work = smoke.copy(tmp_path / "work")
    shown = re.findall(r"^motion make (\S+)$", PAGE, re.MULTILINE)
    files = [*shown, *(shown[0].replace("flow", kind) for kind in ("frames", "features"))]
    assert work.counts(*files) == {"index_artifact": 4}

    work.make(*files)

    monkeypatch.chdir(work.folder)
    exec(re.search(r"```python\n(from pipelines.*?)```", PAGE, re.DOTALL)[1], {})
    flow, labels, frames, features = map(load_artifact, files)
    assert {*labels} < {*features} == {*frames} == {*flow}
    for video_id in labels:
        assert len(frames[video_id]) == len(flow[video_id]) + 1
        assert len(labels[video_id]) == len(features[video_id])
        np.testing.assert_equal(labels.frame_ranges(video_id), features.frame_ranges(video_id))
        np.testing.assert_equal(flow.read(video_id, 1, 3), flow[video_id][1:3])
    next(Path("results/motion/flow/smoke/demo_smoke").glob("*.h5")).resolve().unlink()
    assert work.counts(files[0]) == {"extract_flow": 1, "index_artifact": 1}


@pytest.mark.slow
@pytest.mark.release
def test_an_importing_workflow_reads_the_current_shards(tmp_path, make_video):
    make_video(tmp_path / "videos/a.avi", num_frames=3)
    rules = re.search(r"```snakemake\n(.*?)```", PAGE, re.DOTALL)[1]
    rules = rules.replace("../motion", REPOSITORY.as_posix())
    rules += """
rule shard:
    input: "results/frames/paper/mine/index.parquet"
    output: "shard.h5"
    shell: "cp results/frames/paper/mine/shard-*.h5 {output}"
"""
    results = []
    for size in ([24, 32], [48, 64], [24, 32]):
        presets = {"paper": {"frames": {"size": size}}}
        text = rules.replace('{"datasets"', f'{{"presets": {presets}, "datasets"')
        (tmp_path / "Snakefile").write_text(text)
        files = ["mean_speed.txt", "shard.h5"]
        answer = Workspace(tmp_path, REPOSITORY, {}).execute(["snakemake", *files, "--cores", "1"])
        assert answer.returncode == 0, answer.stdout
        results.append([(tmp_path / name).read_bytes() for name in files])

    for first, second, third in zip(*results, strict=True):
        assert first == third != second


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "message"),
    [
        ("clustering/clusters/paper/mine.all.flow.seed0/mine.all/pseudolabels.parquet", "labels"),
        ("artifacts/paper/mine/features.parquet", "teacher"),
        ("clustering/vectors/paper/mine.all/clusters.h5", "num_clusters"),
        ("motion/flow/paper/mine/index.parquet", "results/artifacts/"),
    ],
)
def test_a_request_is_refused_before_any_job(workspace, make_video, path, message):
    work = workspace(datasets={"mine": {"root": "videos", "labels": "none"}})
    make_video(work.folder / "videos/a.avi")

    answer = work.snakemake(f"results/{path}", "--cores", "1")

    assert answer.returncode
    assert message in answer.stdout
    assert not any(work.folder.glob("results/**/*.parquet"))


@pytest.mark.parametrize(
    "line",
    [
        *("flow videos videos/a.avi", "flow videos -o videos/out", "frames videos --method raft"),
        *("flow videos --fit-on videos", "fisher videos --size 64", "fisher videos -o out"),
        *("fisher videos -o labels.csv", "edges videos --format flo", "flow videos --preview"),
        *("flow labels.csv -o out", "flow 1.png 2.png", "fisher list.txt"),
    ],
)
def test_bad_options_write_nothing(tmp_path, monkeypatch, make_video, line):
    monkeypatch.chdir(tmp_path)
    make_video(tmp_path / "videos/a.avi")
    Path("labels.csv").write_text("video,fisher_0,label\n")
    Path("list.txt").write_text("videos/a.avi\n" * 100)
    for name in ("1.png", "2.png"):
        cv2.imwrite(name, np.zeros((32, 32), np.uint8))
    before = sorted(tmp_path.rglob("*"))

    with pytest.raises(ConfigError):
        main(build_parser().parse_args(["extract", *line.split()]))

    assert sorted(tmp_path.rglob("*")) == before


def test_namesakes_keep_their_own_settings(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    sizes = {Path("train/clips"): 64, Path("test/clips"): "original"}
    for folder, size in sizes.items():
        folder.mkdir(parents=True)
        save_settings(dataset_name(folder), folder, 3, {"motion.images.size": size})

    for folder, size in sizes.items():
        path = save_settings(dataset_name(folder.absolute()), folder, 3, {})
        preset = yaml.safe_load(path.read_text())["presets"][path.stem]
        assert preset["motion"]["images"]["size"] == size


def extract_flow(folder, *options):
    command = ["pipelines.cli.main", "extract", "flow", *options, "-o", "out"]
    answer = Workspace(folder, REPOSITORY, {}).execute(command)
    assert answer.returncode == 0, answer.stdout
    return answer.stdout


@pytest.mark.slow
def test_only_videos_whose_flow_is_lost_are_named(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, step_px in (("slow", 1), ("fast", 16)):
        Path("videos", name).mkdir(parents=True)
        for number, frame in enumerate(pan([step_px] + [1] * 6)):
            cv2.imwrite(f"videos/{name}/{number}.jpg", frame)

    output = extract_flow(tmp_path, "videos", "--method", "tvl1")
    assert "fast (1 of 7" in output
    assert "slow" not in output
    assert "fast (" not in extract_flow(tmp_path, "videos", "--method", "tvl1-dis")


@pytest.mark.slow
def test_parallel_commands_write_their_own_videos(tmp_path, make_video):
    paths = [make_video(tmp_path / f"videos/{n}.avi", num_frames=n) for n in (3, 4, 5)]

    with ThreadPoolExecutor() as pool:
        [*pool.map(lambda path: extract_flow(tmp_path, str(path), "--method", "dis"), paths)]

    assert (tmp_path / "out/flow_list.txt").read_text() == "3 2\n4 3\n5 4\n"


def write_frames(folder, extension):
    folder.mkdir(parents=True)
    scene = cv2.resize(np.random.default_rng(0).integers(0, 256, (6, 10, 3), np.uint8), (84, 48))
    for number in range(8):
        cv2.imwrite(str(folder / f"{number}.{extension}"), scene[:, number : number + 64])


def test_inputs_are_files_frames_or_the_working_folder(tmp_path, monkeypatch, make_video):
    monkeypatch.chdir(tmp_path)
    for name in ("a.avi", "day/b.avi", "results/c.avi", "out/a/flow.preview.mp4"):
        make_video(Path(name))
    for name in ("day/masks.png", "stills/first.png", "stills/out/extracted.jpg"):
        write_frames(Path(name).with_suffix(""), name[-3:])
    Path("stills/out/.motion/images").mkdir(parents=True)

    def listed(*paths):
        videos = find_videos([*map(Path, paths)])
        return sorted((videos.root / file).as_posix() for file in videos.files.values())

    assert listed(".") == listed("day/b.avi", "a.avi", "./a.avi") == ["a.avi", "day/b.avi"]
    assert listed("day") == ["day/b.avi"]
    assert listed("day/masks") == ["day/masks"]
    monkeypatch.chdir("stills")
    assert listed(".") == ["first"]
    write_frames(Path("shot"), "jpg")
    write_frames(Path("shot/masks"), "png")
    assert listed(".") == listed("shot") == ["shot"]
    stanza = {"adapter": "folder", "root": "shot", "files": ["masks"]}
    assert [video.path for video in catalog.list_videos("a", stanza).videos] == ["masks"]


def test_extracted_images_are_videos_only_without_their_originals(tmp_path):
    for name in ("data/raw/a", "data/raw/small/a", "data/beside/a", "data/others/b"):
        write_frames(tmp_path / name, "jpg")
    for out, root in (("raw/small", "data/raw"), ("beside", "data/raw"), ("others", ".")):
        ImageFolder(tmp_path / "data" / out, "mine", tmp_path / root, "frame_images").claim([])

    def listed(root):
        return [video.path for video in find_video_files(tmp_path / root)]

    assert listed("data") == ["others/b", "raw/a"]
    assert listed("data/raw") == listed("data/raw/small") == listed("data/beside") == ["a"]


@pytest.mark.slow
def test_float_flow_and_previews_of_single_videos(tmp_path, monkeypatch, make_video):
    monkeypatch.chdir(tmp_path)
    make_video(Path("clip.mp4"), num_frames=4, size=(50, 70))
    write_frames(Path("scene"), "png")

    def solve(video):
        with VideoReader(Path(video), None) as reader:
            return np.array([*build_flow("dis", FlowConfig(), RaftParameters())[0](reader)])

    run_shown(tmp_path, "extract flow clip.mp4")
    fields = [cv2.readOpticalFlow(str(path)) for path in sorted(Path("out/clip").glob("*.flo"))]
    np.testing.assert_equal(np.moveaxis(fields, -1, 1), solve("clip.mp4"))
    (artifact,) = map(load_artifact, Path().glob("results/artifacts/*/*/flow_images.parquet"))
    np.testing.assert_equal([*artifact.values()], [solve("clip.mp4")])
    with VideoReader(Path("out/clip/flow.preview.mp4"), None) as reader:
        assert [frame.shape for frame in reader] == [(50, 140, 3)] * 3

    stored = {path: path.stat().st_mtime for path in Path().glob("results/images/**/*.h5")}
    extract_flow(tmp_path, "clip.mp4", "--format", "npy")
    assert stored == {path: path.stat().st_mtime for path in Path().glob("results/images/**/*.h5")}
    np.testing.assert_equal(np.load("out/clip/flow_00001.npy"), fields[0])

    extract_flow(tmp_path, "scene")
    np.testing.assert_equal(
        np.load("out/scene/flow_00007.npy"), np.moveaxis(solve("scene")[6], 0, -1)
    )
    assert np.median(solve("scene")[:, 0]) == pytest.approx(-1, abs=0.1)
    assert Path("out/float_flow_list.txt").read_text() == "clip 3\nscene 7\n"

    extract_flow(tmp_path, "clip.mp4", "scene", "--size", "32")
    assert sorted(path.suffix for path in Path("out/clip").iterdir()) == [".jpg"] * 4 + [".npy"] * 3


def test_a_folder_that_has_outgrown_its_shards_is_told_a_better_number(
    tmp_path, monkeypatch, caplog
):
    monkeypatch.chdir(tmp_path)
    save_settings("a_extract", Path("a"), 3, {})
    assert not caplog.records

    save_settings("a_extract", Path("a"), 20_000, {})

    assert "num_shards" in caplog.text
