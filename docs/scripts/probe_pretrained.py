"""Score each kind of features by logistic regression, for docs/pretrain.md and video_la_idt.md.

    python -m docs.scripts.probe_pretrained nine_classes UCF101_FOLDER WORK_FOLDER
    python -m docs.scripts.probe_pretrained ut_interaction UT_INTERACTION_FOLDER WORK_FOLDER

It adds the rows that docs/scores/pretrain_probes.csv lacks, so delete that file to measure again.
Only the script `motion` on the PATH trains and embeds. UT-Interaction's folder needs the table
annotations.csv, with the columns video, label, group, split1 to split3, and few1 to few3.
"""

import resource
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
import yaml

from pipelines.features.trajectories.encode_fisher import draw_sketch, stream_vectors
from pipelines.io.arrays import FloatArray
from pipelines.models.heads import build_classifier
from pipelines.models.logistic_probe import fit_probe
from pipelines.models.weights import load_stored_model, save_model
from pipelines.settings.sections import Section

SCORES = Path(__file__).resolve().parents[1] / "scores/pretrain_probes.csv"
SEEDS = (0, 1, 2)
# MotionFit's teacher gets the first four training recordings of each of the nine classes.
LABELLED_GROUPS = ("g08", "g09", "g10", "g11")
WITHOUT_HOG = {
    "pca": {"include_hog": False, "variance": 0.6},
    "gmm": {"num_components": 16},
    "sketch": {"size": 2000},
}
SKETCH_SIZES = {"fisher": 8000, "fisher_sketch_2000": 2000, "fisher_sketch_512": 512}
VIDEO_LA_ROWS = ("video_la_idt", "video_la_idt_without_hog")
# MotionFit runs last: its `--labelled` is saved in the settings, and would affect later methods.
ROWS = (
    "mosi",
    "untrained",
    "modist",
    *VIDEO_LA_ROWS,
    "fisher_unsketched",
    *SKETCH_SIZES,
    "dinov2",
    "builtin",
    "motion_train",
    "motionfit",
)

Features = dict[str, FloatArray]  # by the stem of a video's file


def nine_classes(ucf101: Path) -> pd.DataFrame:
    """Return the videos of the first official split that are present."""
    rows = []
    for is_test, listing in ((False, "trainlist01.txt"), (True, "testlist01.txt")):
        for line in (ucf101 / "ucfTrainTestlist" / listing).read_text().splitlines():
            path = ucf101 / "UCF-101" / line.split()[0]
            group = path.name.split("_")[2]
            if path.is_file():
                rows.append((path, path.parent.name, group, is_test, group in LABELLED_GROUPS))
    return pd.DataFrame(rows, columns=["path", "label", "group", "is_test", "is_labelled"])


def ut_interaction(folder: Path, split: int) -> pd.DataFrame:
    table = pd.read_csv(folder / "annotations.csv")
    return table.assign(
        path=[folder / video for video in table["video"]],
        is_test=table[f"split{split}"] == "test",
        is_labelled=table[f"few{split}"] == "train",
    )


def lay_out(videos: pd.DataFrame, work: Path) -> None:
    """Fill `work` with links: videos/ and test/ are flat, clips/ and all_clips/ are by class."""
    for video in videos.to_dict("records"):
        labelled = Path(video["label"], video["group"])
        folders = [Path("test")] if video["is_test"] else [Path("videos"), "all_clips" / labelled]
        if video["is_labelled"]:
            folders.append("clips" / labelled)
        for folder in folders:
            link = work / folder / video["path"].name
            link.parent.mkdir(parents=True, exist_ok=True)
            if not link.exists():
                link.symlink_to(video["path"].resolve())


def motion(work: Path, *arguments: str) -> None:
    subprocess.run(["motion", *arguments], cwd=work, check=True)


def pretrain(work: Path, method: str, seed: int, encoding: Section) -> None:
    preset = {"base": "cpu_pretraining", "frames": {"max_frames": None}, "encoding": encoding}
    preset["labels"] = {"groups_per_class": None}
    dataset = {"root": "videos", "labels": "none", "segment_seconds": 10.0}
    settings = {  # The defaults of `motion pretrain`, except for the seed and the encoding.
        "datasets": {"videos_pretrain": dataset},
        "presets": {
            "videos_pretrain": preset,
            "videos_pretrain_fitted": {"base": "videos_pretrain"},
        },
        "targets": {"videos_pretrain": {"preset": "videos_pretrain_fitted", "seeds": [seed]}},
        "limits": {"max_skipped_fraction": 1.0},
    }
    (work / "videos_pretrain.yaml").write_text(yaml.safe_dump(settings))
    options = ["--labelled", "clips"] if method == "motionfit" else []
    motion(work, "pretrain", "videos", "--method", method, *options)


def write_untrained(work: Path, seed: int) -> None:
    folder = work / "results/videos_untrained"
    shutil.copytree(work / "results/videos_mosi", folder, dirs_exist_ok=True)
    stored = load_stored_model(folder / "model.pt", "pretrain")
    network = build_classifier(stored.meta.backbone, 3, stored.meta.num_classes, 0.0, seed=seed)
    save_model(folder / "model.pt", stored.meta, network.state_dict(), stored.stamp)


def embed(work: Path, model: str) -> Features:
    out = work / f"{Path(model).name}.parquet"
    out.unlink(missing_ok=True)
    motion(work, "embed", model, "videos", "test", "-o", out.name)
    table = pd.read_parquet(out)
    return {Path(row["video"]).stem: row["embedding"] for row in table.to_dict("records")}


def fisher_vectors(work: Path) -> Features:
    """Return the unsketched vectors of the default preset; the encoder sees no test video."""
    encoding = {"fisher": {"keep_unsketched": True}}
    settings = {
        "datasets": {"test": {"root": "test", "labels": "none"}},
        "presets": {"unsketched": {"base": "cpu_pretraining", "encoding": encoding}},
    }
    (work / "fisher.yaml").write_text(yaml.safe_dump(settings))
    targets = (
        "results/artifacts/unsketched/videos_pretrain/fisher.parquet",
        "results/artifacts/unsketched/test/fisher-videos_pretrain.parquet",
    )
    motion(work, "make", *targets, "--configfile", "videos_pretrain.yaml", "fisher.yaml")
    shards = sorted(work.glob("results/encoding/vectors/unsketched*/*/*/*.h5"))
    return {
        Path(video_id).name: vector
        for shard in stream_vectors(shards, "fisher_vectors")
        for video_id, vector in zip(shard.video_ids, shard.vectors, strict=True)
    }


def features_of(row: str, work: Path, seed: int) -> Features:
    if row == "dinov2":
        return embed(work, "facebook/dinov2-small")
    if row == "builtin":
        return embed(work, row)
    if row == "fisher_unsketched":
        return fisher_vectors(work)
    if row in SKETCH_SIZES:
        vectors = fisher_vectors(work)
        sketch = draw_sketch(len(next(iter(vectors.values()))), SKETCH_SIZES[row], seed)
        return {name: sketch.apply(vector) for name, vector in vectors.items()}
    method = row.removesuffix("_without_hog")
    if row == "untrained":
        write_untrained(work, seed)
    else:
        pretrain(work, method, seed, {} if method == row else WITHOUT_HOG)
    return embed(work, f"results/videos_{method}")


def predictions_of(row: str, videos: pd.DataFrame, work: Path, seed: int) -> dict[str, str]:
    """Return the predicted classes by the stems of the videos' files."""
    if row == "motion_train":
        motion(work, "train", "all_clips")
        motion(work, "predict", "results/all_clips_model", "test", "-o", "predicted.csv")
        table = pd.read_csv(work / "predicted.csv")
        return {Path(line["video"]).stem: line["predicted"] for line in table.to_dict("records")}
    features = features_of(row, work, seed)
    labels = {
        video["path"].stem: video["label"]
        for video in videos.to_dict("records")
        if not video["is_test"] and video["path"].stem in features
    }
    classes = sorted({*labels.values()})
    indices = [*map(classes.index, labels.values())]
    weights, bias = fit_probe(np.stack([features[name] for name in labels]), indices, len(classes))
    return {name: classes[np.argmax(weights @ vector + bias)] for name, vector in features.items()}


def runs(dataset: str, data: Path, work: Path) -> Iterator[tuple[str, int, pd.DataFrame, Path]]:
    """Yield each row and seed, with its videos and working folder."""
    for seed in SEEDS:
        if dataset == "ut_interaction":
            videos, folder = ut_interaction(data, seed + 1), work / f"{dataset}_split{seed + 1}"
            rows: tuple[str, ...] = ROWS
        else:
            videos, folder = nine_classes(data), work / dataset
            rows = ROWS if seed == 0 else VIDEO_LA_ROWS
        lay_out(videos, folder)
        for row in rows:
            yield row, seed, videos, folder


def cpu_minutes() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (usage.ru_utime + usage.ru_stime) / 60


def main(dataset: str, data: Path, work: Path) -> None:
    if not SCORES.exists():
        SCORES.write_text("dataset,features,seed,top1,num_test_videos,cpu_minutes\n")
    for row, seed, videos, folder in runs(dataset, data, work):
        if f"\n{dataset},{row},{seed}," in SCORES.read_text():
            continue
        minutes_before = cpu_minutes()
        predictions = predictions_of(row, videos, folder, seed)
        tests = videos[videos["is_test"]].to_dict("records")
        # A video without features, such as one without trajectories, counts as an error.
        top1 = 100 * np.mean([predictions.get(v["path"].stem) == v["label"] for v in tests])
        minutes = cpu_minutes() - minutes_before
        with SCORES.open("a") as file:
            file.write(f"{dataset},{row},{seed},{top1:.1f},{len(tests)},{minutes:.1f}\n")


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3]))
