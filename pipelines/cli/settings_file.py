"""The settings file `NAME.yaml` that `motion train`, `extract` and `pretrain` write."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar, Self

from pipelines.io.atomic import rewrite_file, write_text
from pipelines.io.backups import back_up_file
from pipelines.io.upgrade.settings import FORMAT
from pipelines.settings.sections import Section, merged

LOCK = Path(".snakemake/settings.lock")
HEADER = """\
# Settings of `motion {command}`. It keeps your values, unless an option replaces them.
# Whenever it changes a value, it writes this file again without your comments.
"""


@dataclass(frozen=True)
class SettingsFile:
    """The values of a settings file. Callers hold `locked()` until the workflow has read it."""

    name: str
    values: Section
    command: ClassVar[str]

    @staticmethod
    @contextmanager
    def locked() -> Iterator[None]:
        """Wait for the other commands that write settings, and refuse if another run is active."""
        from pipelines.runner.machine import check_no_run, take_turn

        with take_turn(LOCK):
            check_no_run()
            yield

    @classmethod
    def read(cls, name: str) -> Self:
        """Return the saved values, which are empty if there is no such file."""
        from pipelines.settings.config_file import read_config_file

        path = cls(name, {}).path
        saved = read_config_file(path) if path.exists() else {}
        # A section whose entries are all commented out loads as None.
        return cls(name, {key: value for key, value in saved.items() if value is not None})

    @property
    def path(self) -> Path:
        return Path(f"{self.name}.yaml")

    def advice(self) -> str:
        """Return the command-specific comment lines at the top of the file, below `HEADER`."""
        raise NotImplementedError

    def changed(self, changes: Section) -> Self:
        return replace(self, values=merged(self.values, changes))

    def save(self) -> None:
        if self.values != self.read(self.name).values:
            text = HEADER.format(command=self.command) + self.advice() + self._as_yaml()
            former = self.path.read_bytes().splitlines() if self.path.exists() else []
            if any(b"#" in line for line in {*former} - {*text.encode().splitlines()}):
                back_up_file(self.path, f"Writing {self.path} without your comments")
            rewrite_file(self.path, text.encode())

    def save_for_one_run(self) -> Path:
        """Write the values to a scratch file instead of NAME.yaml, for one run; return its path."""
        path = LOCK.with_name(self.path.name)
        write_text(path, self._as_yaml())
        return path

    def _as_yaml(self) -> str:
        import yaml

        # Block style, so that users can append keys.
        values = {"format": FORMAT, **self.values}
        return yaml.safe_dump(values, allow_unicode=True, sort_keys=False)
