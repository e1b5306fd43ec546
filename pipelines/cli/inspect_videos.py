"""`motion inspect` and `pipelines.inspect_videos`: show what a collection of videos contains."""

from __future__ import annotations  # `inspect.signature` must not evaluate lazy imports' names.

import argparse
from collections.abc import Iterable
from numbers import Integral
from pathlib import Path
from typing import TYPE_CHECKING

from pipelines.cli.arguments import (
    add_half,
    add_machine_options,
    is_table,
    output_file,
    positive,
    print_line,
)
from pipelines.cli.train import read_dataset_options
from pipelines.io.errors import ConfigError, MachineError, as_command
from pipelines.io.user_cache import ensure_cache, is_writable

# Slow libraries are imported inside the functions, to keep `motion --help` fast.
if TYPE_CHECKING:
    import pandas as pd

DEFAULT_REPORT = "inspect.html"


def add_command(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = commands.add_parser("inspect", help="find copies, faults, outliers and clusters")
    parser.set_defaults(command=_inspect)
    parser.add_argument(
        "paths",
        nargs="+",
        metavar="VIDEO",
        help="files or folders, .txt files with a path in each line, or a table of `motion embed`",
    )
    parser.add_argument(
        "-o",
        "--out",
        type=output_file(".html"),
        default=DEFAULT_REPORT,
        help="the report, which gets a .csv and the features' .parquet beside it "
        "(default: %(default)s)",
    )
    add_half(parser)
    parser.add_argument(
        "--num-clusters", type=positive, metavar="N", help="default: chosen by the silhouette"
    )
    add_machine_options(parser)


def inspect_videos(
    videos: str | Path | Iterable[str | Path],
    out: str | Path = DEFAULT_REPORT,
    *,
    by: str | None = None,
    num_clusters: int | None = None,
) -> pd.DataFrame:
    """Write the report of `motion inspect`, and return [its table](features.md#inspect-videos).

    Args:
        videos: Files or folders, or one table of `motion embed`.
        out: The report, NAME.html. The table is written to NAME.csv, whose edits stay, and the
            videos' features are kept in NAME.parquet.
        by: "motion" or "appearance", to use that half of `builtin` for all but the copies.
        num_clusters: Defaults to the number with the best silhouette.

    Raises:
        PipelineError: If an output exists, and is another kind of file.
    """
    import pandas as pd

    from pipelines.features.encoders.builtin import Builtin
    from pipelines.features.encoders.library_threads import single_threaded
    from pipelines.features.inspection import report
    from pipelines.features.inspection.collection import Collection
    from pipelines.features.inspection.findings import COLUMNS, NEARLY_STILL, inspect_collection
    from pipelines.io.curated_table import KEEP, SPLIT, common_folder
    from pipelines.labs.api.arguments import checked_paths, output_path
    from pipelines.labs.datasets.curation import curate, read_earlier, read_labels
    from pipelines.labs.inference.paths import video_paths
    from pipelines.settings.datasets import CsvOptions
    from pipelines.video.video_paths import listed_paths

    if not (num_clusters is None or (isinstance(num_clusters, Integral) and num_clusters > 0)):
        raise ConfigError(f"num_clusters: expected a whole number above 0, found {num_clusters!r}")
    paths, page = checked_paths(videos), Path(out)
    output_path(page, [".html"])
    report.check_outputs(page)
    read_earlier(table := page.with_suffix(".csv"))  # Called for its errors.
    if not is_writable(page.parent):
        raise MachineError(f"expected a writable folder for {page}; choose another")
    if not any(map(is_table, paths)):
        files = video_paths(listed_paths(paths))
        if len(paths) == 1 and files != paths and Path(paths[0]).is_dir():
            read_labels(files, read_dataset_options(Path(paths[0])))  # Called for its questions.
        (encoder := Builtin()).description.check_half(by)
        collection = Collection.of_videos(files, page.with_suffix(".parquet"), encoder)
    elif len(paths) == 1:
        collection = Collection.of_table(Path(paths[0]))
        collection.table.description.check_half(by)
    else:
        raise ConfigError("expected videos or one table of features, found a table and more")
    with single_threaded:
        findings, relations = inspect_collection(collection, by, num_clusters)
        is_usable = (findings["duplicate_of"] == "") & findings["remark"].isin(["", NEARLY_STILL])
        usable = dict(zip(findings["path"], is_usable, strict=True))
        is_folder = len(paths) == 1 and [*usable] != paths and Path(paths[0]).is_dir()
        root = Path(paths[0]) if is_folder else common_folder(usable)
        options = read_dataset_options(root) if root.is_dir() else CsvOptions(root=str(root))
        earlier = read_earlier(table)  # The user may have edited it meanwhile.
        rows, record = curate(table, earlier, usable, relations, options)
        cells = pd.DataFrame([*rows.values()]).drop(columns=[*COLUMNS], errors="ignore").fillna("")
        label = ["label"] if cells["label"].any() else []
        columns = [*dict.fromkeys([*COLUMNS, KEEP, *label, "group", SPLIT, *earlier.table.columns])]
        columns += [name for name in cells.columns if name not in (*columns, "label")]
        dataset = findings[[*COLUMNS]].join(cells)[columns]
        findings = findings.assign(**cells[[KEEP, SPLIT]])
        html = report.render(findings, by, is_table(paths[0]))
    report.write_outputs(page, html, dataset, earlier.table.form, record)
    return dataset


@as_command()
def _inspect(args: argparse.Namespace) -> None:
    ensure_cache("snakemake", Path())  # before huggingface_hub is imported
    from pipelines.features.inspection.report import summarise

    table = inspect_videos(args.paths, args.out, by=args.by, num_clusters=args.num_clusters)
    print_line(summarise(table))
    print_line(
        f"Report: {args.out}; {args.out.with_suffix('.csv')} is the dataset, and may be edited"
    )
