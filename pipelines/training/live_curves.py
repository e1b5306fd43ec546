"""Training curves that can be read while a training runs: CSV files and TensorBoard events.

They are written beside `history.parquet`. No job reads them, so they are no outputs of a rule.
"""

import csv
import io
import shutil
from collections.abc import Mapping
from pathlib import Path

from pipelines.io.atomic import open_to_append, write_text

HISTORY, STEPS, TENSORBOARD = "history.csv", "steps.csv", "tensorboard"
STEPS_HEADER = "step,loss,learning_rate\n"


class LiveCurves:
    """Writes a row for each validation interval to history.csv, and for each step to steps.csv."""

    def __init__(self, folder: Path, has_tensorboard: bool) -> None:
        self._folder = folder
        self._rows: list[Mapping[str, float]] = []
        self._columns = ["step"]
        self._has_steps = False
        self._events = None
        (folder / HISTORY).unlink(missing_ok=True)
        if has_tensorboard:
            # The import takes seconds.
            from torch.utils.tensorboard import SummaryWriter

            shutil.rmtree(folder / TENSORBOARD, ignore_errors=True)
            self._events = SummaryWriter(str(folder / TENSORBOARD), flush_secs=10)

    def __enter__(self) -> "LiveCurves":
        return self

    def __exit__(self, *error: object) -> None:
        if self._events:
            self._events.close()

    def add_interval(self, row: Mapping[str, float]) -> None:
        """Add a row of the history. A resumed training passes its earlier rows again."""
        step = int(row["step"])
        self._rows.append({**row, "step": step})
        new_columns = [name for name in row if name not in self._columns]
        self._columns += new_columns
        text = io.StringIO()
        writer = csv.DictWriter(text, self._columns, lineterminator="\n")
        if new_columns:
            writer.writeheader()
            writer.writerows(self._rows)
            write_text(self._folder / HISTORY, text.getvalue())
        else:
            writer.writerow(self._rows[-1])
            self._append(HISTORY, text.getvalue())
        if self._events:
            for name in row.keys() - {"step"}:
                self._events.add_scalar(name, row[name], step)
            self._events.flush()

    def add_step(self, step: int, loss: float, learning_rate: float) -> None:
        """Add one optimiser step; the first has the number 1."""
        if not self._has_steps:
            self._keep_steps_before(step)
            self._has_steps = True
        self._append(STEPS, f"{step},{loss:.6g},{learning_rate:.6g}\n")
        if self._events:
            self._events.add_scalar("step_loss", loss, step)

    def _keep_steps_before(self, step: int) -> None:
        """Drop the steps that an interrupted training took after its last checkpoint."""
        path = self._folder / STEPS
        lines = path.read_text("utf-8", "replace").splitlines(True) if path.exists() else []
        kept = []
        for line in lines[1:]:
            try:
                number, loss, _ = map(float, line.split(","))
            except ValueError:
                continue
            if number < step and line.endswith("\n"):
                kept.append(line)
                if self._events:
                    self._events.add_scalar("step_loss", loss, int(number))
        write_text(path, "".join([STEPS_HEADER, *kept]))

    def _append(self, name: str, text: str) -> None:
        with open_to_append(self._folder / name) as file:
            file.write(text)
