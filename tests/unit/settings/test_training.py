import pytest

from pipelines.settings.checks import converted
from pipelines.settings.training import OptimizerConfig, RecipeConfig, ScheduleConfig


@pytest.mark.parametrize(
    ("meant_for", "expected"), [(None, 0.1), (24, 0.1), (12, 0.2), (256, 0.1 * 24 / 256)]
)
def test_the_rate_is_linear_in_the_videos_of_a_step_where_wanted(meant_for, expected):
    optimizer = OptimizerConfig(learning_rate=0.1, rate_for_videos=meant_for)
    recipe = RecipeConfig(batch_size=6, grad_accum_steps=4, optimizer=optimizer)

    assert recipe.learning_rate == pytest.approx(expected)


@pytest.mark.parametrize(("written", "hashed"), [(5, "5"), (5.0, "5"), ("5", "5"), (0.19, "0.19")])
def test_a_warm_up_may_be_fractional_and_a_whole_one_keeps_its_hash(written, hashed):
    assert str(converted({"warmup": written}, ScheduleConfig, "schedule").warmup) == hashed
