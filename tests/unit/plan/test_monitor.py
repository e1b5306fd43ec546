from pathlib import Path

import pytest

from pipelines.costs.planned_work import WORK
from pipelines.plan.monitor import monitor_inputs
from pipelines.plan.pretraining import pretrain

JOB = "mosi", "demo_smoke.split1", 0
MONITOR = {"dataset": "demo_smoke", "split": "split1"}


@pytest.fixture
def planned(make_plan):
    def plan_and_hash(monitor):
        plan = make_plan(presets={"smoke": {"pretraining": {"mosi": {"neighbour_score": monitor}}}})
        return plan, pretrain(plan, "smoke", *JOB)

    return plan_and_hash


@pytest.mark.slow
def test_a_training_with_a_monitor_in_its_hash_keeps_its_folder_and_inputs(planned):
    plan, address = planned(MONITOR)
    assert planned(None)[1] == address
    stage = plan.stages[address]  # As release 0.10 stored it:
    stage.settings["recipe"]["neighbour_score"] = MONITOR
    stage.made_from |= {f"watched_{key}": value for key, value in MONITOR.items()}
    stage.made_from["watched_frames"] = stage.made_from["frames"]
    folder = Path("results/pretraining", stage.address(), "mosi/demo_smoke.split1/seed0")
    folder.mkdir(parents=True)
    (folder / "steps.csv").touch()
    (folder.parents[2] / "settings.json").write_text(stage.text())

    for monitor in MONITOR, None:
        plan, legacy_address = planned(monitor)
        assert legacy_address == stage.address() != address
        assert monitor_inputs(plan, legacy_address, *JOB)["watched_frames"]

    # Turning the monitor on had restarted the training, and left the first attempt behind.
    abandoned = Path(folder.as_posix().replace(legacy_address, address))
    abandoned.mkdir(parents=True)
    (abandoned / "steps.csv").touch()
    (folder / "model.pt").touch()
    assert planned(None)[1] == planned(MONITOR)[1] == legacy_address
    assert not monitor_inputs(planned(MONITOR)[0], legacy_address, *JOB)


def test_a_monitor_repeats_nothing_beside_results_of_release_0_2(planned):
    Path("results/pretraining/0123456789ab/vcop/demo.split1/seed0/.provenance").mkdir(parents=True)
    address = planned(None)[1]
    folder = Path("results/pretraining", address, "mosi/demo_smoke.split1/seed0")
    folder.mkdir(parents=True)
    (folder / "model.pt").touch()

    assert planned(MONITOR)[1] == address


@pytest.mark.slow
@pytest.mark.parametrize(
    ("preset", "num_kept", "num_models"), [("paper", None, 6), ("paper", 0, 1), ("smoke", None, 1)]
)
def test_the_forecast_counts_kept_checkpoints(make_plan, preset, num_kept, num_models):
    plan = make_plan(compute={"kept_checkpoints": num_kept})

    assert (
        WORK["pretrain"](plan, plan.stages[pretrain(plan, preset, *JOB)]).num_models == num_models
    )
