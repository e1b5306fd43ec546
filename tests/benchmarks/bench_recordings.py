"""Events in recordings: an hour of film, and how many errors the finder makes beside simple rivals.

The real sets are used if `SHARED_DATA` has them.
"""

import json
import subprocess
import sys
from functools import cache, partial
from pathlib import Path
from unittest.mock import patch

import av
import cv2
import numpy as np

from pipelines.labs.annotations.timed_events import NOTHING
from pipelines.labs.events import fit_detector, model_selection
from pipelines.labs.events.detector import ENCODER
from pipelines.labs.inference.event_member import VALIDATION, EventsConfig
from pipelines.labs.inference.model import ModelConfig
from pipelines.labs.inference.model_folder import write_model
from pipelines.video.decoding import VideoReader
from tests.benchmarks import drawn_recordings
from tests.benchmarks.contest import Contest, benchmark, cpu_seconds, peak_mb
from tests.benchmarks.event_finders import METHODS, cross_validated, fetched_encoder, read, scores
from tests.benchmarks.simple_finders import RIVALS
from tests.real_data import SHARED_DATA

DRAWN = Path("drawn")
REAL = SHARED_DATA / "events"
# Each folder with the pattern that finds the group in a recording's name.
SETS = {
    "ut_joined": (REAL / "ut_joined", ""),
    "falls_daily": (REAL / "falls_daily", r"s\d"),
    "handwash_steps": (REAL / "handwash_steps", ""),
    "fish_feeding, known cameras": (REAL / "fish_feeding", ".+"),
    "fish_feeding, a new camera": (REAL / "fish_feeding", "[a-z]+"),
    "synthetic dish": (DRAWN / "dish", ""),
    "synthetic gym": (DRAWN / "gym", r"person\d"),
}
FAST = "fast"  # in place of whether a model re-scores
SLOWEST = ("synthetic dish", True)
# The recordings of a set that are repeated to make a long one.
SEARCHED = {"synthetic dish": "pair0.mp4", "ut_joined": "recordings/*[12].mp4"}


def draw(name):
    if SETS[name][0].parent == DRAWN and not DRAWN.exists():
        # The detector was designed with seed 0.
        drawn_recordings.draw_all(DRAWN, seed=1)


@cache
def recordings(name):
    draw(name)
    return read(*SETS[name])


def write_long(path, sources, minutes):
    """Some recordings over and over again, at 640 x 480 px and 30 frames a second."""
    with av.open("once.mp4", "w") as container:
        stream = container.add_stream("libx264", 30, {"preset": "veryfast"})
        stream.cctx.width, stream.cctx.height = 640, 480
        for source in sources:
            with VideoReader(source, None) as reader:
                for frame in reader:
                    large = cv2.resize(frame, (640, 480))
                    for _ in range(round(30 / reader.fps)):
                        container.mux(stream.encode(av.VideoFrame.from_ndarray(large, "rgb24")))
        container.mux(stream.encode())
    with av.open("once.mp4") as once, av.open(str(path), "w") as container:
        original = once.streams.video[0]
        stream = container.add_stream_from_template(original)
        for turn in range(round(60 * minutes / (original.duration * original.time_base))):
            once.seek(0)
            for packet in (packet for packet in once.demux(original) if packet.dts is not None):
                packet.pts += turn * original.duration
                packet.dts += turn * original.duration
                packet.stream = stream
                container.mux(packet)


@cache
def model(name, rescores):
    """Write a model that uses appearance. The slowest kind also re-scores each event."""
    with patch.object(model_selection, "MIN_WEIGHT", 0):
        detector, encoder = fit_detector.learn(recordings(name)), fetched_encoder()
    if not (detector.uses_appearance and detector.rescorer):
        raise RuntimeError("this model leaves something out, so its time would be too short")
    detector.rescorer = detector.rescorer if rescores else None
    arrays = detector.arrays() | {f"{ENCODER}{key}": one for key, one in encoder.weights.items()}
    arrays[VALIDATION] = np.frombuffer(b"{}", np.uint8)
    member = EventsConfig(encoder=encoder.name, num_heads=encoder.num_heads)
    config = ModelConfig((*detector.classes, NOTHING), 1.0, (member,))
    folder = Path(f"{name} {rescores}")
    write_model(folder, config, {f"0.{key}": one for key, one in arrays.items()}, "")
    return folder


@cache
def fast_model(name):
    """Train the default ensemble briefly, which changes nothing about the time of a search."""
    draw(name)
    dataset = {"root": str(SETS[name][0].absolute()), "annotations": "events.csv"}
    settings = {
        "datasets": {"bench": dataset},
        "targets": {"bench": {"network": True}},
        "presets": {"cpu": {"video_network": {"schedule": {"length": 500}}}},
    }
    project, config = Path(f"{name} fast"), "results/bench_fast/config.json"
    project.mkdir()
    (project / "bench.yaml").write_text(json.dumps(settings))
    command = [sys.executable, "-m", "pipelines.cli.main", "make", config]
    subprocess.run([*command, "--configfile", "bench.yaml"], cwd=project, check=True)
    return (project / config).parent


@cache
def long_video(name, minutes):
    path = Path(f"{name} {minutes}.mp4")
    write_long(path, sorted(SETS[name][0].glob(SEARCHED[name])), minutes)
    return path


@cache
def search(minutes, name, rescores):
    """The processor time in seconds and the memory in MB of `motion find`, with its page."""
    folder = fast_model(name) if rescores == FAST else model(name, rescores)
    video, out = long_video(name, minutes), f"{name} {rescores} {minutes}.csv"
    started = cpu_seconds()
    megabytes = peak_mb("pipelines.cli.main", "find", folder, video, "-o", out)
    return cpu_seconds() - started, megabytes


@benchmark("find in an hour with looks, 640 x 480 px", "s of a core", "ten minutes", 1.0)
def hour():
    return Contest(lambda: search(60, *SLOWEST)[0], lambda: 600.0, 1, has_warm_up=False)


@benchmark("find in an hour with looks, memory", "MB", "a quarter of an hour", 0.9)
def memory():
    return Contest(
        lambda: search(60, *SLOWEST)[1], lambda: search(15, *SLOWEST)[1], 1, has_warm_up=False
    )


def against_decoding(name, rescores):
    def decode():
        started = cpu_seconds()
        with av.open(str(long_video(name, 15))) as container:
            container.streams.video[0].cctx.thread_count = 1
            for _ in container.decode(video=0):
                pass
        return cpu_seconds() - started

    return Contest(lambda: search(15, name, rescores)[0], decode, 1, has_warm_up=False)


for title, name, rescores in (
    ("synthetic video, re-scoring", "synthetic dish", True),
    ("real video", "ut_joined", False),
    ("real video, re-scoring", "ut_joined", True),
):
    if name == "synthetic dish" or REAL.is_dir():
        benchmark(
            f"find with looks, H.264 of 640 x 480 px, {title}",
            "s of a core",
            "decoding alone",
            0.25,
        )(partial(against_decoding, name, rescores))

for title, name in (("synthetic video", "synthetic dish"), ("real video", "ut_joined")):
    if name == "synthetic dish" or REAL.is_dir():
        benchmark(
            f"find with the fast model, H.264 of 640 x 480 px, {title}",
            "s of a core",
            "decoding alone",
            0.5,
        )(partial(against_decoding, name, FAST))


def errors(name):
    def error(method):
        measured = scores(cross_validated(METHODS[method], recordings(name)))
        return 100 - (measured["event_f1"] + measured["time_f1"]) / 2

    return Contest(
        partial(error, "detector"), lambda: min(map(error, RIVALS)), 1, has_warm_up=False
    )


for name, (folder, _) in SETS.items():
    if folder.parent == DRAWN or folder.is_dir():
        benchmark(f"errors in {name}", "% short of a full F1", "the best simple baseline", 1.0)(
            partial(errors, name)
        )
