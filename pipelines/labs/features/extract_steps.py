"""Command: extract the per-step features of a recording, or of one part of a long recording."""

from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from pipelines.features.descriptors.appearance import ImageEncoder, read_encoder
from pipelines.io.command import Arguments, Output, run
from pipelines.io.errors import DatasetError, UnreadableVideoError
from pipelines.io.progress import Progress
from pipelines.labs.features.step_features import StepFeatures, read_step_features
from pipelines.labs.features.step_source import StepSource
from pipelines.labs.features.step_store import Digests, is_worth_retrying, problem_of, write_part
from pipelines.labs.features.video_network_inputs import read_video_inputs
from pipelines.labs.tracks.crops import TrackCrop, by_subject, read_crops
from pipelines.models.dinov2 import Dinov2

# Increment this to recompute all per-step features: of training, `motion find` and `motion ask`.
RESULTS_VERSION = 1


class ExtractSteps(Arguments, kw_only=True):
    source: StepSource
    shard: str  # Which part of the recording, such as 0001-of-0004.
    encoder: Path | None = None  # Output of `fetch_encoder`; without it, no appearance features.
    out: Output
    threads: int = 1


def main(args: ExtractSteps) -> None:
    extractor = Extractor(read_encoder(args.encoder) if args.encoder else None)
    seconds = round(args.source.seconds_of(args.shard))
    with Progress(Path(args.source.video).name, seconds, "seconds") as progress:
        try:
            extractor.extract(args, progress.reach)
        except DatasetError as error:
            extractor.write_problem(args, f"unusable tracks: {error}")
        progress.reach(seconds)


class Extractor:
    """Computes the per-step features of parts of recordings, and writes them to HDF5 files."""

    def __init__(self, encoder: ImageEncoder | None) -> None:
        self._encoder = encoder
        self._network = Dinov2(encoder.weights, encoder.num_heads) if encoder else None

    def extract(self, args: ExtractSteps, reached: Callable[[float], object]) -> str:
        """Write the features of a recording's part; return "", or why the video is unreadable.

        `reached` receives the position in seconds from the start of the part.

        Raises:
            DatasetError: If the tracks can't be used.
        """
        source, stamp = args.source, args.stamp()
        digests, (start, stop) = Digests.of(source, self._encoder), source.steps_of(args.shard)
        try:
            crops = crops_of(source)
            blocks = self.blocks(
                source,
                crops,
                start,
                stop,
                args.threads,
                lambda seconds: reached(seconds - start * source.steps.step_seconds),
            )
            write_part(args.out, [*by_subject(crops)], blocks, digests, stamp)
        except UnreadableVideoError as error:
            return self.write_problem(args, str(error))
        return ""

    def blocks(
        self,
        source: StepSource,
        crops: Sequence[TrackCrop],
        start: int,
        stop: int | None,
        num_threads: int = 1,
        reached: Callable[[float], object] = float,
    ) -> Iterator[StepFeatures]:
        video, steps = Path(source.video), source.steps
        if steps.is_for_network:
            return read_video_inputs(video, steps, crops, reached, start, stop)
        # Only int8 encoders reuse the features of similar frames; float32 models stay bit-exact.
        ignores_noise = source.looks_precision == "int8"
        return read_step_features(
            video, steps, crops, self._network, num_threads, reached, start, stop, ignores_noise
        )

    def write_problem(self, args: ExtractSteps, problem: str) -> str:
        """Write a feature file that holds only why the recording is skipped; return that reason."""
        # The reason may hold a file name that is not valid Unicode, which HDF5 can't store.
        problem = problem.encode(errors="replace").decode()
        # `motion find` tries a skipped recording again in every run. Keep the file if the recording
        # is unchanged, since a newer file would make Snakemake train the detector again.
        if not problem_of(args.out) or is_worth_retrying(args.out, args.source):
            digests, video = Digests.of(args.source, self._encoder), Path(args.source.video)
            write_part(args.out, [""], [], digests, args.stamp(), problem, video)
        return problem


def crops_of(source: StepSource) -> list[TrackCrop]:
    """Return the crops of all tracked animals, so that features don't depend on annotations."""
    if not source.tracks:
        return []
    paths, steps = (Path(source.tracks), Path(source.video)), source.steps
    return read_crops(
        *paths,
        source.crop_mode,
        None,
        steps.keypoints,
        steps.landmarks,
        steps.drops_stray_points,
        steps.drops_stray_runs,
    )


if __name__ == "__main__":
    run(main, ExtractSteps)
