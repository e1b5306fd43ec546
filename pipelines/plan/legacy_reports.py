"""Legacy (0.14): rename the baseline of a user's backbone in a target's finished reports.

Their jobs would be cheap, but Snakemake would repeat all that follows them, such as the predictions
of whole datasets. So the files are edited, and keep their modification times.
"""

import html
import os
import stat
from contextlib import suppress
from pathlib import Path

from pipelines.io.atomic import write_bytes
from pipelines.io.errors import PipelineError
from pipelines.plan.stage import SETTINGS, SETTINGS_FOLDER, Stage
from pipelines.settings.methods import RANDOM_ROWS, as_built, method_name

REPORTS = ("{}.csv", "{}.html", "{}_model/README.md", "{}_student/README.md")


def rename_baselines(target: str, backbone: str) -> None:
    """Edit the reports that were made with `backbone`, and not before an edit of the settings."""
    settings = SETTINGS_FOLDER / "compare_methods" / target / SETTINGS
    try:
        if backbone not in Stage.read(settings).code:
            return
    except (OSError, ValueError, KeyError):  # The comparison is then made again.
        return
    for report in (Path("results", pattern.format(target)) for pattern in REPORTS):
        if report.suffix == ".csv" and {*backbone} & {",", '"'}:
            continue  # The cell would need quotes.
        with suppress(OSError, PipelineError):  # It may be missing, or write-protected.
            if report.stat().st_mtime_ns >= settings.stat().st_mtime_ns:
                _rename(report, html.escape(backbone) if report.suffix == ".html" else backbone)


def _rename(report: Path, backbone: str) -> None:
    status = report.stat()
    content = stored = report.read_bytes()
    for name in map(method_name, RANDOM_ROWS):
        content = content.replace(name.encode(), as_built(name, backbone).encode())
    if content != stored and status.st_mode & stat.S_IWUSR:
        write_bytes(report, content)
        os.utime(report, ns=(status.st_atime_ns, status.st_mtime_ns))
