"""The folder of clips that the labelling interface shows, and its table."""

import logging
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from pipelines.features.descriptors.motion_volume import read_motion
from pipelines.io.atomic import update_file
from pipelines.io.curated_table import is_curated
from pipelines.io.errors import ConfigError, DatasetError, UnreadableVideoError, listed
from pipelines.labs.annotations.annotation_table import (
    Rows,
    is_generated,
    read_annotations,
    record_path,
)
from pipelines.labs.datasets.class_folders import (
    FolderClips,
    check_is_not_above,
    is_generic_name,
)
from pipelines.labs.datasets.clip_record import location_of, path_of_record, read_record
from pipelines.labs.datasets.csv_adapter import annotated_recordings, table_path
from pipelines.labs.datasets.follow_clips import FollowedTable
from pipelines.labs.datasets.manual_labels import prepare_table, set_labels
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.features.step_source import video_digest
from pipelines.labs.labelling.active_learning import Described
from pipelines.labs.labelling.journal import Journal
from pipelines.labs.studies.annotation_files import USUAL_TABLE
from pipelines.settings.datasets import CsvOptions
from pipelines.settings.values import MOTION_HEIGHT
from pipelines.video.datasets.listing import nameable_files
from pipelines.video.video_files import path_from

log = logging.getLogger(__name__)

# Maximum number of clips whose features (0.3 MB each) are extracted, labelled ones first.
MAX_DESCRIBED = 2000


class Clip(NamedTuple):
    name: str
    path: Path


class ClipFolder:
    """A folder of clips with its annotation table, plus an optional unlabelled folder."""

    def __init__(
        self, root: Path, unlabelled: Path | None = None, annotations: str = USUAL_TABLE
    ) -> None:
        self._root = root
        self._options = options = CsvOptions(root=str(root), annotations=annotations)
        self.table = table_path(root, options)
        if recordings := annotated_recordings(options):
            raise ConfigError(
                f"{root}: expected clips, found recordings with annotated events; name the "
                f"recording to annotate, such as {root / recordings[0].path}"
            )
        files, _ = nameable_files(root)
        if is_curated(self.table):
            files = [row.clip for row in read_annotations(root, self.table).rows if row.is_there]
        more = nameable_files(unlabelled)[0] if unlabelled else []
        pool = {path_from(root, f"{unlabelled}/{path}"): f"{unlabelled}/{path}" for path in more}
        if not files and not pool:
            raise ConfigError(f"{root}: expected videos, found none")
        if self.table.exists():
            prepare_table(root, self.table, [unlabelled] if unlabelled else [])
        self._keep_table([unlabelled] if unlabelled and pool else [])
        self._groups = {
            clip: row.get("group") or clip
            for clip, row in read_annotations(root, self.table).by_clip().items()
        }
        in_table = (clip for clip in self._groups if (root / clip).is_file())
        self._paths = sorted({*files, *in_table, *pool})
        self.clips = [Clip(pool.get(path, path), root / path) for path in self._paths]
        record = read_record(root, self.table, path_of_record(root, self.table))
        self._ever_listed = {clip.path for clip in record.clips if clip.is_excluded}
        self.excluded: list[int] = []  # The clips whose rows the user has deleted.

    def open_journal(self, read_labels: Callable[[], Mapping[int, str]]) -> Journal:
        numbers = {path: number for number, path in enumerate(self._paths)}
        return Journal(
            self.table,
            location_of(self._root, self.table),
            lambda: {self._paths[number]: label for number, label in read_labels().items()},
            lambda losses: self.write_labels(
                {numbers[loss.key]: loss.saved for loss in losses}, {}
            ),
            lambda path: video_digest(self._root / path) if path in numbers else "",
        )

    def _keep_table(self, pools: Sequence[Path]) -> None:
        """Create or update a generated table as training does; leave a user's own table alone."""
        if self.table.exists() and not is_generated(self.table):
            return
        # Ignore errors: splitting fails while too few classes are labelled, which is normal here,
        # and training will report a `recording` pattern that no longer matches.
        with suppress(ConfigError, DatasetError):
            options = {"root": str(self._root), "annotations": self._options.annotations}
            # Reuse the table's `recording` pattern; another would regenerate its groups and splits.
            options["recording"] = read_record(
                self._root, self.table, record_path(self.table)
            ).recording
            name = self._root.resolve().name
            update_annotations(name, {"adapter": "csv", **options}, pools=pools)
        if not self.table.exists():
            update_file(self.table, lambda: self._write_without_splits(pools))

    def _write_without_splits(self, pools: Sequence[Path]) -> None:
        """Write a table without splits, since clips are too few; folders may give labels."""
        followed = FollowedTable(self._options, self.table, pools)
        folder = followed.folder
        names = sorted({row["label"] for row in folder.rows.values()} - {""})
        if names and self._has_classes(folder, bool(pools)):
            log.warning(
                f"Taken for classes: {listed(names)}. If they are none, clear them in {self.table}"
            )
        elif names:
            followed.record.non_classes = names
            followed.apply_settings(self._options)
        followed.write()

    def _has_classes(self, folder: FolderClips, has_pool: bool) -> bool:
        """Return whether the folders are classes, rather than containers of the clips to label."""
        try:
            check_is_not_above(self._root, folder.rows if folder.class_folder == 1 else [])
        except ConfigError:
            return False
        labels = {row["label"] for row in folder.rows.values()}
        names = labels - {""}
        if any(map(str.isdigit, "".join(names))):  # trial01, 2027-01-04 or 100CANON
            return False
        if len(names) == 1:
            return has_pool and not is_generic_name(*names)
        # Treat the folders as classes only if that leaves some clips to label.
        return has_pool or "" in labels

    def read_labels(self) -> dict[int, str]:
        if not self.table.exists():
            raise DatasetError(
                f"{self.table} was deleted or moved. Put it back, or run the command again, which "
                "offers to restore the labels that were saved here."
            )
        return self._labels_in(read_annotations(self._root, self.table).by_clip())

    def _labels_in(self, rows: Rows) -> dict[int, str]:
        self._ever_listed.update(rows)
        unlisted = self._ever_listed - rows.keys()
        self.excluded = [number for number, path in enumerate(self._paths) if path in unlisted]
        return {
            number: rows[path]["label"]
            for number, path in enumerate(self._paths)
            if path in rows and rows[path]["label"]
        }

    def write_labels(self, labels: Mapping[int, str], before: Mapping[int, str]) -> dict[int, str]:
        """Save labels as `set_labels` does, and return all labels."""
        new, old = ({self._paths[n]: text for n, text in one.items()} for one in (labels, before))
        return self._labels_in(set_labels(self._root, self.table, new, old))

    def describe(self) -> Iterator[tuple[int, Described]]:
        """Yield the motion features of the readable clips, labelled ones first."""
        labels = self.read_labels()
        order = sorted(range(len(self.clips)), key=lambda number: number not in labels)
        for number in order[:MAX_DESCRIBED]:
            clip = self.clips[number]
            try:
                volume = read_motion(clip.path, MOTION_HEIGHT)
            except UnreadableVideoError:
                continue
            yield number, Described(volume, self._groups.get(self._paths[number], clip.name))


def labelled_elsewhere(folder: Path) -> Path | None:
    """Return a folder's annotation table if it has any labels."""
    table = table_path(folder, CsvOptions(root=str(folder)))
    has_labels = table.exists() and any(
        row.values["label"] for row in read_annotations(folder, table).rows
    )
    return table if has_labels else None
