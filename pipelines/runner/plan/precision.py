"""`precision: auto` and the GPU profiles reuse a project's trainings in another precision."""

import copy
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from pipelines.runner.plan.stage import FOLDERS, SETTINGS, Stage, Stages
from pipelines.settings.sections import merged

GPU_PROFILES = ("1_gpu", "8_gpus")


class StagesInAnyPrecision(Stages):
    """Stages that keep their hash for another precision, if their training has begun only in it."""

    def __init__(self, precision_file: str = "") -> None:
        """`precision_file` has set the precision of all recipes, if any file has."""
        super().__init__()
        # Each precision that leaves a choice, and those that it accepts, in order of preference.
        self._accepted = {"auto": ("float32", "bfloat16")}
        if Path(precision_file).parent.name in GPU_PROFILES:
            self._accepted["bfloat16"] = "auto", "float32"

    def register(self, call: str, stage: Stage, folder: str) -> str:
        address = super().register(call, stage, folder)
        others = self._accepted.get(stage.settings.get("recipe", {}).get("precision"), ())
        if not others or self[address] is not stage or address in self._used:
            return address
        accepted = (_in_precision(stage, precision) for precision in others)
        kept = next((one for one in accepted if self._has_begun(one.address(), folder)), stage)
        if kept is stage:
            return address
        kept_address = super().register(call, kept, folder)
        if address not in self.planned.values():
            del self[address]
        return kept_address

    def _has_begun(self, address: str, folder: str) -> bool:
        # Users may delete a finished training's folder, and keep the results that derive from it.
        is_deleted = address in self.last.values() and not Path(folder, address).exists()
        return address in self._used or is_deleted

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


def _in_precision(stage: Stage, precision: str) -> Stage:
    other = copy.copy(stage)
    other.settings = merged(stage.settings, {"recipe": {"precision": precision}})
    return other
