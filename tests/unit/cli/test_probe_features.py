import os
import shutil
import subprocess
import sys
from dataclasses import asdict
from pathlib import Path

import msgspec
import numpy as np
import pandas as pd
import pytest
import torch

from pipelines import evaluate, load_model
from pipelines.cli import probe_clips, probe_features
from pipelines.cli.main import build_parser, main
from pipelines.features.encoders.network_encoder import NetworkEncoder, load_network
from pipelines.io.code_loading import allowing_backbone
from pipelines.io.errors import ConfigError, DatasetError
from pipelines.io.file_identity import file_digest
from pipelines.models.heads import build_classifier
from pipelines.models.weights import ModelMeta, save_model
from pipelines.settings.clips import ClipConfig, FramesConfig
from pipelines.video.cut_segment import cut_segment
from pipelines.video.datasets.pretraining_videos import (
    FILE,
    PretrainingVideo,
    write_pretraining_videos,
)
from pipelines.video.probe_videos import part_of, probe_file
from pipelines.video.segments import segment_id
from tests.own_code import NET
from tests.simulated_cuda.machines import with_gpus

pytestmark = pytest.mark.slow

BACKBONE = "r2plus1d-tiny"
CLIPS = [f"{label}/day{day}/1.avi" for day in range(4) for label in "ab"]


def write_network(folder, seed, backbone=BACKBONE):
    clips = ClipConfig(num_frames=2, crop_px=16)
    stamp = {"config": msgspec.json.encode({"clips": clips}).decode(), "seed": "0"}
    state = build_classifier(backbone, 3, 0, 0.0, seed).state_dict()
    save_model(Path(folder, "model.pt"), ModelMeta(backbone, "rgb", 0), state, stamp)
    Path(folder, "frames.json").write_bytes(msgspec.json.encode(FramesConfig(size=(24, 32))))


def pretrain_on(*paths):
    videos = [PretrainingVideo(**asdict(probe_file(p)), root=str(p.parent)) for p in paths]
    write_pretraining_videos(
        Path("net", FILE), videos, {"model_digest": file_digest(Path("net/model.pt"))}
    )


def other_as_builtin():
    return load_network("builtin", Path("other/model.pt"), None, None)


def scored_groups(evaluation):
    return {*evaluation.predictions["group"]}


@pytest.fixture(autouse=True)
def project(tmp_path, make_video, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OPENBLAS_NUM_THREADS", "1")
    for seed, name in enumerate(CLIPS):
        make_video(Path("clips", name), num_frames=24, seed=seed)
    write_network("net", seed=1)
    write_network("other", seed=2)
    monkeypatch.setattr(probe_features, "Builtin", other_as_builtin)


def test_all_features_are_scored_on_the_same_folds(make_video, capsys):
    pretrain_on(make_video(Path("pool/x.avi"), seed=99))
    files = {*Path("clips").rglob("*")}

    for _ in range(2):  # The second run replaces the table.
        main(build_parser().parse_args(["evaluate", "net", "clips", "-o", "scored.csv"]))
    evaluation = evaluate(load_model("net"), "clips")

    table, scores = pd.read_csv("scored.csv"), evaluation.scores
    accuracy = (table["label"] == table["predicted"]).groupby(table["features"]).mean()
    assert [*scores.index] == ["net", "untrained", "builtin"]
    assert scores["accuracy"].to_dict() == pytest.approx(accuracy.to_dict())
    assert scores["gain"]["builtin"] == pytest.approx(accuracy["net"] - accuracy["builtin"])
    assert table.groupby("group")["split"].nunique().tolist() == [1] * 4
    assert table["features"].value_counts().tolist() == [len(CLIPS)] * 3
    assert evaluation.num_pretrained_on == 0
    assert f"{100 * evaluation.accuracy:.1f}" in capsys.readouterr().out
    assert {*Path("clips").rglob("*")} == files


@pytest.mark.parametrize("kind", ["copy", "converted", "named", "deleted copy"])
def test_a_group_that_the_pretraining_saw_is_not_tested(make_video, kind):
    clip, video = Path("clips", CLIPS[2]), Path("x.mp4")
    if kind == "converted":
        cut_segment(clip.parent, part_of(probe_file(clip), segment_id("1", 0, 24)), video)
    elif kind == "named":
        video = make_video(Path("day1.avi"), seed=99)
    else:
        shutil.copy(clip, video)
    pretrain_on(video)
    if kind == "deleted copy":
        video.unlink()

    evaluation = evaluate("net", "clips", new_clips=kind == "deleted copy")

    assert scored_groups(evaluation) == {"day0", "day2", "day3"}
    assert evaluation.num_pretrained_on == 2


@pytest.mark.parametrize("moved", [["net", "pool"], ["net"]])
def test_the_pretraining_videos_are_found_after_a_move(moved):
    clip, video = Path("clips", CLIPS[2]), Path("pool/x.mp4").absolute()
    for name in ("pool", "new"):
        Path(name).mkdir()
    cut_segment(clip.parent, part_of(probe_file(clip), segment_id("1", 0, 24)), video)
    pretrain_on(video)
    for name in moved:
        shutil.move(name, "new")

    assert scored_groups(evaluate("new/net", "clips")) == {"day0", "day2", "day3"}


@pytest.mark.parametrize("kind", ["moved", "replaced", "too many", "no record"])
def test_videos_that_cannot_be_searched_need_new_clips(make_video, monkeypatch, kind):
    pretrain_on(video := make_video(Path("pool/x.avi"), seed=99))
    if kind == "moved":
        Path("pool").rename("elsewhere")
    elif kind == "replaced":
        make_video(video, num_frames=30)
    elif kind == "too many":
        monkeypatch.setattr(probe_clips, "MAX_SEARCHED_VIDEOS", 0)
    else:
        Path("net", FILE).unlink()

    with pytest.raises(DatasetError, match="--new-clips"):
        main(build_parser().parse_args(["evaluate", "net", "clips"]))

    main(build_parser().parse_args(["evaluate", "net", "clips", "--new-clips", "-o", "all.csv"]))
    assert pd.read_csv("all.csv")["video"].nunique() == len(CLIPS)


def test_a_subject_that_the_pretraining_saw_is_not_tested():
    rows = [f"{name},{name[0]},{name[2:6]},m{max(1, int(name[5]))}" for name in CLIPS]
    Path("clips/annotations.csv").write_text("\n".join(["video,label,group,subject", *rows]))
    Path("clips/study.yaml").write_text("independent: subject")
    pretrain_on(Path("clips", CLIPS[0]))

    assert scored_groups(evaluate("net", "clips")) == {"day2", "day3"}


def test_a_pretraining_on_all_clips_is_refused():
    pretrain_on(*(Path("clips", name) for name in CLIPS))

    with pytest.raises(DatasetError, match="--labelled"):
        evaluate("net", "clips")


def test_the_users_split_is_followed_without_a_record_or_a_download(monkeypatch):
    def offline():
        raise ConfigError("no connection")

    monkeypatch.setattr(probe_features, "Builtin", offline)
    rows = [f"{n},{n[0]},{n[2:6]},{'test' if 'day3' in n else 'train'}" for n in CLIPS]
    Path("clips/annotations.csv").write_text("\n".join(["video,label,group,split1", *rows]))
    Path("clips", CLIPS[0]).write_text("damaged")

    evaluation = evaluate("net", "clips", new_clips=True)

    assert scored_groups(evaluation) == {"day3"}
    assert [*evaluation.scores.index] == ["net", "untrained"]
    assert evaluation.num_pretrained_on is None
    assert [*evaluation.skipped] == [f"clips/{CLIPS[0]}"]


def test_events_are_clips_and_a_pretraining_recording_is_not_tested(make_video):
    videos = [make_video(Path(f"days/{n}.avi"), num_frames=36, seed=20 + n) for n in range(3)]
    rows = [f"{video.name},{row}" for video in videos for row in ("0,1,run", "1.5,3,rest")]
    Path("days/events.csv").write_text("\n".join(["video,start,end,label", *rows]))
    pretrain_on(videos[0])

    table = evaluate("net", "days").predictions.query("features == 'net'")

    assert sorted(table[["group", "start_frame", "end_frame"]].to_numpy().tolist()) == [
        [group, *frames] for group in "12" for frames in ([0, 12], [18, 36])
    ]


def test_the_probe_embeds_each_clip_once(monkeypatch):
    first = evaluate("net", "clips", new_clips=True)
    monkeypatch.setattr(NetworkEncoder, "encode", None)

    pd.testing.assert_frame_equal(evaluate("net", "clips", new_clips=True).scores, first.scores)


def test_vectors_of_an_edited_backbone_are_not_reused():
    code = "net.py:build"
    Path("net.py").write_text(NET)
    with allowing_backbone(code, {code: (2, 16)}):
        write_network("own", 1, code)

    def run(command):
        main(build_parser().parse_args([*command.split(), "--backbone", code]))

    commands = [
        f"embed own clips/{CLIPS[0]} -o t.parquet",
        f"embed own clips/{CLIPS[0]} --every 1s -o arrays/",
        f"search own clips/{CLIPS[1]} --in t.parquet -o hits.csv",
    ]
    for command in commands:
        run(command)
    run("evaluate own clips --new-clips")
    Path("net.py").write_text(NET.replace("ReLU", "Tanh"))

    for command in commands:
        with pytest.raises(ConfigError, match="--backbone"):
            run(command)
    run("evaluate own clips --new-clips")
    cached = {np.load(file).tobytes() for file in Path("scratch/probe").iterdir()}
    assert load_model("own", backbone=code).embed(f"clips/{CLIPS[0]}").tobytes() in cached
    Path("net.py").write_text(NET)
    run(commands[0])


def test_our_table_is_scored_like_its_network_without_the_clips_that_it_saw(make_video):
    pretrain_on(Path("clips", CLIPS[2]))
    main(build_parser().parse_args(["embed", "net", "clips", "-o", "t.parquet"]))

    main(build_parser().parse_args(["evaluate", "t.parquet", "clips", "-o", "scored.csv"]))

    table, direct = pd.read_csv("scored.csv"), evaluate("net", "clips").predictions
    columns = ["video", "split", "predicted"]
    assert table.query("features == 't.parquet'")[columns].to_numpy().tolist() == (
        direct.query("features == 'net'")[columns].to_numpy().tolist()
    )
    Path("net").rename("moved")
    with pytest.raises(DatasetError, match="new_clips"):
        evaluate("t.parquet", "clips")
    make_video(Path("clips", CLIPS[0]), num_frames=24, seed=50)
    with pytest.raises(DatasetError, match=CLIPS[0]):
        evaluate("t.parquet", "clips", new_clips=True)


@pytest.mark.parametrize("start", ["", "clips/"])
def test_another_programs_table_is_compared_with_builtin(start):
    vectors = [[float(name[0] == "a"), 0.1 * number] for number, name in enumerate(CLIPS)]
    table = pd.DataFrame({"video": [start + name for name in CLIPS], "embedding": vectors})
    table.to_parquet("t.parquet")

    evaluation = evaluate("t.parquet", "clips")

    assert (evaluation.accuracy, evaluation.num_pretrained_on) == (1, None)
    assert [*evaluation.scores.index] == ["t.parquet", "builtin"]
    faults = [[*vectors[:-1], last] for last in ([1.0], [1.0, float("nan")], None)]
    unfit = [table[1:], pd.concat([table, table]), table[["video"]], table.assign(embedding="x")]
    for other in (*unfit, *(table.assign(embedding=column) for column in faults)):
        other.to_parquet("t.parquet")
        with pytest.raises((ConfigError, DatasetError), match="parquet"):
            evaluate("t.parquet", "clips")


def test_a_pretrained_network_is_exported_to_onnx():
    import onnxruntime

    main(build_parser().parse_args(["export", "net", "--format", "onnx"]))

    encoder = load_model("net", "cpu")
    frames = np.random.default_rng(0).integers(0, 256, (3, 2, 24, 32, 3), np.uint8)
    (embedding,) = onnxruntime.InferenceSession("net/model.onnx").run(None, {"frames": frames})
    (transform,) = encoder.backbone.transforms()
    expected = encoder.backbone.score_clips(transform(torch.from_numpy(frames))).embedding
    np.testing.assert_allclose(embedding, expected, atol=1e-3)


def test_a_gpu_gets_several_videos_at_once():
    code = f"""
import numpy as np
from pipelines import load_model
encoder, sizes = load_model("net", "cuda"), []
encoder.backbone.network.backbone.register_forward_hook(lambda *call: sizes.append(len(call[2])))
rows = [*encoder.results(["missing.avi", *(f"clips/{{name}}" for name in {CLIPS})])]
np.save("whole.npy", [row.embedding for row in rows[1:]])
np.save("windows.npy", [row.embedding for row in encoder.timeline("clips/{CLIPS[0]}", 0.2)])
print(max(sizes))
"""
    gpu = with_gpus(os.environ, "RTX 4090")

    num_clips = int(subprocess.check_output([sys.executable, "-c", code], env=gpu))

    encoder, paths = load_model("net", "cpu"), [Path("clips", name) for name in CLIPS]
    windows = [row.embedding for row in encoder.timeline(paths[0], 0.2)]
    assert num_clips > encoder.backbone.config.test.num_clips
    np.testing.assert_allclose(np.load("whole.npy"), encoder.embed(paths), atol=1e-4)
    np.testing.assert_allclose(np.load("windows.npy"), windows, atol=1e-4)


def test_clips_too_short_to_be_found_need_their_groups_or_a_statement(make_video):
    for seed, name in enumerate(CLIPS):
        make_video(Path("clips", name), num_frames=6, seed=seed)
    for seed, name in enumerate(["pool/other.avi", "pool/day0.avi"]):
        make_video(Path(name), num_frames=60, seed=20 + seed)
    pretrain_on(Path("pool/other.avi"))

    with pytest.raises(DatasetError, match="new_clips"):
        evaluate("net", "clips")
    assert len(scored_groups(evaluate("net", "clips", new_clips=True))) == 4

    pretrain_on(Path("pool/other.avi"), Path("pool/day0.avi"))
    assert scored_groups(evaluate("net", "clips")) == {"day1", "day2", "day3"}


def test_the_summary_names_an_untested_class_and_uses_the_groups_of_ucf101(make_video, capsys):
    names = [(label, group, clip) for label in "AB" for group in (1, 2, 3) for clip in (1, 2)]
    for seed, (label, group, clip) in enumerate([*names, ("Rare", 1, 1), ("Rare", 1, 2)]):
        make_video(Path(f"ucf/{label}/v_{label}_g0{group}_c0{clip}.avi"), seed=seed)

    main(build_parser().parse_args(["evaluate", "other", "ucf", "--new-clips", "-o", "out.csv"]))

    assert "Rare" in capsys.readouterr().out
    folds = pd.read_csv("out.csv").groupby("group")["split"].nunique()
    assert folds.to_dict() == {f"{label}_g0{group}": 1 for label, group, _ in names}
