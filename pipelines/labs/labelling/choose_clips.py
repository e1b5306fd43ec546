"""Command: select clips to label by active learning, and write them as a table and as HTML."""

import os
import shlex
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

import numpy as np
import pandas as pd
from numpy.typing import NDArray

from pipelines.features.reports.clips import Clips, DatasetConfig, rendered, run_again
from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import DatasetError, listed
from pipelines.io.system import command_line, relative
from pipelines.labs.datasets.manual_labels import typed_labels, write_label_table
from pipelines.labs.labelling.active_learning import most_useful
from pipelines.video.datasets.manifest import LABELLED_ROLES, ProbedVideo

NUM_CLIPS = 20
# Maximum number of clips in the pairwise similarity matrix; larger datasets are subsampled.
MAX_COMPARED = 5000
SEED = 0


class ChooseClips(Arguments):
    target: str
    splits: tuple[str, ...]
    label_options: str  # The options of `motion label` that say where labels are saved.
    config_files: tuple[str, ...]  # The files passed to Snakemake's --configfile.
    datasets: tuple[DatasetConfig, ...]  # The labelled dataset, then the source datasets.
    table: Output
    page: Output


def main(args: ChooseClips) -> None:
    clips = Clips(args.datasets)
    labelled = _labelled_in(args.splits, clips.by_dataset[args.datasets[0].name])
    seen = _read_predictions(args.datasets, clips)
    # Compare checksums, since an unlabelled dataset may contain a copy of a labelled clip.
    checksums = {video.checksum for video in labelled}
    is_labelled = np.array([clips.videos[key].checksum in checksums for key in seen["video_id"]])
    typed = typed_labels(args.table) if args.table.exists() else {}
    by_file = {_file(clips, key): key for key in clips.videos}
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
    indices = _select(seen, is_labelled | seen["video_id"].isin(kept).to_numpy())
    guesses = seen.set_index("video_id")["predicted"]
    # Only a subsample has predictions, so a clip that the user labelled may have no guess.
    rows = {
        key: {"video": relative(_file(clips, key)), "guess": str(guesses.get(key, ""))}
        for key in (*kept, *guesses.index[indices])
    }
    _write_page(args, clips, rows, typed, labelled)
    taken = [file for file, key in by_file.items() if clips.videos[key].checksum in checksums]
    write_label_table(args.table, [*rows.values()], taken)
    if missing := [relative(file) for file in typed if file not in by_file]:
        log.warning("labels of clips that no longer exist: %s", listed(missing))
    log.info("selected %d of %d unlabelled clips", len(indices), (~is_labelled).sum())


def _labelled_in(splits: Sequence[str], videos: Iterable[ProbedVideo]) -> list[ProbedVideo]:
    return [
        video
        for video in videos
        if video.label and {*LABELLED_ROLES} & {video.roles.get(split) for split in splits}
    ]


def _file(clips: Clips, key: str) -> str:
    return os.path.abspath(clips.path(key))  # noqa: PTH100 - normalises ".."


def _read_predictions(datasets: Iterable[DatasetConfig], clips: Clips) -> pd.DataFrame:
    """Return the predictions and embeddings of at most MAX_COMPARED clips."""
    paths = [path for dataset in datasets for path in dataset.embeddings]
    seen = pd.concat([pd.read_parquet(path) for path in paths]).drop_duplicates("video_id")
    seen = seen[seen["video_id"].isin(clips.videos)]
    if len(seen) > MAX_COMPARED:
        seen = seen.sample(MAX_COMPARED, random_state=SEED)
    return seen


def _select(seen: pd.DataFrame, is_labelled: NDArray[np.bool_]) -> list[int]:
    # The model was trained on these clips and is overconfident: soften with temperature 2.
    probabilities = np.sqrt(np.stack(seen["probabilities"].tolist()))
    probabilities /= probabilities.sum(axis=1, keepdims=True)
    return most_useful(np.stack(seen["embedding"].tolist()), probabilities, is_labelled, NUM_CLIPS)


def _write_page(
    args: ChooseClips,
    clips: Clips,
    rows: Mapping[str, Mapping[str, str]],
    typed: Mapping[str, str],
    labelled: Iterable[ProbedVideo],
) -> None:
    """Write the labelling page, given the table's rows by clip id and its labels by file."""
    target, root = args.target, args.datasets[0].root
    content = {
        "target": target,
        "label_options": command_line(shlex.split(args.label_options)),
        "again": run_again(args.config_files, target, root, target, f"{target}_label_next"),
        "classes": sorted({str(video.label) for video in labelled}),
        "rows": [
            clips.shown(
                key,
                **row,
                label=typed.get(_file(clips, key), ""),
                seconds=clips.videos[key].duration_seconds,
            )
            for key, row in rows.items()
        ],
        "shape": f"{clips.size[1]} / {clips.size[0]}",
    }
    write_text(args.page, rendered(Path(__file__).with_name("label_next.html"), content))


if __name__ == "__main__":
    run(main, ChooseClips)
