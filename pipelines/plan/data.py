"""Settings for `rules/data.smk`: from annotations and files to manifests and sources."""

from pathlib import Path

from pipelines.data.demo import repair_annotations
from pipelines.plan.datasets import parts
from pipelines.plan.plan import Plan
from pipelines.plan.stage import Stage
from pipelines.settings.datasets import parse_entry

# Follows the target's name in the overlap of a table that does not read the target's source.
NO_SOURCE = "-no-source"


def generate_demo(plan: Plan, dataset: str) -> Stage:
    entry = plan.settings.datasets[dataset]
    return Stage({"demo": entry["demo_videos"], "videos": entry["root"]})


def generate_action_demo(plan: Plan, dataset: str) -> Stage:
    entry = plan.settings.datasets[dataset]
    return Stage({"scenes": entry["scenes"], "videos": entry["root"]})


def generated_videos(plan: Plan, dataset: str) -> list[str]:
    """Return the file that marks a synthetic dataset as generated; [] for real datasets."""
    entry = plan.settings.datasets[dataset]
    if entry["adapter"] == "ava_demo":
        return [f"results/data/{dataset}/action_demo.md"]
    if entry["adapter"] != "demo":
        return []
    path = f"results/data/{dataset}/annotations.csv"
    if not plan.is_dry:
        repair_annotations(Path(path), entry["demo_videos"])
    return [path]


def list_action_boxes(plan: Plan, dataset: str) -> Stage:
    settings = {"entry": plan.settings.datasets[dataset], "dataset": dataset}
    return Stage(settings, content=plan.datasets.box_digest(dataset))


def build_manifest(plan: Plan, dataset: str) -> Stage:
    settings = {"entry": plan.settings.datasets[dataset], "dataset": dataset}
    return Stage(settings, content=plan.datasets.lists(dataset).digest)


def select_split(plan: Plan, dataset: str, split: str) -> Stage:
    plan.datasets.check_split(f"splits of dataset {dataset}", dataset, split)
    return Stage({"videos": plan.datasets.lists(dataset).splits[split], "split": split})


def select_source(plan: Plan, source: str) -> Stage:
    datasets, entries = plan.datasets, parts(source)
    settings = [
        {
            "split": entry.split,
            "roles": entry.roles,
            "exclude_classes": datasets.excluded_classes(entry.name),
            "percent": entry.percent,
        }
        for entry in entries
    ]
    splits = [f"{datasets.dataset_of_view(entry.name)}/splits/{entry.split}" for entry in entries]
    return Stage({"parts": settings}, splits=splits)


def report_overlap(plan: Plan, target: str) -> Stage:
    has_source, target = not target.endswith(NO_SOURCE), target.removesuffix(NO_SOURCE)
    entries = plan.settings.targets[target]["source"] if has_source else []
    excluded = [plan.datasets.excluded_classes(parse_entry(entry).name) for entry in entries]
    return Stage(
        {"names": entries, "splits": plan.splits(target), "excluded_classes": excluded},
        dataset=plan.dataset(target),
        sources=plan.datasets.in_target(target) if has_source else [],
    )
