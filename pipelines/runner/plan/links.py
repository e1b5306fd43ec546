"""Symlinks from readable paths, such as results/frames/PRESET/..., into folders named by hash."""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path

from pipelines.io.errors import PipelineError
from pipelines.io.link_result import MAX_COPIED_BYTES, indexed_files, leads_to, link
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import CODE_FOLDER, SETTINGS, Stages, new_input
from pipelines.settings.training import KEPT_FOLDER


def documented(stages: Stages, address: str, file: Path) -> Iterator[Path]:
    """Yield a file's symlink paths, one per preset or target.

    Presets and targets that are derived for a table's row, such as `mine-1a2b3c4d`, get no link.
    """
    folder = Path(stages[address].folder)
    for name in stages.names[address]:
        if "-" not in name:
            yield folder.with_name(name) / file.relative_to(folder)


def link_all(stages: Stages, addresses: Iterable[str]) -> None:
    """Link the finished files of some stages and of their upstream stages."""
    for address in stages.with_earlier(addresses):
        for file in Path(stages[address].folder).rglob("[!.]*"):
            is_code = (
                file.is_relative_to(Path(stages[address].folder, CODE_FOLDER))
                and file.suffix == ".py"
            )
            # Don't link intermediate checkpoints: such links would be stale during the next
            # training.
            is_kept = file.match(f"{KEPT_FOLDER}/*.pt")
            if file.is_file() and file.name != SETTINGS and not is_code and not is_kept:
                # Linking fails if the folder is read-only, or if another program has the file open.
                with suppress(OSError, PipelineError):
                    for path in documented(stages, address, file):
                        link(path, file, may_copy=file.stat().st_size <= MAX_COPIED_BYTES)
                        if file.name == "steps.csv":
                            _unlink_other_events(path.parent, file.parent)


def _unlink_other_events(named: Path, hashed: Path) -> None:
    """Unlink an earlier training's TensorBoard logs, which would be merged with the new curves."""
    for path in named.glob("tensorboard/events.out.tfevents.*"):
        if not (hashed / path.relative_to(named)).exists():
            path.unlink()


def linked_file(plan: Plan, folder: str, preset: str, file: str) -> list[str]:
    """Return the inputs of the rule `link_result`; invalidate a symlink to the wrong file."""
    path = Path("results", folder, preset, file)
    target = plan.rules.resolved(path.as_posix())
    # If the file is an index, also check the links to its shards: a run with other settings may
    # have redirected them.
    shards = {path.with_name(shard.name): shard for shard in indexed_files(Path(target))}
    are_linked = all(leads_to(name, shard) for name, shard in shards.items() if name.is_symlink())
    if leads_to(path, Path(target)) and path.exists() and are_linked:
        return [target]
    if not plan.is_dry:
        with suppress(OSError):
            path.unlink() if path.is_symlink() else os.utime(path, (0, 0))
        return [target]
    return [target, new_input(target)]
