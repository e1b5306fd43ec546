"""Command: calibrate the student, compare it with its teacher, and write its model folder."""

import dataclasses
import json
import time
from collections.abc import Sequence
from pathlib import Path

import msgspec
import numpy as np
import pandas as pd
import safetensors.torch

from pipelines.features.descriptors.appearance import spread
from pipelines.features.evaluation.metrics import paired_difference, score_tests
from pipelines.io.arrays import Arrays
from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Files, Output, run
from pipelines.io.parquet import read_stamp
from pipelines.labs.classifiers.calibration import best_factor
from pipelines.labs.classifiers.unlabelled_clips import UnlabelledUse
from pipelines.labs.features.frame_pairs import PAIR_RATE
from pipelines.labs.inference import student_member, trained_run
from pipelines.labs.inference.export_onnx import clip_signature
from pipelines.labs.inference.model import Model, ModelConfig
from pipelines.labs.inference.model_folder import ONNX, joined, packed, write_model
from pipelines.labs.inference.training_clips import with_frame_digests
from pipelines.labs.student.comparison import Measurement, StudentComparison
from pipelines.labs.student.network import Branches, Student
from pipelines.models.image_network import ImageNetwork
from pipelines.models.onnx_export import onnx_bytes
from pipelines.models.onnx_runtime import REQUIREMENT
from pipelines.papers.evaluation.prediction_store import read_class_names, read_predictions
from pipelines.papers.tables.compare_methods import clip_scores, read_comparison
from pipelines.settings.methods import STUDENT
from pipelines.video.datasets.manifest import read_manifest

# Centre of the calibration's prior. Label smoothing makes the motion branch underconfident.
DEFAULT_INVERSE_TEMPERATURE = 1.3
NUM_TIMED_CLIPS = 8
RESULTS_VERSION = 2


class ExportStudent(Arguments, kw_only=True):
    student_tests: Files  # Predictions for each scored fold.
    teacher_tests: Files
    num_folds: int
    weights: Path  # The student to export.
    teacher: Path  # Run folder of the student's teacher.
    is_refitted: bool  # Whether student and teacher were also trained on the test clips.
    default_model: Path  # config.json of the target's model.
    methods: Path  # Output of `compare_methods`.
    network: Path
    side_px: int
    timed_pairs: bool = False
    manifest: Path
    root: Path
    model: Output
    comparison: Output


def main(args: ExportStudent) -> None:
    teacher, network = trained_run.read_run(args.teacher), ImageNetwork(args.network)
    state = safetensors.torch.load_file(args.weights)
    with safetensors.safe_open(args.weights, "pt") as file:
        use = UnlabelledUse.of_stamp(file.metadata())
    branches = Branches(state["appearance_mean"].shape[1], len(teacher.classes), 0.0, seed=0)
    branches.load_state_dict(state)
    module = Student(network, args.side_px, branches, inverse_temperature(args.student_tests))
    graph = onnx_graph(module, teacher.classes, teacher.clip_seconds, args.timed_pairs)
    method = json.loads(read_stamp(args.teacher_tests[0])["config"])["method"]
    (selected,) = (row.method for row in read_comparison(args.methods) if row.chosen)
    teacher_sha256 = ""
    if method == selected:
        teacher_sha256 = json.loads(args.default_model.read_bytes())["weights_sha256"]
    member = trained_run.TrainedMember(
        student_member.StudentConfig(teacher_sha256, 1.0, args.timed_pairs),
        {student_member.GRAPH: np.frombuffer(graph, np.uint8)},
    )
    student = dataclasses.replace(
        teacher,
        folder=Path(STUDENT, *teacher.folder.parts[-2:]),
        members=(member,),
        power=1.0,
        training_date=trained_run.date_of(args.weights),
        least_familiarity=None,
        starting_weights=(trained_run.StartingWeights(network.name, "", network.licence),),
    )

    right = clip_scores([*map(str, args.student_tests)])
    teacher_right = clip_scores([*map(str, args.teacher_tests)])[right.index]
    videos = {video.video_id: video for video in read_manifest(args.manifest)}
    recordings = [videos[key].group or key for key in right.index]
    timed = [args.root / videos[key].path for key in spread([*right.index], NUM_TIMED_CLIPS)]
    config, arrays = joined([student])
    comparison = StudentComparison(
        measured(*joined([teacher]), teacher_right, timed),
        measured(config, arrays, right, timed),
        *paired_difference((right - teacher_right).tolist(), recordings),
        len(right),
        len(args.student_tests),
        args.num_folds,
        method,
        selected,
        use,
        tuple(UnlabelledUse.of_stamp(read_stamp(path)) for path in args.student_tests),
        len({*recordings}),
    )
    notes = {"Comparison": comparison.summary, "Warning": comparison.warning}
    notes["Unlabelled clips"] = comparison.protocol
    notes["ONNX"] = (
        f"`{ONNX}` is the whole model, including the pretrained weights below. Its metadata say "
        f"how to sample the frames. It needs {REQUIREMENT}; OpenCV's `dnn` module can't run it."
    )
    score = score_tests(right.tolist(), recordings)
    card = trained_run.model_card(args.model.name, [student], score, args.is_refitted, notes=notes)
    write_model(args.model, with_frame_digests(config, [student]), arrays, card)
    write_bytes(args.model / ONNX, graph)
    write_bytes(args.comparison, msgspec.json.format(msgspec.json.encode(comparison)) + b"\n")


def inverse_temperature(tests: Sequence[Path]) -> float:
    """Fit temperature scaling to the held-out predictions of all folds with the same classes."""
    classes = read_class_names(tests[0])
    table = pd.concat(read_predictions(path) for path in tests if read_class_names(path) == classes)
    logits = np.log(np.stack(table["probabilities"].tolist()) + 1e-30, dtype=np.float64)
    labels = np.array([classes.index(label) for label in table["label"]])
    return best_factor(logits, labels, DEFAULT_INVERSE_TEMPERATURE)


def onnx_graph(
    student: Student, classes: Sequence[str], clip_seconds: float, timed_pairs: bool
) -> bytes:
    metadata = {
        "classes": json.dumps(classes),
        "clip_seconds": str(clip_seconds),
        "num_pairs": str(student_member.NUM_PAIRS),
        "pair_rate": str(PAIR_RATE),
        "timed_pairs": json.dumps(timed_pairs),
        "sampling": student_member.TIMED_SAMPLING
        if timed_pairs
        else student_member.COUNTED_SAMPLING,
    }
    shapes = [(2 * student_member.NUM_PAIRS, *size, 3) for size in ((48, 64), (90, 50))]
    return onnx_bytes(student, clip_signature(shapes, {1: "height", 2: "width"}), metadata)


def measured(
    config: ModelConfig, arrays: Arrays, right: pd.Series[float], clips: Sequence[Path]
) -> Measurement:
    model = Model(config, arrays)
    list(model.results(clips[:1], num_threads=1))  # warm-up
    started = time.process_time()
    list(model.results(clips, num_threads=1))
    milliseconds = 1000 * (time.process_time() - started) / len(clips)
    return Measurement(100 * float(right.mean()), milliseconds, len(packed(arrays)) / 1e6)


if __name__ == "__main__":
    run(main, ExportStudent)
