"""Caveats of a table whose data or settings differ from the papers' experiments."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from msgspec import field

from pipelines.settings.methods import method_name
from pipelines.settings.values import Config
from pipelines.video.datasets.manifest import Video, read_manifest

ONE_SEED = "one seed: differences between rows may be chance"
NOT_COMPARABLE = "not comparable with the measured rows"
NOT_SELECTED = "not among the target's methods"
# Separators in a row's `reason`: one precedes a paper's column name, the other advice to the user.
ONLY_PRINTED, ADVICE = "not reimplemented, printed value only: ", ", so add "
_MOVED = "the published {} is not comparable"


class Coverage(NamedTuple):
    """The size of a dataset. Videos are summed over splits."""

    num_classes: int = 0
    num_train: int = 0
    num_test: int = 0

    @classmethod
    def of(cls, videos: Iterable[Video], splits: Sequence[str]) -> Coverage:
        labels, roles = set(), Counter[str]()
        for video in videos:
            for split in splits:
                if (role := video.roles.get(split)) in ("train", "test"):
                    roles[role] += 1
                    labels.add(video.label)
        return cls(len(labels - {None}), roles["train"], roles["test"])


class Scope(Config):
    """The data and settings behind a table. The defaults mean that nothing differs."""

    splits: tuple[str, ...] = ()
    complete: Coverage = Coverage()  # The whole dataset.
    listed: Coverage = Coverage()  # The selected videos that have a file.
    manifest: str = ""  # Path of the manifest; once it exists, videos are counted from it instead.
    differences: tuple[str, ...] = ()  # How settings and splits differ from the paper's.
    source_differences: tuple[str, ...] = ()  # How the pretraining data differs from the paper's.
    # For each `source`, how its number of videos differs from the paper's.
    source_sizes: dict[str, str] = field(default_factory=dict)
    remarks: tuple[str, ...] = ()  # Differences that leave scores comparable, such as precision.

    def caveats(self) -> list[str]:
        """Return the differences from the paper that apply to every row. Reads the manifest."""
        used, complete = self.listed, self.complete
        if Path(self.manifest).is_file():
            used = Coverage.of(read_manifest(Path(self.manifest)), self.splits)
        if all(part >= whole for part, whole in zip(used, complete, strict=True)):
            return [*self.differences]
        classes, train, test = (f"{a:,} of {b:,}" for a, b in zip(used, complete, strict=True))
        counted = f"{train} training and {test} test videos"
        if complete.num_classes:
            counted = f"{classes} classes, {counted}"
        if len(self.splits) > 1:
            counted += f" (summed over {len(self.splits)} splits)"
        return [counted, *self.differences]


def qualify(rows: Sequence[dict[str, Any]], scope: Scope) -> list[dict[str, Any]]:
    """Add the caveats to each row's `reason`, and move incomparable published values there.

    A row that only quotes a paper keeps its value. If any measured row has a caveat, the quoted row
    is flagged as not comparable.
    """
    common, qualified = scope.caveats(), []

    def caveats(row: Mapping[str, Any]) -> list[str]:
        of_source = (*scope.source_differences, scope.source_sizes.get(row["source"], ""))
        return [*common, *filter(None, of_source if row["source"] else ())]

    def differs(row: Mapping[str, Any]) -> bool:
        return bool(caveats(row) or row.get("has_other_source") or row["status"] == "smoke")

    any_differs = common or any(differs(row) for row in rows if row["status"] == "measured")
    for row in rows:
        remarks, published = [row["reason"]], row["published"]
        if row["status"] == "measured":
            seeds = [ONE_SEED] if row["num_seeds"] == 1 else []
            remarks = [*caveats(row), *scope.remarks, *seeds, *remarks]
        if row["status"] == "published":
            if any_differs:
                remarks.append(NOT_COMPARABLE)
        elif published != "" and (differs(row) or (any_differs and row["status"] != "measured")):
            remarks.append(_MOVED.format(published))
            published = ""
        qualified.append(row | {"published": published, "reason": "; ".join(filter(None, remarks))})
    return qualified


def with_labels(row: Mapping[str, Any]) -> dict[str, Any]:
    """Append `additional_labels` to `reason`, for output formats that lack that column."""
    labels = row.get("additional_labels") and f"also uses {row['additional_labels']}"
    return {**row, "reason": "; ".join(filter(None, [row["reason"], labels]))}


def split_published(reason: str) -> tuple[str, str]:
    """Extract the published value that `qualify` moved into a reason; return (rest, value).

    >>> split_published("one seed; the published 87.4 is not comparable")
    ('one seed', '87.4')
    """
    moved = re.search(_MOVED.format(r"(\S+)"), reason)
    return (without_remarks(reason, [moved[0]]), moved[1]) if moved else (reason, "")


def shared_remarks(reasons: Sequence[str]) -> list[str]:
    """Return the remarks common to all rows' `reasons`, so that they can be shown once.

    >>> shared_remarks(["9 classes; one seed", "9 classes"]), shared_remarks(["9 classes"])
    (['9 classes'], ['9 classes'])
    """
    remarks = [reason.split("; ") for reason in reasons]
    first = remarks[0] if remarks else []
    return [remark for remark in first if remark and all(remark in row for row in remarks)]


def without_remarks(reason: str, remarks: Sequence[str]) -> str:
    return "; ".join(remark for remark in reason.split("; ") if remark not in remarks)


def for_display(
    rows: Sequence[Mapping[str, Any]], titles: Mapping[str, str] | None = None
) -> tuple[list[dict[str, Any]], str]:
    """Return the rows of a table to show, and one line about those that were not run, or "".

    A row is named by its first cell. Only Table 5 passes `titles`, by method; its rows with only a
    published value count as not run. A row that lacks only some of its measures is shown.
    """
    shown, names_by_reason = [], defaultdict[str, dict[str, None]](dict)
    scored = {next(iter(row.values())) for row in rows if row["status"] in ("measured", "smoke")}
    for row in map(with_labels, rows):
        key, first_cell = next(iter(row.items()))
        name = titles.get(first_cell, method_name(first_cell)) if titles else first_cell
        is_missing = row["status"] == "unavailable" or (row["status"] == "published" and titles)
        if not is_missing or first_cell in scored:
            shown.append({**row, key: name})
            continue
        reason, *remarks = row["reason"].split("; ")
        published = str(row.get("published_top1", row.get("published", "")))
        # A published value in parentheses is not comparable.
        if published and not published.startswith("("):
            measure = "" if row.get("measure", "top1") == "top1" else f" {row['measure']}"
            name += f" ({'; '.join([f'published{measure}: {published}', *remarks])})"
        names_by_reason[reason][name] = None
    parts = [f"{', '.join(names)}: {reason}." for reason, names in names_by_reason.items()]
    return shown, " ".join(["Not run:", *parts]) if parts else ""
