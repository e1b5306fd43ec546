"""Command: write the model folder of the method with the best validation score."""

import tempfile
import time
from pathlib import Path

import cv2
import numpy as np

from pipelines.features.evaluation.metrics import TestScore
from pipelines.io.command import Arguments, Files, Output, run
from pipelines.labs.inference.model import Model
from pipelines.labs.inference.model_folder import joined, write_model
from pipelines.labs.inference.trained_run import Speed, model_card, read_run
from pipelines.labs.inference.training_clips import with_frame_digests
from pipelines.papers.tables.compare_methods import best_method, read_comparison
from pipelines.video.datasets.generate_demo import write_video


class ExportModel(Arguments, kw_only=True):
    # Each method's test predictions from its first run. The default method comes first.
    runs: dict[str, str]
    comparison: Path
    retrained: Files = ()  # weights of the selected method, refitted on all labels
    model: Output


def main(args: ExportModel) -> None:
    rows = {row.method: row for row in read_comparison(args.comparison)}
    method = best_method(list(rows.values()), list(args.runs))
    trained = read_run(Path(args.runs[method]), *args.retrained)
    row = rows[method]
    score = TestScore(row.top1, row.low, row.high, row.test_clips, row.test_groups)
    config, arrays = joined([trained])
    speed = measured_speed(Model(config, arrays))
    card = model_card(args.model.name, [trained], score, bool(args.retrained), speed)
    write_model(args.model, with_frame_digests(config, [trained]), arrays, card)


# Maximum length of the clip used to measure inference time, which grows linearly with length.
MAX_SECONDS = 10.0
FPS = 30


def measured_speed(model: Model) -> Speed:
    """Measure the processor time for a synthetic clip of the median training length."""
    length = min(model.config.clip_seconds, MAX_SECONDS)
    blobs = np.random.default_rng(0).integers(0, 256, (12, 16, 3), np.uint8)
    image = cv2.resize(blobs, (320, 240))
    with tempfile.TemporaryDirectory() as folder:
        # The first, short clip is a warm-up.
        for num_frames in (10, max(2, round(length * FPS))):
            path = Path(folder) / f"{num_frames}.avi"
            frames = [np.roll(image, 2 * number, axis=1) for number in range(num_frames)]
            write_video(path, np.stack(frames), FPS, "")
            started = time.process_time()
            list(model.results([path], num_threads=1))
            seconds = time.process_time() - started
    return Speed(length, seconds)


if __name__ == "__main__":
    run(main, ExportModel)
