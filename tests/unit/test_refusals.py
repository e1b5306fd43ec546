"""Arguments that contradict each other are refused by name: a line for each check."""

from pathlib import Path

import numpy as np
import pytest
import torch

from pipelines.features.clustering import kmeans
from pipelines.features.flow import edge_store, extract_flow
from pipelines.features.trajectories import boxes_store, encode_fisher, fit_encoder, mixture
from pipelines.io.errors import PipelineError
from pipelines.models import backbones, heads
from pipelines.papers.evaluation import classify_vectors
from pipelines.papers.pretraining import import_weights, memory_bank, modist_clips, pretrain_modist
from pipelines.papers.tables import compare_methods
from pipelines.papers.training import clip_sources
from pipelines.settings.clips import ClipConfig
from pipelines.settings.clustering import KmeansConfig
from pipelines.settings.motion import GmmConfig, PeopleParameters
from pipelines.settings.pretraining import SourceSubset
from pipelines.settings.training import LabelsConfig
from pipelines.video import probed_files
from pipelines.video.datasets import ava, class_subsets, generate_demo
from tests.tiny_dataset import CLIPS

RNG = np.random.default_rng(0)
CLASSIFIER = heads.build_classifier("r2plus1d-tiny", 3, 2, 0.0, seed=0)
BANK = memory_bank.MemoryBank(("a", "b"), 2, 0.5, 0)


def rows(*shape, value=0.0):
    return np.full(shape, value, np.float32)


def zeros(*shape, dtype=torch.float32):
    return torch.zeros(shape, dtype=dtype)


REFUSED = [
    (modist_clips.BlurConfig, 0.5, (2.0, 1.0)),
    (kmeans.fit_kmeans, rows(3, 2, value=np.nan), 1, KmeansConfig(), 0),
    (encode_fisher.normalise, np.zeros(3), 0.5),
    (mixture.DiagonalMixture, np.ones(2), np.ones((2, 3)), np.zeros((2, 3))),
    (fit_encoder.ScatterAccumulator(3).finish, 0.9),
    (backbones.build_backbone, "nope", 3),
    (heads.trainable_stages, CLASSIFIER, ["conv5"]),
    (heads.trainable_stages, CLASSIFIER, []),
    (heads.trainable_stages, CLASSIFIER, {"freeze": 5}),
    (heads.trainable_stages, CLASSIFIER, "last_5"),
    (BANK.fill, zeros(2, 2)),
    (edge_store.encode, rows(1, 4, 4, value=np.nan), "edges"),
    (edge_store.sobel_edges, rows(2, 4, 4, value=np.nan)),
    (extract_flow.quantise, rows(2, 4, 4, value=np.nan), 20.0),
    (clip_sources.hold_out_at_random, [], 0.5, 0),
    (LabelsConfig, 1, 0.5),
    (generate_demo.Difficulty, (34.0, 22.0)),
    (mixture.fit_mixture, rows(2, 2), GmmConfig(3), 0),
    (pretrain_modist.take_subset, ["a"], SourceSubset(0, 2)),
    (pretrain_modist.take_subset, ["a"], SourceSubset(0)),
    (boxes_store.decode_yolox, rows(1, 3, 6)),
    (import_weights.load_weights, CLASSIFIER.backbone, "r2plus1d-tiny", {}, "nope"),
    (clip_sources.long_enough, ["a"], {"a": 9}, ClipConfig(**CLIPS), 3, 0, "gap"),
    (class_subsets.read_classes, Path("absent")),
    (import_weights.read_checkpoint, Path("absent")),
    (heads.take_backbone, CLASSIFIER, heads.build_classifier("r2plus1d-tiny", 2, 2, 0.0, 0)),
    (classify_vectors.svm_margins, rows(2, 2), [0, 0], rows(2, 2), 2, 1.0, 0),
    (probed_files.check_skipped_share, [], 0, {}, 1.0, 1),
    (boxes_store.build_detector, PeopleParameters("onnx", "absent.onnx")),
]


@pytest.mark.parametrize("call", REFUSED, ids=lambda call: getattr(call[0], "__qualname__", ""))
def test_contradictory_arguments_are_refused(call):
    function, *arguments = call

    with pytest.raises((ValueError, PipelineError)) as refusal:
        function(*arguments)

    # By the check, not by whatever fails without it.
    assert "pipelines" in refusal.traceback[-1].path.parts


@pytest.mark.parametrize(
    ("read", "text"),
    [
        (class_subsets.read_classes, "\n"),
        (ava.read_label_map, ""),
        (ava.read_label_map, 'item {\n  name: "stand"\n}\n'),
        (import_weights.read_checkpoint, ""),
        (compare_methods.read_comparison, "method\nrandom\n"),
    ],
)
def test_files_that_lack_something_are_refused_by_name(tmp_path, read, text):
    (tmp_path / "given").write_text(text)

    with pytest.raises(PipelineError, match="given"):
        read(tmp_path / "given")
