from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.models.encoder_files import read_config
from pipelines.runner.plan.classifiers import classify_videos, describe_motion, matches
from pipelines.runner.plan.runs import compared
from pipelines.runner.plan.tables import build_table
from pipelines.runner.plan.web_pages import build_page
from tests.workflow.workspace import write_ucf101

SHARD = "labelled", "demo_smoke", "0000-of-0002"


def test_motion_features_have_a_crop_and_shared_matches(make_plan):
    plan = make_plan()

    settings = describe_motion(plan, *SHARD).settings
    address = classify_videos(plan, "smoke", "motion_similarity", "split1", 0, "test")

    assert (settings["motion_height"], settings["moving_part"]) == (60, True)
    assert matches(plan, address)


def first_methods(make_plan, encoder, **config):
    smoke = {"compare": ["motion_and_looks", "motion_histogram"], "looks": encoder}
    plan = make_plan(presets={"smoke": smoke}, **config)
    methods = [str(row["method"]) for row in compared(plan, "smoke")]
    return methods, build_page(plan, "smoke").settings["without_looks"]


def test_a_mistyped_folder_of_the_encoder_is_refused(make_plan):
    Path("my_dino").mkdir()
    Path("my_dino/config.json").write_text("{}")
    with pytest.raises(ConfigError, match="did you mean 'my_dino'"):
        first_methods(make_plan, "my_dinno")
    with pytest.raises(ConfigError, match="model_type"):
        read_config("my_dino")


def test_the_method_does_not_depend_on_whether_the_encoder_can_be_downloaded(make_plan):
    # Only the first encoder is cached, and tests run offline.
    for encoder in ("facebook/dinov2-small", "facebook/dinov2-base"):
        assert first_methods(make_plan, encoder) == (["motion_and_looks", "motion_histogram"], "")


def test_without_an_encoder_the_method_uses_motion_only_and_the_report_says_so(make_plan):
    methods, reason = first_methods(make_plan, "")

    assert methods == ["motion_similarity", "motion_histogram"]
    assert "presets.smoke.looks" in reason


def test_a_dry_run_lists_rows_of_an_uncached_encoder_as_missing(make_plan):
    plan = make_plan(targets={"smoke": {"encoder": "facebook/vjepa2-vitl-fpc64-256"}})

    rows = build_table(plan, "smoke", "encoders").settings["rows"]

    assert any("facebook/vjepa2" in row["unavailable"] for row in rows)


@pytest.mark.slow
@pytest.mark.parametrize("source", [["ucf101"], ["ucf101", "pool"]])
def test_a_student_repeats_the_default_runs_only_if_they_have_unlabelled_clips(make_plan, source):
    write_ucf101(Path("data/ucf101"))
    datasets, addresses = {"pool": {"root": "data/ucf101", "labels": "none"}}, set()
    for student in (False, True):
        targets = {"ucf101": {"source": source, "student": student}}
        plan = make_plan(datasets=datasets, targets=targets)
        addresses.add(classify_videos(plan, "ucf101", "motion_similarity", "split1", 0, "test"))

    assert len(addresses) == (2 if "pool" in source else 1)
