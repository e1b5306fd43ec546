"""Command: write the HTML report of MotionFit's Table 5. It works offline."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
import numpy as np
import pandas as pd

from pipelines.features.clustering.assign_pseudolabels import PSEUDOLABEL_SCHEMA
from pipelines.features.evaluation.intervals import Interval
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.features.reports.clips import Clips, DatasetConfig, encoded, rendered
from pipelines.features.reports.motion_rows import flow_colours, flow_limit
from pipelines.io import csv_rows
from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.parquet import read_table
from pipelines.io.provenance import project_folder
from pipelines.papers.tables.counts import Counts, estimate, paired, recordings_of, score_interval
from pipelines.papers.tables.counts_store import TableCounts, read_counts
from pipelines.papers.tables.definition import read_definition
from pipelines.papers.tables.publication import count_tested, leak_notes, one_decimal
from pipelines.papers.tables.runs_store import RUNS_SCHEMA
from pipelines.papers.tables.scope import (
    for_display,
    shared_remarks,
    split_published,
    without_remarks,
)
from pipelines.papers.training.history_store import read_history
from pipelines.settings.methods import REFERENCE_ROWS
from pipelines.video.film_strip import encode_strip, film_strip, spread

NUM_CLUSTERS = 4
NUM_MEMBERS = 5

RESULTS_VERSION = 5


class Clustering(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Paths of one MotionFit run's pseudo-labels, and of the flow that illustrates them."""

    pseudolabels: str
    flow: str  # One shard of the source's flow.


class BuildTable5Page(Arguments, kw_only=True):
    target: str
    datasets: tuple[DatasetConfig, ...]  # The evaluated dataset, then the source datasets.
    is_synthetic: bool
    clustering: Clustering | None  # None if MotionFit is not among the rows.
    histories: tuple[tuple[str, str], ...]  # Title and file of each training curve.
    titles_and_captions: dict[str, tuple[str, str]]  # Table texts, keyed by method.
    table: Path
    runs: Path
    counts: Path
    overlap: Path
    out: Output


class Bar(NamedTuple):
    """One bar of the chart: a measured row of the table. Scores are in percent."""

    method: str
    name: str
    description: str
    top1: Interval
    gain: Interval | None  # Gain over random initialisation.
    published: float | None  # The paper's score, comparable only at the paper's settings.


def main(args: BuildTable5Page) -> None:
    table = [row.values for row in csv_rows.read_table(args.table).rows]
    texts = args.titles_and_captions
    table = [row | {"key": row["method"], "caption": texts[row["method"]][1]} for row in table]
    rows, not_run = for_display(table, {method: title for method, (title, _) in texts.items()})
    measured: Any = read_table(args.runs, RUNS_SCHEMA, "build_table").to_dict("records")
    clips, remarks = Clips(args.datasets), shared_remarks([row["reason"] for row in rows])
    scored = read_counts(args.counts)
    printed_dataset = "hmdb51" if args.datasets[0].name == "hmdb51" else "ucf101"
    published = read_published(printed_dataset)
    is_comparable = any(row["published_top1"] for row in rows)
    if is_comparable:  # If no row is comparable, all published scores are shown, with a caveat.
        published = {row["key"]: float(text) for row in rows if (text := row["published_top1"])}
    bars = [bar(row, remarks, scored, published.get(row["key"])) for row in rows]
    best, lead = _best_transfer(bars, scored)
    deleted = _deleted_illustrations(args)
    content = {
        "score": one_decimal,
        "deleted": deleted,
        "target": args.target,
        "bars": bars,
        "by_method": {bar.method: bar for bar in bars},
        "best": best,
        "lead": lead,
        "printed_dataset": printed_dataset.upper(),
        "is_comparable": is_comparable,
        "not_run": not_run,
        "remarks": remarks,
        "is_smoke": any(row["status"] == "smoke" for row in rows),
        "is_synthetic": args.is_synthetic,
        "leaks": leak_notes(args.overlap, count_tested(measured)),
        "num_tested": count_tested(measured),
        "num_recordings": len(recordings_of(*scored.counts.values())),
        "num_seeds": len({run["seed"] for run in measured}),
        "clusters": clusters(args.clustering, clips) if args.clustering else [],
        "curves": [
            curve(title, Path(path)) for title, path in args.histories if path not in deleted
        ],
        "shape": f"{clips.size[1]} / {clips.size[0]}",
    }
    write_text(args.out, rendered(Path(__file__).with_name("table5.html"), content))
    log.info("%s: %.1f MB", args.out, args.out.stat().st_size / 1e6)


def _best_transfer(bars: Sequence[Bar], scored: TableCounts) -> tuple[Bar | None, Interval | None]:
    """Return the best transfer method, and its lead over MotionFit unless it is MotionFit."""
    # Exclude the baselines: random initialisation, supervised pretraining and the reference rows.
    transfer = [bar for bar in bars if bar.method not in ("random", "supervised", *REFERENCE_ROWS)]
    best, lead = max(transfer, key=lambda bar: bar.top1.mean, default=None), None
    if best and best.method != "motionfit" and ("motionfit", "top1") in scored.counts:
        lead = gain_over(scored.counts[best.method, "top1"], scored.counts["motionfit", "top1"])
    return best, lead


def _deleted_illustrations(args: BuildTable5Page) -> list[str]:
    paths = [path for _, path in args.histories]
    if args.clustering:
        paths += [args.clustering.flow, args.clustering.pseudolabels]
    return [path for path in paths if not Path(path).is_file()]


def read_published(dataset: str) -> dict[str, float | None]:
    """Return the paper's top-1 accuracy on one of its datasets, by method."""
    table = read_definition(project_folder() / "workflow/tables/table5.yaml")
    return {row.method: table.published(row, dataset).get("top1") for row in table.rows}


def bar(
    row: Mapping[str, str], remarks: Sequence[str], scored: TableCounts, published: float | None
) -> Bar:
    """Summarise a table row. With one seed, its intervals reflect only test set variation."""
    method, gain = row["key"], None
    counts = scored.counts[method, "top1"]
    if baseline := scored.baselines.get((method, "top1")):
        gain = gain_over(counts, scored.counts[baseline, "top1"])
    description = [row["caption"], without_remarks(split_published(row["reason"])[0], remarks)]
    return Bar(
        method,
        row["method"],
        "; ".join(filter(None, description)),
        score_interval(counts),
        gain,
        published,
    )


def gain_over(counts: Counts, baseline: Counts) -> Interval:
    gain = estimate(*paired(counts, baseline))
    return Interval(gain.mean, *gain.gain_interval())


def clusters(files: Clustering, clips: Clips) -> list[dict[str, object]]:
    """Return the largest clusters, each with its most central clips and the first clip's flow."""
    if not (Path(files.flow).is_file() and Path(files.pseudolabels).is_file()):
        return []
    flow = FlowStore([Path(files.flow)])
    units = read_table(Path(files.pseudolabels), PSEUDOLABEL_SCHEMA, "assign_pseudolabels")
    videos = [clips.videos[video_id] for video_id in units["video_id"]]
    units["class_name"] = [video.label for video in videos]
    # Clips of one recording look alike, so show only one clip per recording.
    units["recording"] = [f"{video.label} {video.group or video.video_id}" for video in videos]
    units["has_flow"] = units["video_id"].isin(flow.num_frames)
    sizes, shown = units["label"].value_counts(), []
    for label in sizes.index[sizes.index.isin(units.loc[units["has_flow"], "label"])][
        :NUM_CLUSTERS
    ]:
        members = units[units["label"] == label].sort_values("distance")
        first = members[members["has_flow"]].head(1)
        central = pd.concat([first, members]).drop_duplicates("recording").head(NUM_MEMBERS)
        previews = [preview(unit, flow, clips) for unit in central.to_dict("records")]
        classes = members["class_name"].value_counts()
        shown.append(
            {"label": label, "size": len(members), "members": previews}
            | {"classes": [*classes.head(2).items()], "num_known": classes.sum()}
            | {"flow": flow_preview(first.to_dict("records")[0], flow, clips.size)}
        )
    return shown


def preview(unit: Mapping[Any, Any], flow: FlowStore, clips: Clips) -> dict[str, object]:
    """Preview a pseudo-labelled clip, or its whole video if the frame rate is unknown."""
    video_id = unit["video_id"]
    if video_id not in flow.fps:
        return clips.shown(video_id)
    start, end = np.array([unit["first_frame"], unit["last_frame"] + 1]) / flow.fps[video_id]
    strip = film_strip(clips.path(video_id), clips.size, start, end)
    return clips.shown(video_id, film=encoded(strip))


def flow_preview(unit: Mapping[Any, Any], flow: FlowStore, size: tuple[int, int]) -> str:
    first, last = unit["first_frame"], unit["last_frame"]
    fields = [*flow.read(unit["video_id"], first + np.array(spread(last + 1 - first)))]
    limit = flow_limit(fields) * flow.size[1]
    return encoded(encode_strip([flow_colours(field, limit) for field in fields], size))


def curve(title: str, history_path: Path) -> dict[str, object]:
    """Return a training's accuracy by step as SVG points, both axes from 0 to 100."""
    history = read_history(history_path)
    num_steps, top1 = history["step"].iloc[-1], 100 * history["top1"]
    points = zip(100 * history["step"] / num_steps, 100 - top1, strict=True)
    return {
        "title": title,
        "num_steps": num_steps,
        "top1": top1.iloc[-1],
        "points": " ".join(f"{x:.1f},{y:.1f}" for x, y in points),
    }


if __name__ == "__main__":
    run(main, BuildTable5Page)
