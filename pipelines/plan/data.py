"""Settings for `rules/data.smk`: from annotations and files to manifests and sources."""

import json
from pathlib import Path

from pipelines.data.demo import repair_annotations
from pipelines.plan.datasets import parts
from pipelines.plan.plan import Plan
from pipelines.plan.stage import Stage, scratch_file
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
    datasets, settings, splits, tested = plan.datasets, [], [], []
    for entry in parts(source):
        dataset = datasets.dataset_of_view(entry.name)
        part = {
            "split": entry.split,
            "roles": entry.roles,
            "exclude_classes": datasets.excluded_classes(entry.name),
            "percent": entry.percent,
        }
        if target := _tests_excluded_by(plan, entry.name):
            labelled = plan.dataset(target)
            recording = plan.settings.datasets[labelled].get("recording", "")
            clips = {"root": plan.root(labelled), "splits": plan.splits(target)}
            part |= {"root": plan.root(dataset), "tested": clips | {"recording": recording}}
            tested += [f"{labelled}/splits/{split}" for split in plan.splits(target)]
        settings.append(part)
        splits.append(f"{dataset}/splits/{entry.split}")
    # Only then, so that the settings of other sources stay as they are.
    inputs = {"splits": splits, "tested": tested} if tested else {"splits": splits}
    return Stage({"parts": settings} | _withheld_from(plan, source), "", **inputs)


def _withheld_from(plan: Plan, source: str) -> dict[str, str]:
    """Return the setting that lists a source's unlabelled clips of test groups, if it has any."""
    ids: list[str] = []
    for entry in parts(source):
        dataset = plan.datasets.dataset_of_view(entry.name)
        ids += plan.datasets.videos(dataset).final_only.get(entry.split, ())
    return {"withheld": scratch_file(json.dumps(ids))} if ids else {}


def _tests_excluded_by(plan: Plan, name: str) -> str:
    """Return the target whose test clips a view leaves out; "" for other views and datasets."""
    return str(plan.settings.views.get(name, {}).get("exclude_tests_of", ""))


def report_overlap(plan: Plan, target: str) -> Stage:
    has_source, target = not target.endswith(NO_SOURCE), target.removesuffix(NO_SOURCE)
    entries = plan.settings.targets[target]["source"] if has_source else []
    names = [parse_entry(entry).name for entry in entries]
    excluded = [plan.datasets.excluded_classes(name) for name in names]
    settings = {"names": entries, "splits": plan.splits(target), "excluded_classes": excluded}
    if clean := [entry for entry in entries if _tests_excluded_by(plan, parse_entry(entry).name)]:
        settings["without_tests"] = clean
    return Stage(
        settings,
        dataset=plan.dataset(target),
        sources=plan.datasets.in_target(target) if has_source else [],
    )
