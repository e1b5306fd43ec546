"""Settings for `rules/data.smk`: from annotations and files to manifests and sources."""

import json
from functools import cache
from pathlib import Path

from pipelines.io.errors import PipelineError
from pipelines.runner.plan.datasets import parts, whole_source
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import Stage, scratch_file
from pipelines.runner.plan.video import decode_frames
from pipelines.settings.datasets import UNLABELLED, SourceEntry, parse_entry
from pipelines.settings.sections import Section
from pipelines.video.datasets.demo import repair_annotations

# Appended to a target's name in the path of an overlap check, if that check ignores the pretraining
# videos.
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


def part_settings(plan: Plan, source: str) -> list[Section]:
    """Return a `PartConfig` for each dataset of a source, before test clips are excluded."""
    return [
        {
            "split": entry.split,
            "roles": entry.roles,
            "exclude_classes": plan.datasets.excluded_classes(entry.name),
            "percent": entry.percent,
        }
        for entry in parts(source)
    ]


def unscreened_parts(plan: Plan, source: str) -> str:
    return json.dumps(part_settings(plan, source))


def withheld_list(plan: Plan, source: str) -> str:
    return _withheld_from(plan, source).get("withheld", "")


def _withheld_from(plan: Plan, source: str) -> dict[str, str]:
    """Return the setting `withheld`: a file of the unlabelled clips in a test clip's group."""
    ids: list[str] = []
    for entry in parts(source):
        dataset = plan.datasets.dataset_of_view(entry.name)
        ids += plan.datasets.videos(dataset).final_only.get(entry.split, ())
    return {"withheld": scratch_file(json.dumps(ids))} if ids else {}


def source_manifests(plan: Plan, source: str) -> list[str]:
    return [f"results/data/{split}.parquet" for split in _source_splits(plan, source)]


def _source_splits(plan: Plan, source: str) -> list[str]:
    dataset_of = plan.datasets.dataset_of_view
    return [f"{dataset_of(entry.name)}/splits/{entry.split}" for entry in parts(source)]


def select_source(plan: Plan, source: str) -> Stage:
    settings: Section = {"parts": part_settings(plan, source), **_withheld_from(plan, source)}
    stage = Stage(settings, splits=_source_splits(plan, source))
    entries = screened_parts(plan, source)
    if not entries:
        return stage
    splits = _tested_splits(plan, source)
    tested = [
        {"root": plan.root(dataset), "split": split}
        | {"recording": plan.settings.datasets[dataset].get("recording", "")}
        for dataset, split in splits
    ]
    frames, thumbnails = decode_frames(plan, plan.preset(next(iter(splits.values())))), []
    for entry, part in zip(parts(source), stage.settings["parts"], strict=True):
        if entry in entries:
            dataset = plan.datasets.dataset_of_view(entry.name)
            part |= {"root": plan.root(dataset), "tested": tested}
            has_motion = not plan.settings.datasets[dataset].get("photos")
            shards = plan.datasets.shards_with_jobs(dataset) if has_motion else []
            thumbnails += [f"{frames}/{dataset}/thumbnails-{shard}" for shard in shards]
    stage.made_from |= {
        "tested": [f"{dataset}/splits/{split}" for dataset, split in splits],
        "test_thumbnails": [f"{dataset}/test_thumbnails/{split}" for dataset, split in splits],
        "thumbnails": [*dict.fromkeys(thumbnails)],
    }
    return stage


@cache
def screened_parts(plan: Plan, source: str) -> list[SourceEntry]:
    """Return the datasets of a source that must be checked for copies of test clips."""
    return [
        entry
        for entry in parts(source)
        if _is_users(plan, entry.name)
        and any(_may_leak(plan, entry, *tested) for tested in _tested_splits(plan, source))
    ]


def _is_users(plan: Plan, name: str) -> bool:
    """Return whether the source entry `name` is a user's dataset or sets `exclude_tests_of`."""
    adapter = plan.settings.datasets[plan.datasets.dataset_of_view(name)]["adapter"]
    is_asked = plan.settings.views.get(name, {}).get("exclude_tests_of")
    return adapter in ("csv", "folder") or bool(is_asked)


def _may_leak(plan: Plan, entry: SourceEntry, dataset: str, split: str) -> bool:
    """Return whether a source entry has videos besides the training clips of the tested split."""
    is_same = (plan.datasets.dataset_of_view(entry.name), entry.split) == (dataset, split)
    return not is_same or bool(plan.datasets.lists(dataset).roles[split, UNLABELLED])


def _tested_splits(plan: Plan, source: str) -> dict[tuple[str, str], str]:
    """Map each (dataset, split) that tests networks pretrained on `source` to one such target.

    Targets with the same source share pretrained networks, so the source must exclude the test
    clips of all those targets.
    """
    datasets, whole = plan.datasets, whole_source(source)
    names = [entry.name for entry in parts(source)]
    tested: dict[tuple[str, str], str] = {}
    for target, values in [*plan.settings.targets.items()]:
        if [parse_entry(entry).name for entry in values["source"]] != names:
            continue
        dataset = plan.dataset(target)
        try:
            datasets.check(dataset)
        except PipelineError:
            # Skip a target whose dataset is missing: it gets no score that a leak could inflate.
            continue
        for split in () if datasets.adapter(dataset).is_generated else plan.splits(target):
            is_source = whole_source(datasets.source(target, split)) == whole
            if is_source and datasets.lists(dataset).roles[split, "test"]:
                tested.setdefault((dataset, split), target)
    return tested


def report_overlap(plan: Plan, target: str) -> Stage:
    has_source, target = not target.endswith(NO_SOURCE), target.removesuffix(NO_SOURCE)
    entries = plan.settings.targets[target]["source"] if has_source else []
    names = [parse_entry(entry).name for entry in entries]
    excluded = [plan.datasets.excluded_classes(name) for name in names]
    settings = {"names": entries, "splits": plan.splits(target), "excluded_classes": excluded}
    screened = {
        part.name
        for split in (plan.splits(target) if any(_is_users(plan, name) for name in names) else ())
        for part in screened_parts(plan, plan.datasets.source(target, split))
    }
    if clean := [entry for entry, name in zip(entries, names, strict=True) if name in screened]:
        settings["without_tests"] = clean
    return Stage(
        settings,
        dataset=plan.dataset(target),
        sources=plan.datasets.in_target(target) if has_source else [],
    )
