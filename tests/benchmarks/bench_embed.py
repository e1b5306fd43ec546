"""The features `builtin` against published encoders, and against their first version."""

from pathlib import Path

from pipelines import load_model
from pipelines.features.encoders.builtin import _FirstVersion
from tests.benchmarks.contest import Contest, benchmark, cpu_seconds
from tests.benchmarks.material import videos_to_decode
from tests.benchmarks.whole_runs import cpu_seconds_of

PEER, VIDEO_PEER = "facebook/dinov2-small", "microsoft/xclip-base-patch32"


def per_clip(model):
    videos = videos_to_decode()
    model.embed(videos[0])  # loads the encoder and the kernels

    def measure():
        before = cpu_seconds()
        model.embed(videos)
        return (cpu_seconds() - before) / len(videos)

    return measure


def against(peer):
    return Contest(per_clip(load_model("builtin")), per_clip(peer), 2, has_warm_up=False)


@benchmark("`builtin` from Python, a clip", "CPU s", VIDEO_PEER, 5)
def clips():
    return against(load_model(VIDEO_PEER, "cpu"))


@benchmark("`builtin` beside its first version, a clip", "CPU s", "version 1", 0.8)
def versions():
    return against(_FirstVersion())


@benchmark("`motion embed`, one clip with start-up", "CPU s", PEER, 5)
def command():
    def embed(name):
        arguments = name, str(videos_to_decode()[0]), "--device", "cpu", "-o", "features.parquet"

        def run():
            Path("features.parquet").unlink(missing_ok=True)
            return cpu_seconds_of("pipelines.cli.main", "embed", *arguments, folder=Path())

        return run

    return Contest(embed("builtin"), embed(PEER), 2, has_warm_up=False)
