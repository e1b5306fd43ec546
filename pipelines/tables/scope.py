"""Caveats of a table whose data or settings differ from the papers' experiments."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.data.manifest import Video, read_manifest
from pipelines.settings.methods import method_name
from pipelines.settings.values import Config

ONE_SEED = "one seed: differences between rows may be chance"
NOT_COMPARABLE = "not comparable with the measured rows"
NOT_SELECTED = "not among the target's methods"
_MOVED = "the published {} is not comparable"


class Coverage(NamedTuple):
    """The size of a dataset. Videos are summed over splits."""

    num_classes: int = 0
    num_train: int = 0
    num_test: int = 0

    @classmethod
    def of(cls, videos: Iterable[Video], splits: Sequence[str]) -> "Coverage":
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
    remarks: tuple[str, ...] = ()  # Differences that leave scores comparable, such as precision.

    def caveats(self) -> list[str]:
        """Return the differences that concern every row. Reads the manifest."""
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


def qualify(rows: Iterable[dict[str, Any]], scope: Scope) -> list[dict[str, Any]]:
    """Add the caveats to each row's `reason`, and move incomparable published values there.

    Rows that are only quoted from a paper keep theirs.
    """
    common, qualified = scope.caveats(), []
    for row in rows:
        caveats = [*common, *(scope.source_differences if row["source"] else ())]
        remarks, published = [row["reason"]], row["published"]
        if row["status"] == "measured":
            seeds = [ONE_SEED] if row["num_seeds"] == 1 else []
            remarks = [*caveats, *scope.remarks, *seeds, *remarks]
        if row["status"] == "published":
            if common:
                remarks.append(NOT_COMPARABLE)
        elif published != "" and (
            caveats or row.get("has_other_source") or row["status"] == "smoke"
        ):
            remarks.append(_MOVED.format(published))
            published = ""
        qualified.append(row | {"published": published, "reason": "; ".join(filter(None, remarks))})
    return qualified


def split_published(reason: str) -> tuple[str, str]:
    """Return a reason without the published value that `qualify` moved there, and that value.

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

    A row's first cell names it. Table 5 has `titles` by method, and its published rows count as
    not run.
    """
    shown, names_by_reason = [], defaultdict[str, dict[str, None]](dict)
    for row in rows:
        key, name = next(iter(row.items()))
        name = titles.get(name, method_name(name)) if titles else name
        reason = row["reason"].split("; ")[0]
        if row["status"] == "unavailable":
            names_by_reason[reason][name] = None
        elif row["status"] == "published" and titles:
            quoted = f"{name} (published: {row['published_top1']})"
            names_by_reason[reason][quoted] = None
        else:
            shown.append({**row, key: name})
    parts = [f"{', '.join(names)}: {reason}." for reason, names in names_by_reason.items()]
    return shown, " ".join(["Not run:", *parts]) if parts else ""
