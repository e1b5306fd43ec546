"""How good the default method is on a folder of clips, for docs/leaderboard.md.

    python -m tests.benchmarks.clip_quality FOLDER SPLIT [SPLIT ...]

FOLDER/annotations.csv has the columns video, label, group and one for each split, in which a clip
is train, test or unlabelled. The command prints percentages over all splits:

- how often each method is right, beside a plain logistic regression on the same DINOv2 features;
- how sure the default is, for test clips and for the unlabelled ones that it has learned from;
- with two classes left out of training, how many of their test clips are caught as unfamiliar, and
  how many clips of the other classes are lost that way.
"""

import argparse
import warnings
from collections import defaultdict
from pathlib import Path

import numpy as np
import pandas as pd
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

from pipelines.classifiers import compare_motion, fetch_encoder
from pipelines.classifiers.feature_classifier import TrainingVideos
from pipelines.classifiers.looks import NUM_FRAMES, Looks, read_encoder
from pipelines.classifiers.methods import fit
from pipelines.classifiers.moving_part import read_both
from pipelines.inference.model import Model, ModelConfig
from pipelines.inference.trained_run import members_of_features
from pipelines.io.atomic import digest_of
from pipelines.io.features_store import kept_arrays
from pipelines.settings.values import MOTION_HEIGHT
from tests.commands import run_command

KEPT = Path("scratch/clip_quality")
ENCODER = KEPT / "encoder.safetensors"


class Clips:
    """The table of a folder with the features of its clips."""

    def __init__(self, folder):
        self.table = pd.read_csv(folder / "annotations.csv", keep_default_na=False)
        self.labels = self.table["label"].to_numpy()
        paths = [folder / name for name in self.table["video"]]
        if not ENCODER.exists():
            run_command(fetch_encoder, encoder="facebook/dinov2-small", out=ENCODER)

        def described():
            looks, motion = Looks(read_encoder(ENCODER)), [*map(read_both, paths)]
            return {
                "motion": np.stack(motion),
                "looks": np.stack([*map(looks.encode_file, paths)]),
                "matches": compare_motion.all_matches(motion),
            }

        arrays = kept_arrays(KEPT / f"{digest_of(str(paths).encode())}.npz", described)
        self.motion, self.looks, self.matches = (arrays[x] for x in ("motion", "looks", "matches"))

    def places(self, split, role):
        return np.flatnonzero(self.table[split] == role)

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
            method, weights, MOTION_HEIGHT, ENCODER if has_looks else None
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


def measured(clips, splits):
    """By the name of a figure, its value for every clip."""
    figures, rng = defaultdict(list), np.random.default_rng(0)
    classes = sorted({*clips.labels} - {""})
    for split in splits:
        test, pool = clips.places(split, "test"), clips.places(split, "unlabelled")
        figures["plain regression"] += [*clips.plain_regression(split)]
        for method in ("motion_histogram", "motion_similarity", "motion_and_looks"):
            model = clips.model(method, split)
            right, sure, _ = clips.answers(model, test)
            figures[method] += [*right]
        figures["sure"] += sure
        if len(pool := pool[clips.labels[pool] != ""]):
            right, sure, _ = clips.answers(model, pool)
            figures["unlabelled right"] += [*right]
            figures["unlabelled sure"] += sure
        for pair in rng.permutation(classes)[:6].reshape(3, 2) if len(classes) >= 6 else ():
            *_, is_unfamiliar = clips.answers(clips.model("motion_and_looks", split, pair), test)
            is_foreign = np.isin(clips.labels[test], pair)
            figures["caught"] += [*is_unfamiliar[is_foreign]]
            figures["lost"] += [*is_unfamiliar[~is_foreign]]
    return figures


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("splits", nargs="+")
    args = parser.parse_args()
    warnings.filterwarnings("ignore", message="The number of unique classes")
    for name, values in measured(Clips(args.folder), args.splits).items():
        print(f"{100 * np.mean(values):5.1f}  {name} ({len(values)} answers)")  # noqa: T201
