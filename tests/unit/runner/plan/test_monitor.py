import pytest

from pipelines.runner.costs.planned_work import WORK
from pipelines.runner.plan.pretraining import pretrain

JOB = "mosi", "demo_smoke.split1", 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "num_kept", "num_models"), [("paper", None, 6), ("paper", 0, 1), ("smoke", None, 1)]
)
def test_the_forecast_counts_kept_checkpoints(make_plan, preset, num_kept, num_models):
    plan = make_plan(compute={"kept_checkpoints": num_kept})

    assert (
        WORK["pretrain"](plan, plan.stages[pretrain(plan, preset, *JOB)]).num_models == num_models
    )
