"""Command: select clips to label by active learning, and write them as a table and as HTML."""

import os
import shlex
from pathlib import Path

import numpy as np
import pandas as pd

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import command_line, relative
from pipelines.labs.datasets.manual_labels import typed_labels, write_label_table
from pipelines.labs.labelling.active_learning import most_useful
from pipelines.reports.clips import Clips, DatasetConfig, rendered, run_again

NUM_CLIPS = 20
# Maximum number of clips in the pairwise similarity matrix; larger datasets are subsampled.
MAX_COMPARED = 5000
SEED = 0


class ChooseClips(Arguments):
    target: str
    splits: tuple[str, ...]
    label_options: str  # options of `motion label` that say where the labels go
    config_files: tuple[str, ...]  # the files passed to Snakemake's --configfile
    datasets: tuple[DatasetConfig, ...]  # the labelled dataset, then the source datasets
    table: Output
    page: Output


def main(args: ChooseClips) -> None:
    target_dataset, paths = (
        args.datasets[0],
        [p for dataset in args.datasets for p in dataset.embeddings],
    )
    clips = Clips(args.datasets)
    labelled = [
        video
        for video in clips.by_dataset[target_dataset.name]
        if video.label and {"train", "test"} & {video.roles.get(split) for split in args.splits}
    ]
    seen = pd.concat([pd.read_parquet(path) for path in paths]).drop_duplicates("video_id")
    seen = seen[seen["video_id"].isin(clips.videos)]
    if len(seen) > MAX_COMPARED:
        seen = seen.sample(MAX_COMPARED, random_state=SEED)
    # Compare checksums, since an unlabelled dataset may contain a copy of a labelled clip.
    checksums = {video.checksum for video in labelled}
    is_labelled = np.array([clips.videos[key].checksum in checksums for key in seen["video_id"]])
    typed = typed_labels(args.table) if args.table.exists() else {}
    by_file = {os.path.abspath(clips.path(key)): key for key in clips.videos}  # noqa: PTH100
    kept = [
        by_file[file]
        for file in typed
        if file in by_file and clips.videos[by_file[file]].checksum not in checksums
    ]
    if is_labelled.all() and not kept and len(clips.by_dataset) == 1:
        raise DatasetError(
            f"{args.target} has no unlabelled clips; add a folder of them to config.yaml, "
            f"datasets: {{pool: {{root: FOLDER, labels: none}}}}, and name it in the target's "
            "source"
        )
    # The model was trained on these clips and is overconfident: soften with temperature 2.
    probabilities = np.sqrt(np.stack(seen["probabilities"].tolist()))
    probabilities /= probabilities.sum(axis=1, keepdims=True)
    indices = most_useful(
        np.stack(seen["embedding"].tolist()),
        probabilities,
        is_labelled | seen["video_id"].isin(kept).to_numpy(),
        NUM_CLIPS,
    )
    guesses = seen.set_index("video_id")["predicted"]
    keys = [*kept, *guesses.index[indices]]
    files = [os.path.abspath(clips.path(key)) for key in keys]  # noqa: PTH100 - normalises ".."
    rows = [
        # A clip that the user labelled in the table may be outside the subsample: no prediction.
        {"video": relative(file), "guess": str(guesses.get(key, ""))}
        for key, file in zip(keys, files, strict=True)
    ]
    content = {
        "target": args.target,
        "label_options": command_line(shlex.split(args.label_options)),
        "again": run_again(
            args.config_files,
            args.target,
            target_dataset.root,
            args.target,
            f"{args.target}_label_next",
        ),
        "classes": sorted({str(video.label) for video in labelled}),
        "rows": [
            clips.shown(
                key, **row, label=typed.get(file, ""), seconds=clips.videos[key].duration_seconds
            )
            for row, key, file in zip(rows, keys, files, strict=True)
        ],
        "shape": f"{clips.size[1]} / {clips.size[0]}",
    }
    write_text(args.page, rendered(Path(__file__).with_name("label_next.html"), content))
    taken = [file for file, key in by_file.items() if clips.videos[key].checksum in checksums]
    write_label_table(args.table, rows, taken)
    if missing := [relative(file) for file in typed if file not in by_file]:
        log.warning("labels of clips that no longer exist: %s", listed(missing))
    log.info("selected %d of %d unlabelled clips", len(indices), (~is_labelled).sum())


if __name__ == "__main__":
    run(main, ChooseClips)
