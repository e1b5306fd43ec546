"""Move the results of releases 0.1 and 0.2 aside, since their paths are now symbolic links.

Those releases named folders after presets, and described each output in `.provenance/` beside it.
Releases 0.3 to 0.15 converted only the results that a run requested, and left the others in place.
"""

import itertools
import logging
import shutil
from pathlib import Path

from pipelines.io.former_outputs import RESULTS

log = logging.getLogger(__name__)

RECORDS, DESTINATION = ".provenance", "before_upgrade"
ADOPTED = RESULTS / "settings/legacy_names.json"
# Old results are moved to this temporary folder first, so that an interrupted move can resume.
PARTIAL = RESULTS / f".{DESTINATION}"
# Folders in results/ whose subfolders are now symbolic links to folders named by a hash.
LINKED_FOLDERS = (
    *("clustering", "encoding", "evaluation", "frames", "image_teacher", "motion"),
    *("pretraining", "training", "trajectories"),
)


def move_old_results(is_dry: bool) -> None:
    """Move any results of releases 0.1 and 0.2 to results/before_upgrade/, and log a warning."""
    paths = _list_old_results()
    if not paths and not PARTIAL.exists():
        return
    folders = (RESULTS / f"{DESTINATION}{number or ''}" for number in itertools.count())
    folder = next(folder for folder in folders if not folder.exists())
    if not is_dry:
        for path in paths:
            _move(path, PARTIAL / path.relative_to(RESULTS))
        PARTIAL.rename(folder)
    log.warning(
        "This project has results of release 0.1 or 0.2, which are computed again when you ask "
        f"for them. {'A real run moves them' if is_dry else 'They were moved'} to "
        f"{folder.as_posix()}/. Exported models also stay in their place until they are replaced."
    )


def _list_old_results() -> list[Path]:
    has_records = any(any(RESULTS.glob(f"{top}/{RECORDS}")) for top in (".", "data/*", "data/*/*"))
    if not ADOPTED.parent.exists():
        paths = RESULTS.iterdir() if has_records or PARTIAL.exists() else ()
        return [path for path in paths if DESTINATION not in path.name]
    if not has_records and not ADOPTED.exists():
        return []
    folders = {
        record.parents[1]
        for name in LINKED_FOLDERS
        for record in (RESULTS / name).rglob(f"{RECORDS}/*.json")
        if _is_stored(record.parents[1] / record.stem)
    }
    files = {file for folder in folders for file in folder.rglob("*") if _is_stored(file)}
    return sorted(files)


def _is_stored(path: Path) -> bool:
    return path.is_file() and not path.is_symlink()


def _move(path: Path, destination: Path) -> None:
    destination.parent.mkdir(parents=True, exist_ok=True)
    # Copy an exported model instead of moving it, since users' scripts load it from this path.
    if path.name.endswith("_model") and path.is_dir():
        shutil.copytree(path, destination, dirs_exist_ok=True)
    else:
        path.rename(destination)
