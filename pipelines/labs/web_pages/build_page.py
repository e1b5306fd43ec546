"""Command: write the HTML report of a clip classifier. It works offline."""

from collections import Counter
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import msgspec
import numpy as np
import pandas as pd

from pipelines.features.reports.clips import Clips, DatasetConfig, make_again, rendered, run_again
from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.csv_rows import csv_bytes
from pipelines.io.errors import listed
from pipelines.io.parquet import read_stamp
from pipelines.io.system import command_line
from pipelines.labs.classifiers.calibration import stated_percent
from pipelines.labs.classifiers.unlabelled_clips import UnlabelledUse, protocol_text
from pipelines.labs.student.comparison import StudentComparison
from pipelines.labs.web_pages import TEMPLATES, findings
from pipelines.papers.evaluation.prediction_store import read_class_names, read_predictions
from pipelines.papers.tables.compare_methods import Compared, MethodConfig, read_comparison
from pipelines.papers.tables.publication import leak_notes
from pipelines.settings.methods import FEATURE_ROWS, LEARN_UNLABELLED, method_name
from pipelines.video.datasets.manifest import WITHHELD, ProbedVideo, with_real_paths
from pipelines.video.datasets.splits import describe_untrained_classes
from pipelines.video.probed_files import Problem, read_problems

NUM_EXAMPLES = 5
MAX_MISTAKES = 200  # Each preview takes about 45 kB.
MAX_MATRIX_CLASSES = 120
NUM_WORST_CLASSES = 14
NUM_MOTION = 3
NUM_QUERIES = 3
NUM_NEIGHBOURS = 4
NUM_GROUPS = 6
NUM_SKIPPED = 20
NUM_SCENES = 60
CLIPS_PER_SCENE = 3
# Warn about classes with fewer training clips than this.
FEW_CLIPS = 5
# Prefix of the notes that go to the top of the report.
WARNING = "WARNING: "
# Maximum number of clips used for nearest neighbours and clustering.
MAX_EMBEDDED = 5000

RESULTS_VERSION = 3


class BuildPage(Arguments):
    target: str
    splits: tuple[str, ...]
    # The evaluated dataset, then any datasets of further training videos.
    datasets: tuple[DatasetConfig, ...]
    methods: tuple[MethodConfig, ...]
    is_smoke: bool
    is_drawn: bool  # Whether the videos are synthetic.
    larger_preset: str  # A preset to suggest; "" for none.
    config_files: tuple[str, ...]  # The files passed to Snakemake's --configfile.
    comparison: Path
    overlap: Path
    out: Output
    without_looks: str = ""  # Why appearance features were requested but not used.
    student: Path | None = None  # Comparison of the student with its teacher.


def main(args: BuildPage) -> None:
    methods = read_comparison(args.comparison)
    (chosen,) = (row for row in methods if row.chosen)
    (files,) = (row.test for row in args.methods if row.method == chosen.method)
    predictions = pd.concat([_read(Path(path)) for path in files], ignore_index=True)
    clips = Clips(args.datasets, set(predictions["video_id"]))
    leaks = [with_real_paths(line, clips.videos.values()) for line in leak_notes(args.overlap)]
    if all(row.method in FEATURE_ROWS for row in methods):
        # Classifiers on fixed features never train on test clips, so keep only the warnings among
        # the notes on leakage.
        leaks = [line for line in leaks if line.startswith(WARNING)]
    warnings = [line for line in leaks if line.startswith(WARNING)]
    classes = findings.class_results(predictions)
    with ThreadPoolExecutor(1) as beside:
        # Render the optical flow previews in the background: they take half of the total time.
        moving = beside.submit(motion, predictions, clips)
        content: dict[str, Any] = {
            "target": args.target,
            "methods": methods,
            "chosen": chosen,
            **answer(args, methods, predictions, clips, warnings),
            "summary": findings.summary(classes),
            "worst": classes[::-1][:NUM_WORST_CLASSES],
            "num_classes": len(classes),
            **mistakes(predictions, clips),
            **scenes(clips),
            **alike(args, predictions, clips),
            **data(args, clips, [line for line in leaks if not line.startswith(WARNING)]),
            "next": next_steps(args, chosen.method, classes[-1]),
            "shape": f"{clips.size[1]} / {clips.size[0]}",
            "motion": moving.result(),
        }
    content["student"] = args.student and msgspec.json.decode(
        args.student.read_bytes(), type=StudentComparison
    )
    write_text(args.out, rendered(TEMPLATES / "page.html", content))
    # Log the skipped videos here: this job runs last, so the user sees its warnings.
    if content["skipped"]:
        names = ", ".join(f"{row.video_id} ({row.kind})" for row in content["skipped"])
        log.warning("Left out %d of the videos, see the report: %s", content["num_skipped"], names)
    log.info("%s: %.1f MB", args.out, args.out.stat().st_size / 1e6)


def _read(path: Path) -> pd.DataFrame:
    """Read a run's predictions, and add the best non-background class as column `otherwise`."""
    predictions = read_predictions(path)
    return predictions.assign(
        otherwise=findings.without_background(predictions, read_class_names(path))
    )


def answer(
    args: BuildPage,
    methods: Sequence[Compared],
    predictions: pd.DataFrame,
    clips: Clips,
    warnings: Sequence[str],
) -> dict[str, object]:
    """Return the headline section: chance level, caveats and example clips."""
    (chosen,) = (row for row in methods if row.chosen)
    chance = findings.majority_baseline(predictions)
    notes = [*(line.removeprefix(WARNING) for line in warnings), *findings.caveats(chosen, chance)]
    if args.is_smoke:
        notes = [
            "This is a smoke test: the networks were trained for seconds, so the numbers are "
            "meaningless."
        ]
    elif args.is_drawn:
        notes.insert(0, "These clips are synthetic. Real clips are harder.")
    if args.without_looks:
        notes.append(
            "The model uses only motion features, although appearance features often help: "
            f"{args.without_looks}."
        )
    labelled, *_ = clips.by_dataset.values()
    scope = findings.Scope() if args.is_drawn else findings.scope(labelled, args.splits)
    notes += filter(None, [scope.advice])
    notes += findings.untested({video.label for video in labelled if video.label}, predictions)
    recordings = {video_id: video.group or video_id for video_id, video in clips.videos.items()}
    notes += findings.lost_to_background(predictions, recordings)
    return {
        "chance": chance,
        "num_groups": chosen.test_groups or predictions["video_id"].map(recordings).nunique(),
        "scope": scope.sentence,
        "notes": notes,
        "choice": f"“{chosen.name}” was selected: {findings.why_chosen(methods)}. The test results "
        "below played no part in the selection.",
        "examples": shown(findings.examples(predictions, NUM_EXAMPLES), clips),
    }


def mistakes(predictions: pd.DataFrame, clips: Clips) -> dict[str, object]:
    classes, rows = findings.confusion_rows(predictions)
    errors = findings.errors_by_confidence(predictions)
    table = [
        {
            "video": clips.videos[row["video_id"]].path,
            "label": row["label"],
            "predicted": row["predicted"],
            "confidence": f"{row['sure']:.3f}",
        }
        for row in errors.to_dict("records")
    ]
    return {
        "matrix": {"classes": classes, "rows": rows}
        if len(classes) <= MAX_MATRIX_CLASSES
        else None,
        "wrong": shown(errors.head(MAX_MISTAKES), clips),
        "num_errors": len(table),
        "errors_csv": csv_bytes([*table[0]], table) if table else b"",
    }


def scenes(clips: Clips) -> dict[str, object]:
    """Return the largest inferred scenes, each with stills of evenly spaced clips."""
    labelled, *_ = clips.by_dataset.values()
    by_scene = findings.inferred_scenes(labelled)
    rows = []
    for number, videos in [*by_scene.items()][:NUM_SCENES]:
        indices = np.unique(np.linspace(0, len(videos) - 1, CLIPS_PER_SCENE, dtype=int))
        counts = Counter(video.label for video in videos).most_common()
        rows.append(
            {
                "number": number,
                "classes": listed([f"{label} {count}" for label, count in counts], 4),
                "stills": [clips.still(videos[index].video_id) for index in indices],
            }
        )
    return {"scenes": rows, "num_scenes": len(by_scene)}


def shown(predictions: pd.DataFrame, clips: Clips) -> list[dict[str, object]]:
    """Return clip previews with their predictions and confidence in percent."""
    return [
        clips.shown(row["video_id"], predicted=row["predicted"], sure=stated_percent(row["sure"]))
        for row in predictions.to_dict("records")
    ]


def motion(predictions: pd.DataFrame, clips: Clips) -> list[dict[str, object]]:
    """Return previews of optical flow and point tracks for clips of different classes."""
    one_each = predictions.drop_duplicates("video_id").drop_duplicates("label")
    strips = [clips.motion(video_id) for video_id in one_each["video_id"].head(NUM_MOTION)]
    return [strip for strip in strips if strip is not None]


def alike(args: BuildPage, predictions: pd.DataFrame, clips: Clips) -> dict[str, object]:
    """Return nearest neighbours of test clips and clusters of unlabelled ones, by embedding."""
    paths = [path for dataset in args.datasets for path in dataset.embeddings]
    if not paths:
        return {"queries": [], "groups": []}
    columns = ["video_id", "predicted", "embedding"]
    embedded = pd.concat([pd.read_parquet(path, columns=columns) for path in paths])
    embedded = embedded.drop_duplicates("video_id")
    embedded = embedded[~embedded["video_id"].isin(clips.repeated)].reset_index(drop=True)
    tested = predictions[predictions["video_id"].isin(embedded["video_id"])]
    asked = findings.examples(tested, NUM_QUERIES)["video_id"].tolist()
    if len(embedded) > MAX_EMBEDDED:
        is_asked = embedded["video_id"].isin(asked)
        sample = embedded[~is_asked].sample(MAX_EMBEDDED - int(is_asked.sum()), random_state=0)
        embedded = pd.concat([embedded[is_asked], sample], ignore_index=True)
    labelled = {
        video.video_id for videos in clips.by_dataset.values() for video in videos if video.label
    }
    unlabelled = embedded[~embedded["video_id"].isin(labelled)].reset_index(drop=True)
    near = {key: findings.neighbours(embedded, key, NUM_NEIGHBOURS) for key in asked}
    return {
        "queries": [
            {"clip": clips.shown(key), "found": [*map(clips.shown, nearest)]}
            for key, nearest in near.items()
        ],
        "groups": [
            {**group._asdict(), "shown": [*map(clips.shown, group.shown)]}
            for group in findings.groups(unlabelled, NUM_GROUPS, NUM_NEIGHBOURS + 1)
        ],
    }


def data(args: BuildPage, clips: Clips, leaks: Sequence[str]) -> dict[str, object]:
    tables = [path for dataset in args.datasets for path in dataset.problems]
    problems = read_problems("build_manifest", *map(Path, tables))
    # Several stages may report the same damaged video.
    skipped = list({row.video_id: row for row in problems if row.is_harmful}.values())
    labelled, *sources = clips.by_dataset.values()
    roles = [Counter(video.roles.get(split) for video in labelled) for split in args.splits]
    lines = [
        *leaks,
        *describe_untrained_classes(labelled),
        *withheld_clips(labelled, args.splits),
        *few_clips(labelled, args.splits),
        *motionless(problems),
    ]
    return {
        "num_labels": sum(bool(video.label) for video in labelled),
        "unlabelled": max(counts["unlabelled"] for counts in roles)
        + sum(map(len, sources))
        - len(clips.repeated),
        "protocols": [] if args.is_drawn else unlabelled_protocols(args.methods),
        "num_repeated": len(clips.repeated),
        "warnings": [with_real_paths(line.removeprefix(WARNING), labelled) for line in lines],
        "unlisted": listed([row.video_id for row in problems if row.kind == "unlisted"]),
        "num_skipped": len(skipped),
        "skipped": skipped[:NUM_SKIPPED],
    }


def unlabelled_protocols(methods: Sequence[MethodConfig]) -> list[str]:
    """Describe each method's use of unlabelled clips, and any remaining risk of test leakage."""
    lines = []
    for row in methods:
        if row.method not in LEARN_UNLABELLED:
            continue
        uses = [UnlabelledUse.of_stamp(read_stamp(Path(path))) for path in row.test]
        if text := protocol_text(uses):
            lines.append(f"{method_name(row.method)}: {text}")
    if any(row.method not in FEATURE_ROWS for row in methods):
        lines.append("Pretraining may use unlabelled test footage whose recording is unknown.")
    return lines


def withheld_clips(videos: Sequence[ProbedVideo], splits: Sequence[str]) -> list[str]:
    counts = Counter(s for video in videos for s in splits if video.roles.get(s) == WITHHELD)
    named = ", ".join(f"{counts[split]} in {split}" for split in splits if counts[split])
    line = (
        "Labelled clips that share their content, group or subject with a test clip were left out "
        f"of the tested models' training: {named}."
    )
    return [line] if named else []


def few_clips(videos: Sequence[ProbedVideo], splits: Sequence[str]) -> list[str]:
    few: dict[str, int] = {}
    for split in splits:
        counts = Counter(v.label for v in videos if v.roles.get(split) == "train" and v.label)
        for label, count in counts.items():
            few[label] = min(count, few.get(label, count))
    named = [f"{label} ({count})" for label, count in sorted(few.items()) if count < FEW_CLIPS]
    if not named:
        return []
    return [
        f"These classes had few training clips in a split: {', '.join(named)}. Labelling more of "
        "them helps most."
    ]


def motionless(problems: Sequence[Problem]) -> list[str]:
    details = {row.video_id: row.detail for row in problems if row.kind == "no-motion"}
    if not details:
        return []
    named = listed([f"{video_id} ({detail})" for video_id, detail in details.items()], NUM_SKIPPED)
    return [f"Motion-based methods can't distinguish these clips: {named}."]


def next_steps(args: BuildPage, method: str, worst: findings.ClassResult) -> list[tuple[str, str]]:
    root = args.datasets[0].root
    again = run_again(args.config_files, args.target, root, args.target)
    classify = "Classify new clips."
    if method in LEARN_UNLABELLED:
        classify += " Out-of-distribution clips may get no class."
    steps = [(classify, f"motion predict results/{args.target}_model NEW_CLIPS/")]
    if args.is_drawn:
        try_it = (
            "Try it with your own clips: put them into one folder per class, here clips/.",
            "motion train clips/",
        )
        return [*steps, try_it]
    begin = f" Start with {worst.name}." if worst.right < 100 else ""
    more = ["--unlabelled", args.datasets[1].root] if len(args.datasets) == 2 else []
    label = command_line(["motion", "label", root, *more])
    what = f"Label more clips in your browser, which helps most.{begin} Then train again."
    steps.append((what, f"{label}\n{again}"))
    if args.larger_preset:
        change = command_line([f"targets={{{args.target}: {{preset: {args.larger_preset}}}}}"])
        what = f"With a GPU, try the preset {args.larger_preset}. It takes a few hours."
        make = make_again(args.config_files, args.target)
        steps.append((what, f"{make} --config {change}"))
    return steps


if __name__ == "__main__":
    run(main, BuildPage)
