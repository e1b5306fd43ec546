"""The features `builtin` against the published encoder that they replace as a first choice."""

from pathlib import Path

from pipelines import load_model
from tests.benchmarks.contest import Contest, benchmark, cpu_seconds
from tests.benchmarks.material import videos_to_decode
from tests.benchmarks.whole_runs import cpu_seconds_of

PEER = "facebook/dinov2-small"


@benchmark("`builtin` from Python, a clip", "CPU s", PEER, 5)
def clips():
    videos = videos_to_decode()

    def per_clip(name):
        model = load_model(name, "cpu")
        model.embed(videos[0])  # loads the encoder and the kernels

        def measure():
            before = cpu_seconds()
            model.embed(videos)
            return (cpu_seconds() - before) / len(videos)

        return measure

    return Contest(per_clip("builtin"), per_clip(PEER), 2, has_warm_up=False)


@benchmark("`motion embed`, one clip with start-up", "CPU s", PEER, 5)
def command():
    def embed(name):
        arguments = name, str(videos_to_decode()[0]), "--device", "cpu", "-o", "features.parquet"

        def run():
            Path("features.parquet").unlink(missing_ok=True)
            return cpu_seconds_of("pipelines.cli.main", "embed", *arguments, folder=Path())

        return run

    return Contest(embed("builtin"), embed(PEER), 2, has_warm_up=False)
