"""Readable symlinks, such as results/frames/PRESET/..., into folders named by content hash."""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from pipelines.plan.plan import Plan
from pipelines.plan.stage import SETTINGS, Stages, new_input


def link(path: Path, target: Path) -> None:
    """Atomically replace `path` with a relative symlink to `target`."""
    if not leads_to(path, target):
        path.parent.mkdir(parents=True, exist_ok=True)
        partial = path.with_name(f".partial-{os.getpid()}-link")
        partial.symlink_to(os.path.relpath(target, path.parent))
        partial.replace(path)


def leads_to(path: Path, target: Path) -> bool:
    return path.is_symlink() and str(path.readlink()) == os.path.relpath(target, path.parent)


def documented(stages: Stages, address: str, file: Path) -> Iterator[Path]:
    """Yield a file's symlink paths, one per preset or target, except derived ones (with a dash)."""
    folder = Path(stages[address].folder)
    for name in stages.names[address]:
        if "-" not in name:
            yield folder.with_name(name) / file.relative_to(folder)


def link_all(stages: Stages, addresses: Iterable[str]) -> None:
    """Link the finished files of some stages and of their upstream stages."""
    for address in stages.with_earlier(addresses):
        for file in Path(stages[address].folder).rglob("[!.]*"):
            if file.is_file() and file.name != SETTINGS:
                # Some file systems have no symlinks; the hashed paths still work.
                with suppress(OSError):
                    for path in documented(stages, address, file):
                        link(path, file)


def linked_file(plan: Plan, folder: str, preset: str, file: str) -> list[str]:
    """Return the inputs of `link_result`, and invalidate a link that points elsewhere."""
    path = Path("results", folder, preset, file)
    target = plan.rules.resolved(str(path))
    if leads_to(path, Path(target)) and path.exists():
        return [target]
    if not plan.is_dry:
        with suppress(OSError):
            path.unlink() if path.is_symlink() else os.utime(path, (0, 0))
        return [target]
    return [target, new_input(target)]
