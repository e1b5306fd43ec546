"""Settings for `rules/events.smk`."""

import msgspec

from pipelines.data.own.recordings import check_testable
from pipelines.io.errors import ConfigError
from pipelines.plan.classifiers import looks_encoder, without_looks
from pipelines.plan.datasets import blaming
from pipelines.plan.plan import Plan
from pipelines.plan.stage import Stage, scratch_file


def has_recordings(plan: Plan, target: str) -> bool:
    """Return whether a target's dataset consists of recordings with annotated events."""
    return bool(plan.datasets.recordings(plan.dataset(target)))


def annotations(plan: Plan, dataset: str) -> str:
    """Write a dataset's event annotations to a scratch file and return its path."""
    return scratch_file(msgspec.json.encode(plan.datasets.recordings(dataset)).decode())


def describe_recordings(plan: Plan, dataset: str) -> Stage:
    return Stage({"root": plan.root(dataset)})


def learn_events(plan: Plan, target: str) -> Stage:
    dataset, preset = plan.dataset(target), plan.preset(target)
    if not has_recordings(plan, target):
        raise ConfigError(
            f"targets.{target}: expected event annotations with columns start and end, found none "
            f"in dataset {dataset}"
        )
    with blaming(f"datasets.{dataset}"):
        check_testable(plan.datasets.recordings(dataset))
    settings = {
        "recordings": annotations(plan, dataset),
        "dataset": dataset,
        "root": plan.root(dataset),
    }
    return Stage(
        settings | {"seed": plan.settings.targets[target]["seeds"][0]},
        dataset=dataset,
        looks_encoder="" if without_looks(plan, preset) else looks_encoder(plan, preset),
    )
