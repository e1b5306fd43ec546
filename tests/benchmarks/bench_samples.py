"""The CPU time of each paper's samples in a loader's worker, once it has warmed up.

A sample is all that is loaded from one video. The peer needs `uv pip install --group bench`, and
FFmpeg's shared libraries.
"""

import time
from functools import partial
from importlib.util import find_spec
from statistics import median
from unittest.mock import patch

import psutil
import simplejpeg
from torch.utils.data import DataLoader

from pipelines.features.clips.clip_dataset import SampleKey
from pipelines.features.clips.loader import load_batches
from pipelines.settings.loading import NUM_BUFFERS
from pipelines.video import h264
from tests.benchmarks.contest import Contest, benchmark
from tests.benchmarks.material import videos
from tests.benchmarks.paper_samples import PHASES, ROWS, dataset_of, stages

BATCH_SIZE, NUM_TESTED = 6, 6
HAS_PEER = find_spec("torchcodec") is not None
UNITS = {"decoding": "ms", "read": "MB"}


class Metered:
    """A dataset whose items carry their worker's counters, from just before they were loaded."""

    def __init__(self, dataset):
        self._dataset, self._decoding_ms = dataset, 0.0

    def timed(self, decode):
        def timed_decode(*args, **kwargs):
            start = time.process_time()
            frames = decode(*args, **kwargs)
            self._decoding_ms += 1000 * (time.process_time() - start)
            return frames

        return timed_decode

    def __getitem__(self, request):
        key, is_metered = request
        counters = {"worker": 1000 * time.process_time(), "decoding": self._decoding_ms}
        counters["read"] = psutil.Process().io_counters().read_chars / 1e6 if is_metered else 0.0
        return self._dataset[key] | counters


def costs(dataset, phase, load=load_batches):
    """Return the costs per sample."""
    num_videos = len(videos())
    if phase == "test":
        batches = [[n * num_videos // NUM_TESTED] for n in range(NUM_TESTED)]
    else:
        keys = [SampleKey(n % num_videos, n) for n in range(NUM_BUFFERS * BATCH_SIZE)]
        batches = [keys[n : n + BATCH_SIZE] for n in range(0, len(keys), BATCH_SIZE)]
    # The counters are read after a warm-up, and at one further sample.
    requests = [[(key, False) for key in keys] for keys in batches[-NUM_BUFFERS:] + batches]
    requests[NUM_BUFFERS][0] = batches[0][0], True
    requests.append([(batches[0][0], True)])
    metered, readings = Metered(dataset), []
    with (
        patch.object(simplejpeg, "decode_jpeg", metered.timed(simplejpeg.decode_jpeg)),
        patch.object(h264, "decode", metered.timed(h264.decode)),
    ):
        for batch in load(metered, requests, 1):
            counters = {name: float(batch[name][0]) for name in ("worker", "decoding", "read")}
            readings.append(counters)
    first, last = readings[NUM_BUFFERS], readings[-1]
    return {name: (last[name] - first[name]) / sum(map(len, batches)) for name in first}


def plain_loader(dataset, batches, num_workers):
    return DataLoader(
        dataset, batch_sampler=batches, num_workers=num_workers, multiprocessing_context="fork"
    )


def register(paper, phase, codec, has_motion=False):
    name = f"{paper} {phase}{' with edges' if has_motion else ''}, {codec}"
    # The profile 1_gpu stores UCF101 as JPEG. The videos have no flow edges.
    has_peer, rounds = HAS_PEER and codec == "jpeg" and not has_motion, []

    def contest():
        stage = stages(paper)[phase]
        dataset = dataset_of(stage, codec, has_motion)

        def ours():
            rounds.append(costs(dataset, phase))
            return rounds[-1]["worker"]

        def peer():
            from tests.benchmarks.torchcodec_samples import PeerSamples

            return costs(PeerSamples(stage), phase, plain_loader)["worker"]

        return Contest(ours, peer if has_peer else None, repetitions=3, has_warm_up=False)

    def detail(cost):
        return Contest(lambda: median(one[cost] for one in rounds), repetitions=1)

    peer_and_target = ("torchcodec and torchvision, from the videos", 2) if has_peer else ()
    benchmark(f"{name}, worker", "ms", *peer_and_target)(contest)
    for cost, unit in UNITS.items():
        benchmark(f"{name}, {cost}", unit)(partial(detail, cost))


for paper in ROWS:
    for phase in PHASES:
        for codec in ("jpeg", "h264"):
            register(paper, phase, codec)
            if (paper, phase) == ("MoDist", "pretraining"):
                register(paper, phase, codec, has_motion=True)
