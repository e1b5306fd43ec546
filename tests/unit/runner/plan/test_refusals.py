"""Wrong names and settings end a run while it is planned, with the place and the choices."""

import re
from pathlib import Path

import pytest

from pipelines.io.errors import PipelineError
from pipelines.runner.plan import evaluation, figures, pretraining, tables, training, video

RUN = {"target": "smoke", "method": "random", "split": "split1", "seed": 0}
DETECTION = RUN | {"target": "action_smoke"}
PRETRAINED = {"preset": "smoke", "recipe": "vcop", "source": "demo_smoke.split1", "seed": 0}
TEACHER = {"preset": "smoke", "labels": "demo_smoke.split1", "modality": "flow", "seed": 0}
SCALES, SIZE = {"clips": {"crop_scales": [0.8]}}, {"clips": {"frame_size": [40, 50]}}
BOTH = {"reads": ["rgb", "flow"]}


UNKNOWN = [
    (evaluation.finetune, RUN | {"target": "smok"}, ["targets", "'smok'", "demo, "]),
    (evaluation.finetune, RUN | {"method": "nope"}, ["smoke", "'nope'", "random, "]),
    (evaluation.finetune, RUN | {"split": "split7"}, ["'split7'", "split1"]),
    (evaluation.finetune, DETECTION, ["action_smoke", "detections.parquet"]),
    (evaluation.detect_actions, RUN, ["boxes"]),
    (evaluation.detect_actions, DETECTION | {"method": "mars"}, ["'mars'"]),
    (video.decode_frames, {"preset": "smok"}, ["presets", "'smok'", "smoke"]),
    (video.probe_videos, {"dataset": "nope", "shard": ""}, ["datasets", "'nope'", "demo_smoke"]),
    (video.probe_videos, {"dataset": "demo_smoke", "shard": "0002-of-0002"}, ["num_shards"]),
    (pretraining.pretrain, PRETRAINED | {"recipe": "nope"}, ["'nope'", "vcop"]),
    (
        figures.draw_attention,
        {"target": "smoke", "protocol": "linear", "row": "modist", "other": "random"},
        ["protocol", "'linear'"],
    ),
    (figures.draw_table_curves, {"target": "smoke", "table": "mosi_table1"}, ["mosi_figure6"]),
]


@pytest.mark.slow
def test_an_unknown_name_gets_the_choices(make_plan):
    plan = make_plan()
    for make, wildcards, parts in UNKNOWN:
        with pytest.raises(PipelineError) as refusal:
            make(plan, *wildcards.values())

        assert [part for part in parts if part not in str(refusal.value)] == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "make", "wildcards", "place"),
    [
        ({"evaluation": SCALES}, evaluation.finetune, RUN | {"method": "mars"}, "evaluation.clips"),
        ({"evaluation": SIZE}, evaluation.finetune, RUN | {"method": "mars"}, "evaluation.clips"),
        ({"evaluation": SCALES}, evaluation.finetune, RUN, None),
        (SCALES, training.train_teacher, TEACHER, "clips"),
        (SCALES, training.train_teacher, TEACHER | {"modality": "rgb"}, None),
        (
            {"pretraining": {"vcop": SCALES | BOTH}},
            pretraining.pretrain,
            PRETRAINED,
            "pretraining.vcop.clips",
        ),
    ],
)
def test_clips_of_flow_are_not_resized(make_plan, preset, make, wildcards, place):
    plan = make_plan(presets={"smoke": preset})
    if place is None:
        make(plan, *wildcards.values())
        return

    with pytest.raises(PipelineError, match=re.escape(f"presets.smoke.{place}.")):
        make(plan, *wildcards.values())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "make", "wildcards"),
    [
        ("clips.crop_px=9999", training.train_teacher, TEACHER),
        ("pretraining.vcop.clips.crop_px=9999", pretraining.pretrain, PRETRAINED),
        (
            "pretraining.mosi.options.motion.source_px=20",
            pretraining.pretrain,
            PRETRAINED | {"recipe": "mosi"},
        ),
    ],
)
def test_a_crop_is_refused_only_for_the_method_that_takes_it(make_plan, setting, make, wildcards):
    plan = make_plan(set=[setting, "evaluation.clips.crop_px=28"])
    key, value = setting.split("=")

    evaluation.finetune(plan, *RUN.values())
    with pytest.raises(PipelineError, match=f"presets.smoke.{key}: .*{value}"):
        make(plan, *wildcards.values())


def test_a_missing_dataset_names_the_project_above_the_working_folder(make_plan, monkeypatch):
    (project := Path.cwd()).joinpath("config.yaml").touch()
    (project / "tables").mkdir()
    monkeypatch.chdir(project / "tables")

    with pytest.raises(PipelineError, match=f"config.yaml.*{re.escape(str(project))},"):
        tables.build_table(make_plan(), "ucf101", "table5")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "message"),
    [
        ({"splits": ["split1"]}, None),
        ({"splits": ["split1", "untested"]}, "expected test videos in split untested"),
        ({"splits": ["untrained"]}, "expected train videos in split untrained"),
        ({"splits": ["more"]}, "found 'more'; choices: split1, .* columns more"),
        (
            {"splits": ["split1"], "teacher_labels": {"dataset": "few", "split": "untrained"}},
            "targets.mine.teacher_labels: .*train",
        ),
        # A source needs no videos to test on.
        ({"splits": ["split1"], "source": ["few:untested"]}, None),
        ({"source": ["few:more"]}, "write few:SPLIT"),
        ({"dataset": "gone"}, "gone is not there: looked for folder"),
    ],
)
def test_a_target_has_videos_to_train_and_to_test_on(make_plan, tmp_path, target, message):
    (tmp_path / "few").mkdir()
    for name in "ab":
        (tmp_path / f"few/{name}.avi").touch()
    table = ["video,label,group,split1,untested,untrained,more"]
    table += ["a.avi,jump,g1,train,train,,", "b.avi,jump,g2,test,train,test,"]
    (tmp_path / "few/annotations.csv").write_text("\n".join(table) + "\n")
    few = {"adapter": "csv", "root": "few", "num_shards": 1}
    few["splits"] = ["split1", "untested", "untrained"]
    mine = {"preset": "smoke", "dataset": "few", "source": ["few"], "methods": ["motionfit"]}
    mine["teacher_labels"] = {"dataset": "few", "split": "same"}
    gone = {"adapter": "csv", "root": "gone", "splits": ["split1"]}
    plan = make_plan(datasets={"few": few, "gone": gone}, targets={"mine": mine | target})
    if message is None:
        assert tables.build_table(plan, "mine", "table5").made_from["runs"]
        return

    with pytest.raises(PipelineError, match=message):
        tables.build_table(plan, "mine", "table5")
