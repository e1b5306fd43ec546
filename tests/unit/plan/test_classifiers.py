import json
from pathlib import Path

import pytest

from pipelines.io.errors import ConfigError
from pipelines.models.encoder_files import read_config
from pipelines.plan.classifiers import classify_videos, describe_motion, matches
from pipelines.plan.runs import compared
from pipelines.plan.web_pages import build_page
from pipelines.video.probed_files import write_problems

SHARD = "labelled", "demo_smoke", "0000-of-0002"


@pytest.mark.parametrize(
    ("stored", "expected"),
    [(None, (60, True)), ({"motion_height": 60}, (60, False)), ({"ids": []}, (120, False))],
)
def test_all_motion_of_a_project_is_described_alike(make_plan, stored, expected):
    plan = make_plan()
    if stored is not None:
        done = Path("results/descriptors/unlabelled/pool/skipped/shard-0000-of-0001.parquet")
        done.parent.mkdir(parents=True)
        write_problems(done, [], {"config": json.dumps(stored)})

    settings = describe_motion(plan, *SHARD).settings
    assert (settings["motion_height"], settings["moving_part"]) == expected


@pytest.mark.parametrize(("height", "is_compared_once"), [(60, True), (120, False)])
def test_a_project_of_the_first_release_compares_motion_as_before(
    make_plan, height, is_compared_once
):
    plan = make_plan()
    done = Path("results/descriptors/unlabelled/pool/skipped/shard-0000-of-0001.parquet")
    done.parent.mkdir(parents=True)
    write_problems(done, [], {"config": json.dumps({"motion_height": height})})

    address = classify_videos(plan, "smoke", "motion_similarity", "split1", 0, "test")

    assert bool(matches(plan, address)) == is_compared_once


def first_methods(make_plan, encoder):
    smoke = {"compare": ["motion_and_looks", "motion_histogram"], "looks": encoder}
    plan = make_plan(presets={"smoke": smoke})
    methods = [str(row["method"]) for row in compared(plan, "smoke")]
    return methods, build_page(plan, "smoke").settings["without_looks"]


def test_a_mistyped_folder_of_the_encoder_is_refused(make_plan):
    Path("my_dino").mkdir()
    Path("my_dino/config.json").write_text("{}")
    with pytest.raises(ConfigError, match="did you mean 'my_dino'"):
        first_methods(make_plan, "my_dinno")
    with pytest.raises(ConfigError, match="model_type"):
        read_config("my_dino")


def test_without_the_encoder_motion_decides_alone_and_the_page_says_so(make_plan):
    # The first encoder was downloaded before, and the second can't be had.
    assert first_methods(make_plan, "facebook/dinov2-small") == (
        ["motion_and_looks", "motion_histogram"],
        "",
    )
    methods, reason = first_methods(make_plan, "facebook/dinov2-base")
    assert methods == ["motion_similarity", "motion_histogram"]
    assert "facebook/dinov2-base" in reason


def test_a_project_of_the_first_release_keeps_its_method(make_plan):
    done = Path("results/descriptors/unlabelled/pool/skipped/shard-0000-of-0001.parquet")
    make_plan()
    done.parent.mkdir(parents=True)
    write_problems(done, [], {"config": json.dumps({"ids": []})})

    assert first_methods(make_plan, "facebook/dinov2-small") == (
        ["motion_similarity", "motion_histogram"],
        "",
    )
