"""How good the default method is on a folder of clips, for docs/leaderboard.md.

    python -m tests.benchmarks.clip_quality FOLDER SPLIT ... [--foreign FOLDER ...]
    python -m tests.benchmarks.clip_quality FOLDER --labels N

FOLDER/annotations.csv has the columns video, label, group and one for each split, in which a clip
is train, test or unlabelled. The command prints percentages over all splits:

- how often each method is right, beside a plain logistic regression on the same DINOv2 features;
- how sure the default is, for test clips and for the unlabelled ones that it has learned from;
- with two classes left out of training, how many of their test clips are caught as unfamiliar, and
  how many clips of the other classes are lost that way.

With `--foreign` it prints how many test clips, and how many clips of other datasets, are unfamiliar
to the default. With `--labels` it draws 15 splits itself, since a single one can be off by ten
points. Each tests a third of the recordings, and N of the other clips of each class get a label.
"""

import argparse
import sys
import warnings
from collections import defaultdict
from pathlib import Path

import numpy as np
import pandas as pd
from sklearn.linear_model import LogisticRegression
from sklearn.model_selection import StratifiedGroupKFold
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

from pipelines.features.descriptors import fetch_encoder
from pipelines.features.descriptors.appearance import NUM_FRAMES, AppearanceEncoder, read_encoder
from pipelines.features.descriptors.motion_crop import read_both
from pipelines.io.features_store import cached_arrays
from pipelines.io.file_identity import digest_of
from pipelines.labs.classifiers import compare_motion
from pipelines.labs.classifiers.feature_classifier import TrainingVideos
from pipelines.labs.classifiers.methods import fit
from pipelines.labs.inference.model import Model, ModelConfig
from pipelines.labs.inference.trained_run import members_of_features
from pipelines.settings.values import MOTION_HEIGHT
from tests.commands import run_command

KEPT = Path("scratch/clip_quality")
# So many clips of each other dataset are shown to a model.
NUM_FOREIGN = 25
# Drawn splits test every clip so many times.
NUM_SHUFFLES = 5


class Clips:
    """The table of a folder with the features of its clips."""

    def __init__(self, folder, precision="int8"):
        self.table = pd.read_csv(folder / "annotations.csv", keep_default_na=False)
        self.labels = self.table["label"].to_numpy()
        paths = [folder / name for name in self.table["video"]]
        self.encoder = KEPT / f"encoder-{precision}.safetensors"
        if not self.encoder.exists():
            settings = {"encoder": "facebook/dinov2-small", "looks_precision": precision}
            run_command(fetch_encoder, **settings, out=self.encoder)

        def described():
            looks, motion = AppearanceEncoder(read_encoder(self.encoder)), [*map(read_both, paths)]
            return {
                "motion": np.stack(motion),
                "looks": np.stack([*map(looks.encode_file, paths)]),
                "matches": compare_motion.all_matches(motion),
            }

        arrays = cached_arrays(
            KEPT / f"{digest_of(str([precision, *paths]).encode())}.npz", described
        )
        self.motion, self.looks, self.matches = (arrays[x] for x in ("motion", "looks", "matches"))

    def places(self, split, role):
        return np.flatnonzero(self.table[split] == role)

    def draw_splits(self, num_labels):
        """Add splits to the table, and return their names."""
        rng, names = np.random.default_rng(0), []
        groups = [group or str(place) for place, group in enumerate(self.table["group"])]
        for seed in range(NUM_SHUFFLES):
            folds = StratifiedGroupKFold(3, shuffle=True, random_state=seed)
            for rest, test in folds.split(self.labels, self.labels, groups):
                roles = np.full(len(self.labels), "unlabelled")
                roles[test[self.labels[test] != ""]] = "test"
                for label in sorted({*self.labels} - {""}):
                    roles[rng.permutation(rest[self.labels[rest] == label])[:num_labels]] = "train"
                names.append(f"drawn{len(names)}")
                self.table[names[-1]] = roles
        return names

    def model(self, method, split, left_out=()):
        """The model that a training would export."""
        train = [p for p in self.places(split, "train") if self.labels[p] not in left_out]
        classes, labels = np.unique(self.labels[train], return_inverse=True)
        used = np.r_[train, self.places(split, "unlabelled")]
        has_looks = method == "motion_and_looks"
        videos = TrainingVideos(
            self.motion[train],
            labels,
            [self.table["group"][p] or str(p) for p in train],
            len(classes),
            seed=0,
            unlabelled=[*self.motion[used[len(train) :]]],
            looks=self.looks[train] if has_looks else None,
            matches=self.matches[:, used[:, None], used],
        )
        weights = fit(method, videos).arrays()
        members, _ = members_of_features(
            method, weights, MOTION_HEIGHT, self.encoder if has_looks else None
        )
        numbers = {x: weights[x].item() for x in ("power", "least_familiarity") if x in weights}
        config = ModelConfig((*classes,), 1.0, tuple(one.config for one in members), **numbers)
        arrays = {
            f"{n}.{x}": array for n, one in enumerate(members) for x, array in one.weights.items()
        }
        return Model(config, arrays)

    def answers(self, model, places):
        """Whether the closest class is right, how sure it is, and if the clip is unfamiliar."""
        num = len(model.members)
        rows = [model.of_features("", *(self.motion[p], self.looks[p])[:num]) for p in places]
        right = np.array([row.predicted for row in rows]) == self.labels[places]
        return right, [row.probability for row in rows], np.array([x.is_unfamiliar for x in rows])

    def plain_regression(self, split):
        """Whether it is right on each test clip, by the mean and deviation of the frames."""
        shape = len(self.looks), NUM_FRAMES, -1, self.looks.shape[2]
        frames = self.looks.reshape(shape).mean(axis=2, dtype=np.float32)
        features = np.hstack([frames.mean(axis=1), frames.std(axis=1)])
        train, test = self.places(split, "train"), self.places(split, "test")
        regression = make_pipeline(StandardScaler(), LogisticRegression(max_iter=1000))
        regression.fit(features[train], self.labels[train])
        return regression.predict(features[test]) == self.labels[test]


def add_certainty(figures, clips, model, split):
    """Add how sure and how often right a model is, on test clips and on unlabelled ones."""
    for role in ("test", "unlabelled"):
        places = clips.places(split, role)
        if len(places := places[clips.labels[places] != ""]):
            right, sure, _ = clips.answers(model, places)
            figures[f"{role} sure"] += sure
            figures[f"{role} right"] += [*right]
            figures[f"{role}: a model's error in certainty"] += [abs(np.mean(sure - 1.0 * right))]


def on_foreign_clips(clips, splits, datasets):
    figures = defaultdict(list)
    for split in splits:
        model = clips.model("motion_and_looks", split)
        right, _, is_unfamiliar = clips.answers(model, clips.places(split, "test"))
        figures["test right"] += [*right]
        figures["test lost"] += [*is_unfamiliar]
        for foreign in datasets:
            places = np.random.default_rng(0).permutation(len(foreign.labels))[:NUM_FOREIGN]
            figures["foreign caught"] += [*foreign.answers(model, places)[2]]
    return figures


def measured(clips, splits, num_pairs):
    """Map each figure's name to its values, one for each clip.

    For `caught` and `lost`, each split is also trained `num_pairs` times without two classes.
    """
    figures, rng = defaultdict(list), np.random.default_rng(0)
    classes = sorted({*clips.labels} - {""})
    if len(classes) < max(4, 2 * num_pairs):
        num_pairs = 0
    for split in splits:
        test = clips.places(split, "test")
        figures["plain regression"] += [*clips.plain_regression(split)]
        for method in ("motion_histogram", "motion_similarity", "motion_and_looks"):
            model = clips.model(method, split)
            figures[method] += [*clips.answers(model, test)[0]]
        add_certainty(figures, clips, model, split)
        for pair in rng.permutation(classes)[: 2 * num_pairs].reshape(-1, 2):
            *_, is_unfamiliar = clips.answers(clips.model("motion_and_looks", split, pair), test)
            is_novel = np.isin(clips.labels[test], pair)
            figures["caught"] += [*is_unfamiliar[is_novel]]
            figures["lost"] += [*is_unfamiliar[~is_novel]]
    return figures


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("splits", nargs="*")
    parser.add_argument("--precision", choices=["int8", "float32"], default="int8")
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--foreign", type=Path, nargs="+")
    instead.add_argument("--labels", type=int)
    args = parser.parse_args()
    if bool(args.splits) == bool(args.labels):
        parser.error("expected either splits or --labels")
    warnings.filterwarnings("ignore", message="The number of unique classes")
    clips = Clips(args.folder, args.precision)
    if args.foreign:
        results = on_foreign_clips(
            clips, args.splits, [Clips(one, args.precision) for one in args.foreign]
        )
    elif args.labels:
        results = measured(clips, clips.draw_splits(args.labels), num_pairs=1)
    else:
        results = measured(clips, args.splits, num_pairs=3)
    for name, values in results.items():
        sys.stdout.write(f"{100 * np.mean(values):5.1f}  {name} ({len(values)} values)\n")
