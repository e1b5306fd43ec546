"""Each kind of leak is planted, and no command that prints a score may train on it."""

import json
import shutil
from pathlib import Path

import pandas as pd
import pytest
import yaml

from pipelines import evaluate
from pipelines.cli.extract_inputs import find_videos
from pipelines.cli.pretrain_settings import read_file
from pipelines.io.errors import PipelineError
from pipelines.io.parquet import read_columns, read_stamp
from pipelines.labs.events.tested_store import read_tested
from pipelines.models.weights import load_stored_model
from pipelines.video.datasets.labelled_videos import read_labelled_videos
from pipelines.video.datasets.manifest import read_manifest
from tests.encoders import write_image_network
from tests.films import copy_packets
from tests.workflow.test_pretrain import motion
from tests.workflow.test_recordings import write_recording

pytestmark = pytest.mark.slow

# By name: class, recording, mouse and role.
CLEAN = {f"clean{n}": f"{'ab'[n % 2]},day{n // 2},m{n // 2},train" for n in range(8)}
TESTED = {"test_a": "a,day7,m7,test", "test_b": "b,day8,m8,test"}
PLANTED = {
    "content": "a,day5,m5,train",
    "group": "b,day7,,train",
    "subject": "a,day6,m8,train",
    "unlabelled_group": ",day8,,unlabelled",
    "unlabelled_subject": ",day9,m7,unlabelled",
}
CLIPS = CLEAN | TESTED | PLANTED | {"unlabelled": ",day4,m4,unlabelled"}


def write_clips(make_video):
    for seed, name in enumerate(CLIPS):
        make_video(Path(f"clips/{name}.avi"), seed=seed)
    Path("clips/content.avi").unlink()
    copy_packets(Path("clips/test_a.avi"), Path("clips/content.avi"), 0)
    rows = (f"{name}.avi,{cells}\n" for name, cells in CLIPS.items())
    Path("clips/annotations.csv").write_text("video,label,group,mouse,split1\n" + "".join(rows))


def names(video_ids):
    return {video_id.rpartition("/")[2] for video_id in video_ids}


def is_pseudolabelled(path):
    return path.suffix == ".parquet" and {"first_frame", "label"} <= {*read_columns(path)}


def training_lists():
    """Yield the command and the videos of each tested training, from the inputs in its stamp."""
    networks = (path for path in Path("results").rglob("model.pt") if not path.is_symlink())
    stamps = [load_stored_model(path, "").stamp for path in networks]
    stamps += map(read_stamp, Path("results").glob("*/**/test.parquet"))
    for stamp in stamps:
        if json.loads(stamp["config"]).get("labels", {}).get("test_clips"):
            continue
        # `learn_classifiers` deletes its source; the student's teacher keeps the same classifier's.
        for path in filter(Path.exists, map(Path, json.loads(stamp["inputs"]))):
            command = stamp["module"].rpartition(".")[2]
            if path.parent.name == "splits" or path.stem == "manifest":
                usable = {video.video_id for video in read_manifest(path)}
                yield command, names(read_labelled_videos(path, "split1", usable, 0, 0).train)
            elif path.parent.name == "sources" or is_pseudolabelled(path):
                yield command, names(pd.read_parquet(path)["video_id"])


def test_no_score_rests_on_a_planted_leak(tmp_path, monkeypatch, make_video):
    monkeypatch.chdir(tmp_path)
    write_clips(make_video)
    preset = {
        "compare": ["motion_similarity", "motion_histogram"],
        "image_teacher": {"network": str(write_image_network(tmp_path / "images")), "side_px": 32},
    }
    target = {"preset": "smoke", "final_labels": "all", "leaderboard": ["motionfit", "mers"]}
    settings = {"datasets": {"clips": {"root": "clips"}}, "targets": {"clips": target}}
    Path("clips.yaml").write_text(yaml.safe_dump(settings | {"presets": {"smoke": preset}}))
    make_video(Path("videos/other.avi"), seed=99)
    shutil.copy("clips/test_a.avi", "videos/copy.avi")
    pretraining = read_file(find_videos([Path("videos")]), "mosi", None, "smoke")
    pretraining.changed({"targets": {pretraining.name: {"seeds": [0]}}}).save()

    output = motion(tmp_path, "train clips --student")
    motion(tmp_path, "make results/clips_leaderboard.csv --configfile clips.yaml")
    motion(tmp_path, "pretrain videos --method mosi --labelled clips")

    assert f"{len(PLANTED)} in split1" in output
    lists = [*training_lists()]
    assert {command for command, _ in lists} >= {
        *("classify_videos", "label_with_teacher", "train_teacher", "self_train", "distill_motion"),
        *("finetune", "pretrain_mosi"),
    }
    for command, videos in lists:
        assert videos >= {*CLEAN} or videos == {"other"}, command
        assert videos.isdisjoint([*PLANTED, *TESTED, "copy"]), command
    # The final model and its student are not tested, and get all labels.
    labelled = {name for name, cells in CLIPS.items() if "unlabelled" not in cells}
    targets = map(pd.read_parquet, Path("results/student/teacher").rglob("targets.parquet"))
    tested, final = sorted({frozenset(names(table["video_id"])) for table in targets}, key=len)
    assert (tested, final) == ({*CLEAN, "unlabelled"}, {*labelled, "unlabelled"})

    for model in ("results/clips_model", "results/clips_student"):
        with pytest.raises(PipelineError, match="not trained on"):
            evaluate(model, "clips")
    make_video(Path("grown/a/clean0.avi"), seed=50)
    shutil.copy("clips/subject.avi", "grown/a/renamed.avi")
    copy_packets(Path("clips/subject.avi"), Path("grown/a/remuxed.mkv"), 0)
    evaluation = evaluate("results/clips_student", "grown")
    assert (evaluation.num_trained_on, evaluation.confusion.to_numpy().sum()) == (2, 1)

    rows = ["video,start,end,label,subject"]
    for number, start in enumerate((3, 5, 7, 8)):
        write_recording(Path(f"days/{number}.avi"), start, start + 5)
        rows.append(f"{number}.avi,{start},{start + 5},jump,m{number // 2}")
    Path("days/annotations.csv").write_text("\n".join(rows))
    Path("days/study.yaml").write_text("independent: subject")
    settings = {"datasets": {"days": {"root": "days"}}, "targets": {"days": {"preset": "smoke"}}}
    Path("days.yaml").write_text(yaml.safe_dump(settings))

    motion(tmp_path, "train days")

    groups = [one.group for one in read_tested(Path("results/events/days/tested.parquet"))]
    assert groups[0] == groups[1] != groups[2] == groups[3]
