"""Restrict a dataset to some of its classes (`classes` and `exclude_classes`)."""

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from pipelines.io.atomic import decoded
from pipelines.io.errors import ConfigError
from pipelines.settings.datasets import DatasetOptions
from pipelines.video.datasets.listing import Listing
from pipelines.video.datasets.spellings import match_classes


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
        counted = [label for label in classes if label not in listing.uncounted_classes]
        if wanted > len(counted):
            raise ConfigError(
                f"{key_path}.classes: expected at most {len(counted)}, found {wanted}"
            )
        selected = set(counted[:wanted])
    else:
        selected = {*match_classes(wanted or classes, classes, f"{key_path}.classes")}
    selected -= {*excluded_classes(listing, excluded or (), f"{key_path}.exclude_classes")}
    if not selected:
        raise ConfigError(f"{key_path}.exclude_classes: no class is left; exclude fewer")
    dropped = set(classes) - selected
    removed = [video for video in listing.videos if video.label in dropped]
    omitted = [*listing.omitted, *removed]
    dropped_ids = {video.video_id for video in omitted if video.label in dropped}
    return replace(
        listing,
        videos=[video for video in listing.videos if video.label not in dropped],
        problems=[problem for problem in listing.problems if problem.video_id not in dropped_ids],
        omitted=omitted,
    )


def excluded_classes(
    listing: Listing, names: str | Sequence[str | int], key_path: str
) -> list[str]:
    """Return the classes that a setting names directly, or in a text file with one per line."""
    if isinstance(names, str):
        try:
            names = read_classes(Path(names))
        except ConfigError as error:
            raise ConfigError(f"{key_path}: {error}") from error
    return match_classes(names, sorted_classes(listing), key_path)


def read_classes(path: Path) -> list[str]:
    if not path.is_file():
        raise ConfigError(f"{path}: no such file; expected a text file with one class per line")
    lines = map(str.strip, decoded(path, path.read_bytes(), ConfigError)[0].splitlines())
    names = [line for line in lines if line and not line.startswith("#")]
    if not names:
        raise ConfigError(f"{path}: no class names; expected one class per line")
    return names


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
