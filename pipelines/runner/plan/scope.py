"""Compare a target's data and settings with those of the papers."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cache

from msgspec.structs import replace

from pipelines.io.errors import listed
from pipelines.papers.tables.scope import Coverage, Scope
from pipelines.runner.plan.plan import Plan
from pipelines.settings.evaluation import ANNOTATED
from pipelines.settings.methods import PRETRAIN_SUFFIX
from pipelines.settings.row_settings import RowSettings
from pipelines.settings.sections import Section, at_path

PAPER_TARGETS, PAPER_SOURCE = ("ucf101", "hmdb51", "ssv2", "ava"), "kinetics400"
PAPER_TEACHER = "ucf101"
# Settings that affect no score of the papers' methods on their datasets.
UNSCORED = {"looks", "neighbour_score", "true_motions"}
# The setting for the test boxes is checked even if unedited, since its default (annotated boxes)
# differs from the paper's.
TEST_BOXES = "evaluation.detection.boxes"
# Official dataset sizes by adapter and split, to detect shortened split files.
OFFICIAL = {
    ("ucf101", "split1"): Coverage(101, 9537, 3783),
    ("ucf101", "split2"): Coverage(101, 9586, 3734),
    ("ucf101", "split3"): Coverage(101, 9624, 3696),
    **{("hmdb51", f"split{number}"): Coverage(51, 3570, 1530) for number in (1, 2, 3)},
}
# Every copy of Kinetics lacks some videos, so a source with this share counts as complete.
COMPLETE_SOURCE = 0.9
# The numbers of videos or images on which the papers pretrain (for Kinetics-400, they state 235,000
# to 246,000). A source up to `LARGEST_SOURCE` times as large counts as the same.
PAPER_SIZES = {
    PAPER_SOURCE: 240_000,
    "kinetics400_val": 50_000,
    "kinetics600": 370_000,
    **{f"imagenet_s{count}": 1000 * count for count in (5, 10, 20, 30)},
}
LARGEST_SOURCE = 1.25


def table_scope(
    plan: Plan,
    target: str,
    preset: str,
    rows: Sequence[RowSettings],
    first_split_only: bool = False,
    uses_source: bool = True,
) -> Scope:
    """Describe how the data and the measured rows of a target's table differ from the papers'."""
    scope = _data_scope(plan, target, first_split_only, uses_source)
    if any(
        at_path(row.values, TEST_BOXES) == ANNOTATED for row in rows if row.role == "detections"
    ):
        difference = "annotated test boxes are an easier task than the paper's detected ones"
        scope = replace(scope, differences=(difference, *scope.differences))
    if not plan.settings.presets.is_full_size(preset):
        # For a preset that `motion pretrain` wrote, report the built-in preset that it inherits
        # from.
        if PRETRAIN_SUFFIX in preset:
            preset = plan.settings.presets.layered(preset).built_in
        difference = f"preset {preset} instead of the paper's settings"
        return replace(scope, differences=(difference, *scope.differences))
    edits = dict.fromkeys(edit for row in rows for edit in _edits(row))
    if keys := [key for key, remark in edits if not remark]:
        difference = f"settings differ from the paper's in {listed(keys, 2)}"
        scope = replace(scope, differences=(difference, *scope.differences))
    remarks = [*dict.fromkeys(remark for _, remark in edits if remark)]
    return replace(scope, remarks=tuple(remarks))


@cache
def _data_scope(plan: Plan, target: str, first_split_only: bool, uses_source: bool) -> Scope:
    dataset, count = plan.dataset(target), 1 if first_split_only else None
    splits, all_splits = plan.splits(target)[:count], plan.datasets.splits(dataset)[:count]
    listing, adapter = plan.datasets.videos(dataset), plan.settings.datasets[dataset]["adapter"]
    complete = Coverage.of([*listing.videos, *listing.omitted], splits)
    classes, train, test = zip(
        *(OFFICIAL.get((adapter, s), Coverage()) for s in splits), strict=True
    )
    differences = []
    if {*splits} != {*all_splits}:
        differences.append(f"{', '.join(splits)} instead of {', '.join(all_splits)}")
    return Scope(
        splits=tuple(splits),
        complete=Coverage(*map(max, complete, (max(classes), sum(train), sum(test)), strict=True)),
        listed=Coverage.of(listing.videos, splits),
        manifest=f"results/data/{dataset}/manifest.parquet",
        differences=tuple(differences),
        source_differences=tuple(_source_differences(plan, target)) if uses_source else (),
    )


def has_papers_settings(plan: Plan, row: RowSettings) -> bool:
    is_full_size = plan.settings.presets.is_full_size(row.preset)
    return is_full_size and all(remark for _, remark in _edits(row))


@cache
def _edits(row: RowSettings) -> list[tuple[str, str]]:
    """Return the edited keys that affect a row's scores, each with its `_hardware_remark`."""
    return [
        (key, _hardware_remark(row, path))
        for path, key in row.differences().items()
        if UNSCORED.isdisjoint(path.split(".")) and path != TEST_BOXES
    ]


def _hardware_remark(row: RowSettings, path: str) -> str:
    """Describe the edit at `path` if it only adapts a training to the GPUs; else return ""."""
    training, _, key = path.rpartition(".")
    if key == "precision":
        return f"precision {at_path(row.values, path)}"
    if key in ("batch_size", "grad_accum_steps") and training.startswith("pretraining."):
        before, after = row.unedited(training), at_path(row.values, training)
        if _effective_batch_size(before) == _effective_batch_size(after):
            return f"{training} accumulates the paper's batch in parts of {after['batch_size']}"
    return ""


def _effective_batch_size(training: Section) -> int:
    return int(training.get("batch_size", 1) * training.get("grad_accum_steps", 1))


def _source_differences(plan: Plan, target: str) -> Iterator[str]:
    source = plan.settings.targets[target]["source"]
    if plan.dataset(target) in PAPER_TARGETS and source != [PAPER_SOURCE]:
        yield f"source {'+'.join(source)} instead of {PAPER_SOURCE}"


def teacher_differences(plan: Plan, target: str) -> Iterator[str]:
    """Name a teacher of MotionFit's targets that is not trained on all of UCF101."""
    tested = plan.dataset(target)
    teacher = (plan.settings.targets[target]["teacher_labels"] or {}).get("dataset", tested)
    if tested not in ("ucf101", "hmdb51"):
        return
    if teacher != PAPER_TEACHER:
        yield f"the teacher is trained on {teacher} instead of {PAPER_TEACHER}"
    elif teacher != tested and plan.datasets.videos(teacher).omitted:
        yield f"the teacher is trained on a part of {teacher}"


def source_sizes(plan: Plan, target: str, sources: Mapping[str, str]) -> dict[str, str]:
    """Return a remark on each source whose size differs from the paper's.

    `sources` maps a source's displayed name to its name in paths.
    """
    remarks = {}
    for source, name in sources.items():
        datasets = plan.datasets.in_source(name) if name else []
        sizes = (_other_size(plan, one) for one in datasets if one != plan.dataset(target))
        if remark := "; ".join(filter(None, sizes)):
            remarks[source] = remark
    return remarks


@cache
def _other_size(plan: Plan, dataset: str) -> str:
    listing = plan.datasets.videos(dataset)
    if size := PAPER_SIZES.get(dataset):
        used = sum("test" not in video.roles.values() for video in listing.videos)
        if not COMPLETE_SOURCE * size <= used <= LARGEST_SOURCE * size:
            unit = "images" if plan.datasets.adapter(dataset).medium.min_frames == 1 else "videos"
            return f"the source {dataset} has {used:,} {unit}, and the paper's {size:,}"
        return ""
    used, total = len(listing.videos), len(listing.videos) + len(listing.omitted)
    is_complete = used >= COMPLETE_SOURCE * total
    return "" if is_complete else f"{used:,} of {total:,} videos of the source {dataset}"
