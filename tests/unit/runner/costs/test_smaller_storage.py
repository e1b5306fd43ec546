from types import SimpleNamespace

import pytest
import yaml

from pipelines.runner.costs.forecast import forecast, sample_videos
from pipelines.runner.costs.schedule import Demand, Resources
from pipelines.runner.costs.smaller_storage import smaller_storage
from pipelines.runner.plan.flow import extract_flow
from pipelines.runner.plan.video import decode_frames


class StoreJob:
    outputs = ()

    def __init__(self, plan, function):
        self.name, address = function.__name__, function(plan, "demo")
        self.stage, self.wildcards = plan.stages[address], {"stage": address, "dataset": "demo"}


def jobs_of(plan):
    jobs = [StoreJob(plan, decode_frames), StoreJob(plan, extract_flow)]
    plan.rules = SimpleNamespace(jobs_behind=lambda files: jobs)
    return jobs


@pytest.mark.slow
def test_the_advice_is_the_least_change_that_fits(make_plan):
    plain = make_plan()
    for storage in {"motion": "jpeg"}, {"motion": "jpeg", "frames": "h264"}:
        compact = make_plan(storage=storage)
        needed = forecast(
            compact, dict.fromkeys(jobs_of(compact), Demand(Resources(1), 1, [])), Resources(1)
        ).total.disk_gb

        advice = smaller_storage(plain, jobs_of(plain), 1.01 * needed, sample_videos)

        assert yaml.safe_load(advice.splitlines()[-1]) == {"storage": storage}
    assert not smaller_storage(compact, jobs_of(compact), 0, sample_videos)


def test_finished_frames_are_not_stored_a_second_time(make_plan):
    plan = make_plan()
    _, flow = jobs_of(plan)

    advice = smaller_storage(plan, [flow], 0, sample_videos)

    assert yaml.safe_load(advice.splitlines()[-1]) == {"storage": {"motion": "jpeg"}}
