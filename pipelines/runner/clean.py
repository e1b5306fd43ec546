"""Command `motion clean`: list or remove the hashed folders and caches that are no longer used.

A folder is in use if the latest settings of a table, report, model or figure contain its hash, if a
documented path links into it, or if it is upstream of a folder in use. The latest features of each
recording are in use as long as it exists, since `motion find` leaves no settings. If its whole
folder is missing or empty, the drive may be unplugged, so they are kept too.
"""

import shutil
import sys
from collections.abc import Collection
from contextlib import nullcontext
from pathlib import Path

from rich.filesize import decimal

from pipelines.features import step_source
from pipelines.io.errors import ConfigError, listed
from pipelines.io.features_store import CACHES
from pipelines.io.provenance import results_version
from pipelines.plan.monitor import MONITOR_RECORD
from pipelines.plan.stage import ADDRESS, LAST_ADDRESSES, SETTINGS, SETTINGS_FOLDER, Stage
from pipelines.runner.machine import hold_for_run
from pipelines.settings.training import KEPT_FOLDER

RESULTS = Path("results")
# Legacy (0.3): the features of recordings, before they were results.
LEGACY_CACHE = Path("scratch/events")


def unused_folders() -> list[Path]:
    stages = {p.parent for p in RESULTS.rglob(SETTINGS) if SETTINGS_FOLDER not in p.parents}
    folders = {folder.name: folder for folder in stages if ADDRESS.fullmatch(folder.name)}
    texts = [path.read_text("utf-8") for path in SETTINGS_FOLDER.rglob(SETTINGS)]
    # Keep the folders that a run with the profile `frozen` would reuse.
    texts += [LAST_ADDRESSES.read_text("utf-8")] if LAST_ADDRESSES.exists() else []
    texts += [str(path.readlink()) for path in RESULTS.rglob("*") if path.is_symlink()]
    for text in texts:
        for address in folders.keys() & ADDRESS.findall(text):
            folder = folders.pop(address)
            for path in folder / SETTINGS, *folder.glob(f"*/*/*/{MONITOR_RECORD}"):
                texts.append(path.read_text("utf-8"))
    return sorted({*folders.values()} - _latest_step_features())


def _latest_step_features() -> set[Path]:
    latest: dict[tuple[str, bool], Path] = {}
    paths = (RESULTS / step_source.FOLDER).glob(f"*/{SETTINGS}")
    for path in sorted(paths, key=lambda path: path.parent.stat().st_mtime_ns):
        stage = Stage.read(path)
        video, content = (stage.settings["source"][key] for key in ("video", "content"))
        is_current = stage.version == results_version(stage.command)
        digest = content.partition(" ")[0]
        if is_current and (_is_offline(video) or digest == step_source.video_digest(Path(video))):
            latest[digest, "is_for_network" in stage.settings["source"]["steps"]] = path.parent
    return {*latest.values()}


def _is_offline(video: str) -> bool:
    """Return whether a recording may be on an unplugged drive, whose mount point stays empty."""
    folder = Path(video).resolve().parent
    return not folder.is_dir() or not any(folder.iterdir())


def _offline_note() -> str:
    paths = sorted((RESULTS / step_source.FOLDER).glob(f"*/{SETTINGS}"))
    videos = {path.parent: Stage.read(path).settings["source"]["video"] for path in paths}
    offline = {folder: video for folder, video in videos.items() if _is_offline(video)}
    if not offline:
        return ""
    places = sorted({Path(video).parent.as_posix() for video in offline.values()})
    return (
        f"\n{decimal(sum(map(_size, offline)))} are features of recordings in {listed(places, 3)}, "
        "which is missing or empty. They are kept, in case a drive is unplugged. To have them "
        "removed, create that folder with any file in it."
    )


def _checkpoints_note(unused: Collection[Path]) -> str:
    num_bytes = sum(
        path.stat().st_size
        for path in RESULTS.glob(f"*training/**/{KEPT_FOLDER}/*.pt")
        if not path.is_symlink() and not any(folder in unused for folder in path.parents)
    )
    if not num_bytes:
        return ""
    return (
        f"\n{decimal(num_bytes)} are intermediate networks of current trainings, in folders named "
        f"{KEPT_FOLDER}. You can delete those that no entry of `weights` names."
    )


def outdated_caches() -> dict[Path, str]:
    """Return the cache folders of other versions, each with its command."""
    outdated = {LEGACY_CACHE: "learn_events"} if LEGACY_CACHE.is_dir() else {}
    for command, cache in CACHES.items():
        for folder in sorted(cache.glob(f"{command} *")):
            if folder.name.partition("-")[0] != results_version(command):
                outdated[folder] = command
    return outdated


def _size(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def clean(remove: bool) -> None:
    if not RESULTS.is_dir():
        raise ConfigError("expected a folder results/ here; change to the folder where you trained")
    with hold_for_run() if remove else nullcontext():
        folders = {folder: Stage.read(folder / SETTINGS).command for folder in unused_folders()}
        total, folders = 0, folders | outdated_caches()
        cached = sum(
            _size(path)
            for cache in CACHES.values()
            for path in cache.glob("*")
            if path not in folders
        )
        for folder, command in folders.items():
            size = _size(folder)
            sys.stdout.write(f"{decimal(size):>10}  {folder}  {command}\n")
            total += size
            if remove:
                shutil.rmtree(folder)
    amount = f"{decimal(total)} in {len(folders)} folders"
    if not folders:
        summary = "There is nothing to remove: all of results/ is in use."
    elif remove:
        summary = f"Removed {amount}."
    else:
        summary = (
            f"{amount} were computed with settings, recordings or a version that you have changed "
            "since. They only save time if you change back. To remove them: motion clean --remove"
        )
    if cached:
        caches = ", ".join(cache.as_posix() for cache in CACHES.values() if cache.is_dir())
        summary += (
            f"\n{decimal(cached)} in {caches} save time when videos are added. You can delete "
            "these caches when nothing runs."
        )
    sys.stdout.write(f"{summary}{_checkpoints_note(folders)}{_offline_note()}\n")
