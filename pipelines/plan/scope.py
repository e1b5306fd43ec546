"""Compare a target's data and settings with those of the papers."""

from collections.abc import Iterator, Sequence
from functools import cache

from pipelines.io.errors import listed
from pipelines.io.provenance import project_folder
from pipelines.plan.plan import Plan
from pipelines.settings.datasets import parse_entry
from pipelines.settings.load import Settings, read_settings
from pipelines.settings.sections import Section, at_path, is_known, paths
from pipelines.tables.scope import Coverage, Scope

PAPER_PRESETS = ("paper", "modist", "modist_ava", "modist_ssv2")
PAPER_TARGETS, PAPER_SOURCE = ("ucf101", "hmdb51", "ssv2", "ava"), "kinetics400"
# Preset sections that affect no score.
UNSCORED = ("compare", "figures", "looks")
# Official dataset sizes by adapter and split, to detect shortened split files.
OFFICIAL = {
    ("ucf101", "split1"): Coverage(101, 9537, 3783),
    ("ucf101", "split2"): Coverage(101, 9586, 3734),
    ("ucf101", "split3"): Coverage(101, 9624, 3696),
    **{("hmdb51", f"split{number}"): Coverage(51, 3570, 1530) for number in (1, 2, 3)},
}
# Every copy of Kinetics lacks some videos, so a source with this share counts as complete.
COMPLETE_SOURCE = 0.9


@cache
def table_scope(
    plan: Plan, target: str, preset: str, first_split_only: bool = False, uses_source: bool = True
) -> Scope:
    """Describe how the data and the preset of a target's table differ from the papers'."""
    dataset, count = plan.dataset(target), 1 if first_split_only else None
    splits, all_splits = plan.splits(target)[:count], plan.datasets.splits(dataset)[:count]
    listing, adapter = plan.datasets.videos(dataset), plan.settings.datasets[dataset]["adapter"]
    complete = Coverage.of([*listing.videos, *listing.omitted], splits)
    classes, train, test = zip(
        *(OFFICIAL.get((adapter, s), Coverage()) for s in splits), strict=True
    )
    differences = [*_preset_differences(plan, preset)]
    if {*splits} != {*all_splits}:
        differences.append(f"{', '.join(splits)} instead of {', '.join(all_splits)}")
    remarks = [*dict.fromkeys(filter(None, _edits(plan, preset).values()))]
    if plan.settings.legacy_recipes and built_in_preset(plan, preset) in PAPER_PRESETS:
        remarks.append("the recipes of version 0.9 (legacy_recipes)")
    return Scope(
        splits=tuple(splits),
        complete=Coverage(*map(max, complete, (max(classes), sum(train), sum(test)))),
        listed=Coverage.of(listing.videos, splits),
        manifest=f"results/data/{dataset}/manifest.parquet",
        differences=tuple(differences),
        source_differences=tuple(_source_differences(plan, target)) if uses_source else (),
        remarks=tuple(remarks),
    )


@cache
def _shipped(legacy_recipes: bool) -> Settings:
    return read_settings({"legacy_recipes": legacy_recipes}, project_folder() / "workflow")


@cache
def has_papers_settings(plan: Plan, preset: str) -> bool:
    return not any(_preset_differences(plan, preset))


def built_in_preset(plan: Plan, preset: str) -> str:
    """Return a preset if it is built in, else its nearest base that is."""
    chain = [preset, *plan.settings.bases_of(preset)]
    folder = project_folder() / "workflow/presets"
    return next(name for name in chain if (folder / f"{name}.yaml").is_file())


def _preset_differences(plan: Plan, preset: str) -> Iterator[str]:
    if built_in_preset(plan, preset) not in PAPER_PRESETS:
        yield f"preset {preset} instead of the paper's settings"
    elif changed := [path for path, remark in _edits(plan, preset).items() if not remark]:
        yield f"settings differ from the paper's in {listed(changed, 2)}"


@cache
def _edits(plan: Plan, preset: str) -> dict[str, str]:
    """Return the edited paths of a paper's preset, each with its `_hardware_remark`."""
    name = built_in_preset(plan, preset)
    if name not in PAPER_PRESETS:
        return {}
    original = _shipped(plan.settings.legacy_recipes).presets[name]
    edited = plan.settings.presets[preset]
    changed = _changed_paths(original, edited)
    return {path: _hardware_remark(original, edited, path) for path in changed}


def _hardware_remark(original: Section, edited: Section, path: str) -> str:
    """Describe an edit that only adapts a training to the GPUs, as profiles do; else return ""."""
    training, _, key = path.rpartition(".")
    if not is_known(edited, path):
        return ""
    if key == "precision":
        return f"precision {at_path(edited, path)}"
    # Elsewhere, another batch size switches off the setups whose `from` names the original one.
    if key in ("batch_size", "grad_accum_steps") and training.startswith("pretraining."):
        before, after = at_path(original, training), at_path(edited, training)
        if _effective_batch_size(before) == _effective_batch_size(after):
            return f"{training} accumulates the paper's batch in parts of {after['batch_size']}"
    return ""


def _effective_batch_size(training: Section) -> int:
    return int(training.get("batch_size", 1) * training.get("grad_accum_steps", 1))


def _changed_paths(original: Section, preset: Section) -> Sequence[str]:
    return [
        path
        for path in paths({key: value for key, value in original.items() if key not in UNSCORED})
        if not isinstance(value := at_path(original, path), dict)
        and (not is_known(preset, path) or at_path(preset, path) != value)
    ]


def _source_differences(plan: Plan, target: str) -> Iterator[str]:
    source = plan.settings.targets[target]["source"]
    if plan.dataset(target) in PAPER_TARGETS and source != [PAPER_SOURCE]:
        yield f"source {'+'.join(source)} instead of {PAPER_SOURCE}"
    for name in (parse_entry(entry).name for entry in source):
        dataset = plan.datasets.dataset_of_view(name)
        listing = plan.datasets.videos(dataset)
        used, total = len(listing.videos), len(listing.videos) + len(listing.omitted)
        if dataset != plan.dataset(target) and used < COMPLETE_SOURCE * total:
            yield f"{used:,} of {total:,} videos of the source {dataset}"
