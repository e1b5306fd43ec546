"""Restrict a dataset to some of its classes (`classes` and `exclude_classes`)."""

import json
from collections.abc import Collection, Iterable
from pathlib import Path

from pipelines.data.listing import Listing
from pipelines.data.select_source import read_classes
from pipelines.io.errors import ConfigError, did_you_mean, listed
from pipelines.settings.datasets import DatasetOptions
from pipelines.video.video_files import folded

NUM_NAMED = 10


def sorted_classes(listing: Listing) -> list[str]:
    """Return all annotated classes alphabetically, including those without a usable video."""
    labels = {video.label for video in (*listing.videos, *listing.omitted) if video.label}
    return sorted(labels, key=lambda label: (label.casefold(), label))


def select_classes(listing: Listing, options: DatasetOptions, key_path: str) -> Listing:
    """Move videos of unselected classes to `Listing.omitted` and stop reporting their problems.

    Unlabelled videos are kept. `key_path` is the dataset's config key, for error messages.
    """
    wanted, excluded = options.classes, options.exclude_classes
    if wanted is None and not excluded:
        return listing
    classes = sorted_classes(listing)
    if not classes:
        raise ConfigError(f"{key_path}: its videos have no class labels, so none can be selected")
    if isinstance(wanted, int):
        if wanted > len(classes):
            raise ConfigError(
                f"{key_path}.classes: expected at most {len(classes)}, found {wanted}"
            )
        selected = set(classes[:wanted])
    else:
        selected = _match(wanted or classes, classes, f"{key_path}.classes")
    names = read_classes(Path(excluded)) if isinstance(excluded, str) else excluded or ()
    selected -= _match(names, classes, f"{key_path}.exclude_classes")
    if not selected:
        raise ConfigError(f"{key_path}.exclude_classes: no class is left; exclude fewer")
    dropped = set(classes) - selected
    removed = [video for video in listing.videos if video.label in dropped]
    omitted = [*listing.omitted, *removed]
    dropped_ids = {video.video_id for video in omitted if video.label in dropped}
    return Listing(
        [video for video in listing.videos if video.label not in dropped],
        [problem for problem in listing.problems if problem.video_id not in dropped_ids],
        omitted,
    )


def _match(names: Iterable[str | int], classes: Collection[str], key_path: str) -> set[str]:
    """Return the classes with these names, ignoring case."""
    by_folded = {folded(label): label for label in classes}
    matches = set()
    for name in map(str, names):
        if folded(name) not in by_folded:
            raise ConfigError(
                f"{key_path}: expected a class of the dataset, found {name!r}"
                f"{did_you_mean(name, classes)}; it has {listed(list(classes), NUM_NAMED)}"
            )
        matches.add(name if name in classes else by_folded[folded(name)])
    return matches


def subset_advice(listing: Listing, dataset: str) -> str:
    """Suggest a `classes` setting that skips classes without videos; "" if there are none."""
    classes, present = sorted_classes(listing), {video.label for video in listing.videos}
    available = [label for label in classes if label in present]
    problem_ids = {problem.video_id for problem in listing.problems}
    missing = {v.label for v in listing.omitted if v.label and v.video_id in problem_ids} - present
    if not available or not missing:
        return ""
    is_prefix = available == classes[: len(available)]
    value = len(available) if is_prefix else json.dumps(available, ensure_ascii=False)
    return (
        f"{len(missing)} of {len(missing) + len(available)} classes have no video at all. To use "
        f"only the other {len(available)}, add to config.yaml:\n"
        f"  datasets: {{{dataset}: {{classes: {value}}}}}"
    )
