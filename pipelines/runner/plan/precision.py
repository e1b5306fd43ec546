"""`precision: auto` accepts any precision, so it reuses a project's trainings in float32."""

import copy
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from pipelines.runner.plan.stage import FOLDERS, SETTINGS, Stage, Stages
from pipelines.settings.sections import merged


class StagesInAnyPrecision(Stages):
    """Stages that keep their hash for float32 if their training has started or finished in it."""

    def register(self, call: str, stage: Stage, folder: str) -> str:
        address = super().register(call, stage, folder)
        is_automatic = stage.settings.get("recipe", {}).get("precision") == "auto"
        if not is_automatic or self[address] is not stage or address in self._used:
            return address
        in_float32 = copy.copy(stage)
        in_float32.settings = merged(stage.settings, {"recipe": {"precision": "float32"}})
        former = in_float32.address()
        # Users may delete a finished training's folder, and keep the results that derive from it.
        is_deleted = former in self.last.values() and not Path(folder, former).exists()
        if former not in self._used and not is_deleted:
            return address
        del self[address]
        return super().register(call, in_float32, folder)

    @cached_property
    def _used(self) -> set[str]:
        """The hashes of the stages that have a result or a live curve, and of those upstream."""
        paths = (path for folder in FOLDERS for path in Path(folder).glob(f"*/{SETTINGS}"))
        folders = {path.parent.name: path.parent for path in paths if not path.parent.is_symlink()}
        stored = Stages()
        for address, folder in folders.items():
            with suppress(ValueError, KeyError):  # A damaged file is written again when needed.
                stored[address] = Stage.read(folder / SETTINGS)
        return stored.with_earlier(
            address
            for address, folder in folders.items()
            if any(file.suffix in (".csv", ".parquet", ".pt") for file in folder.rglob("*"))
        )
