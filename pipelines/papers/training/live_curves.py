"""Live training curves, as CSV files and TensorBoard events.

They are written next to `history.parquet`. No job reads them, so they are not rule outputs.
"""

import csv
import io
import shutil
from collections.abc import Mapping
from pathlib import Path

from pipelines.io.atomic import open_to_append, write_text

HISTORY, STEPS, TENSORBOARD = "history.csv", "steps.csv", "tensorboard"
# The columns of steps.csv after `step`, with their names in TensorBoard.
STEP_COLUMNS = {
    "loss": "step_loss",
    "learning_rate": None,
    "grad_norm": "step_grad_norm",
    "data_wait": "step_data_wait",
    "gpu_peak_gb": "step_gpu_peak_gb",
    "seconds": None,
}


class LiveCurves:
    """Logger of validation intervals to history.csv and of steps to steps.csv."""

    def __init__(self, folder: Path, has_tensorboard: bool) -> None:
        self._folder = folder
        self._rows: list[Mapping[str, float]] = []
        self._columns = ["step"]
        self._has_steps = False
        self._events = None
        (folder / HISTORY).unlink(missing_ok=True)
        if has_tensorboard:
            # Import lazily: TensorBoard takes seconds to load.
            from torch.utils.tensorboard import SummaryWriter

            shutil.rmtree(folder / TENSORBOARD, ignore_errors=True)
            self._events = SummaryWriter(str(folder / TENSORBOARD), flush_secs=10)

    def __enter__(self) -> LiveCurves:
        return self

    def __exit__(self, *error: object) -> None:
        if self._events:
            self._events.close()

    def add_settings(self, text: str) -> None:
        if self._events:
            self._events.add_text("settings", text)

    def add_interval(self, row: Mapping[str, float]) -> None:
        """Log a history row; a resumed run replays its earlier rows first."""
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

    def add_step(self, step: int, values: Mapping[str, float]) -> None:
        """Log one optimiser step, counted from 1."""
        if not self._has_steps:
            self._keep_steps_before(step)
            self._has_steps = True
        self._append(STEPS, _step_line(step, values))
        self._add_step_events(step, values)

    def _add_step_events(self, step: int, values: Mapping[str, float]) -> None:
        for name, value in values.items():
            if self._events and (tag := STEP_COLUMNS[name]):
                self._events.add_scalar(tag, value, step)

    def _keep_steps_before(self, step: int) -> None:
        """Drop the steps that an interrupted run logged after its last checkpoint."""
        path = self._folder / STEPS
        lines = path.read_text("utf-8", "replace").splitlines(True) if path.exists() else []
        valid_lines = []
        for line in lines[1:]:
            cells = dict(zip(lines[0].strip().split(","), line.strip().split(","), strict=False))
            try:
                values = {name: float(cells[name]) for name in STEP_COLUMNS if cells.get(name)}
                number = int(cells["step"])
            except KeyError, ValueError:
                continue
            if number < step and line.endswith("\n"):
                valid_lines.append(_step_line(number, values))
                self._add_step_events(number, values)
        write_text(path, "".join([",".join(["step", *STEP_COLUMNS]), "\n", *valid_lines]))

    def _append(self, name: str, text: str) -> None:
        with open_to_append(self._folder / name) as file:
            file.write(text)


def _step_line(step: int, values: Mapping[str, float]) -> str:
    cells = (f"{values[name]:.6g}" if name in values else "" for name in STEP_COLUMNS)
    return f"{step},{','.join(cells)}\n"
