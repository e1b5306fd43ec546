import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.plan.evaluation import finetune


def test_a_short_schedule_scales_down_only_warmups_that_do_not_fit(make_plan):
    plan = make_plan(presets={"paper": {"training": {"common": {"schedule": {"length": 20}}}}})

    assert plan.setting("paper", "training.supervised.schedule.warmup") == 50 * 20 // 225
    assert plan.setting("paper", "pretraining.mosi.schedule.warmup") == 10


@pytest.mark.parametrize("wrong", [{"warmup": 500}, {"decay": "step", "drops": [40, 60, 80]}])
def test_a_wrong_schedule_stops_only_the_rows_that_use_it(make_plan, wrong):
    plan = make_plan(presets={"smoke": {"training": {"self_training": {"schedule": wrong}}}})

    assert finetune(plan, "smoke", "random", "split1", 0)
    with pytest.raises(ConfigError, match=r"self_training\.schedule"):
        finetune(plan, "smoke", "motionfit", "split1", 0)


def test_a_view_can_be_tested_on(make_plan):
    videos = make_plan().datasets.videos("demo_smoke").videos
    labels = sorted({video.label for video in videos if video.label})

    view = {"dataset": "demo_smoke", "exclude_classes": labels[2:]}
    plan = make_plan(views={"two": view}, targets={"two": {}})

    videos = plan.datasets.videos(plan.dataset("two")).videos
    assert {video.label for video in videos if video.label} == {*labels[:2]}
