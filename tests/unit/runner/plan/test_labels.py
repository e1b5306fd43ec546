"""All rows of a table get the same labels, whatever the preset."""

from collections import defaultdict
from functools import cache

import msgspec
import pytest

from pipelines.runner.plan.runs import runs, validated_roles
from pipelines.runner.plan.stage import ADDRESS
from pipelines.runner.plan.table_rows import definition, row_settings
from pipelines.runner.plan.tables import build_table
from pipelines.settings.methods import METHODS, ROWS_WITHOUT_NETWORK, TEACHERS, transfer_method
from pipelines.settings.training import LabelsConfig
from pipelines.video.datasets.labelled_videos import read_labelled_videos
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from tests.unit.runner.plan.conftest import ROOT
from tests.workflow.workspace import write_ucf101

PRESETS = sorted(path.stem for path in ROOT.glob("workflow/presets/*.yaml"))
BUDGET = {"labels": {"groups_per_class": 4}}
FACTS = (0, 1.0, 12.0, 24, 32, 12, 9, "checksum")
VIDEOS = [
    ProbedVideo(f"{label}{n}", "x.avi", label, f"g{n // 5}", {"split1": "train"}, *FACTS)
    for label in ("jump", "run")
    for n in range(60)
]


@pytest.fixture(scope="module")
def labelled_videos(tmp_path_factory):
    path = tmp_path_factory.mktemp("labels") / "manifest.parquet"
    write_manifest(path, VIDEOS, {})
    ids = {video.video_id for video in VIDEOS}
    return cache(lambda held, labels: read_labelled_videos(path, "split1", ids, held, 0, labels))


def label_settings(plan, target, method, role):
    """Yield the validation fraction and label budget of each job of a run that reads labels."""
    for run in runs(plan, target, [method], role):
        for address in plan.stages.with_earlier(ADDRESS.findall(run.predictions)):
            settings = plan.stages[address].settings
            labels = settings.get("labels") or settings.get("recipe", {}).get("labels")
            if labels or settings.get("role") == "validation":
                held = 0.0 if settings.get("role") == "test" else settings["validation"]["fraction"]
                yield held, msgspec.convert(labels or {}, LabelsConfig)


def distinct_rows(plan):
    """Yield (target, method) of all tables' rows, once for each way of getting labels."""
    seen = set()
    for table in plan.tables:
        for row in definition(plan, table, "demo").rows:
            keys = [key for key in row.values if "labels" in key or key.startswith("validation")]
            is_special = row.method in (*TEACHERS, *ROWS_WITHOUT_NETWORK)
            kind = (
                is_special and row.method,
                transfer_method(row.method).teacher,
                row.protocol,
                *keys,
            )
            if kind not in seen and not row.on_encoder and "weights" not in row.values:
                seen.add(kind)
                preset = row_settings(plan, "demo", table, row).preset
                yield plan.target_with("demo", preset), row.method


@pytest.mark.slow
@pytest.mark.parametrize("preset", PRESETS)
def test_rows_with_one_budget_get_the_same_labels(make_plan, labelled_videos, preset):
    plan = make_plan(presets={preset: BUDGET}, targets={"demo": {"preset": preset}})
    headline = [("demo", method) for method in (*plan.settings.methods(preset), *TEACHERS)]
    labelled, validated = defaultdict(set), defaultdict(set)

    for target, method in (*headline, *distinct_rows(plan)):
        clips = plan.setting(plan.preset(target), "evaluation.clips")
        if method == "mars" and clips["crop_scales"]:
            continue  # Refused, since flow can't be resized.
        budget = plan.labels(plan.preset(target))
        for role in ("test", "validation"):
            for held, labels in label_settings(plan, target, method, role):
                videos = labelled_videos(held, labels)
                labelled[budget].add(frozenset([*videos.train, *videos.validation]))
                validated[budget, held].add(frozenset(videos.validation))

    assert {len(choices) for choices in (*labelled.values(), *validated.values())} == {1}
    assert [len(ids) for ids in labelled[plan.labels(preset)]] == [2 * 4 * 5]


@pytest.mark.slow
@pytest.mark.parametrize("table", ["label_efficiency", "table1"])
@pytest.mark.parametrize(("split", "is_tested"), [("same", True), ("split1", False)])
def test_no_teacher_is_scored_on_its_training_videos(make_plan, tmp_path, table, split, is_tested):
    write_ucf101(tmp_path / "data/ucf101")
    target = {"source": ["ucf101"], "splits": ["split2"], "teacher_labels": {"split": split}}
    plan = make_plan(targets={"ucf101": target})

    rows = build_table(plan, "ucf101", table).settings["rows"]

    assert any(row["runs"] for row in rows if row["method"] in TEACHERS) == is_tested


def test_one_labelled_recording_leaves_no_validation_set(make_plan):
    def roles(count):
        preset = {"labels": {"groups_per_class": count}, "validation": {"fraction": 0.25}}
        return validated_roles(make_plan(presets={"demo": preset}), "demo")

    assert (roles(1), roles(4)) == (["test"], ["test", "validation"])


@pytest.mark.slow
def test_only_jobs_whose_labels_differ_from_release_0_5_are_repeated(make_plan):
    def repeated(**preset):
        plan = make_plan(presets={"demo": preset})
        runs(plan, "demo", [*METHODS, "motion_similarity"])
        return {s.command for s in plan.stages.values() if "label_version" in s.made_from}

    held = {"fraction": 0.25}
    assert repeated(validation=held) == set()
    assert repeated(**BUDGET) == {"classify_videos"}
    assert repeated(**BUDGET, validation=held) == {"classify_videos", "finetune", "train_teacher"}


def test_table_5_says_so_if_only_fine_tuning_has_a_budget(make_plan):
    def remarks(preset):
        table = build_table(make_plan(presets={"demo": preset}), "demo", "table5").settings
        return " ".join(table["scope"]["differences"])

    assert "different labels" in remarks({"evaluation": BUDGET})
    assert "different labels" not in remarks(BUDGET)
