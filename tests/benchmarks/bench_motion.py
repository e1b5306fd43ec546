"""Computing flow and edges, storing and reading them."""

import itertools
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import cv2
import numpy as np
import torch
from torchvision.models.optical_flow import raft_large

from pipelines.features.artifacts.image_store import to_codes
from pipelines.features.descriptors.motion_crop import read_both
from pipelines.features.descriptors.motion_volume import FRAMES_PER_SECOND, frame_size
from pipelines.features.flow import extract_flow
from pipelines.features.flow.extract_flow import FlowStore
from pipelines.features.flow.methods import opencv_flow
from pipelines.features.flow.raft import RaftFlow, RaftNetwork
from pipelines.features.flow.tvl1 import Tvl1Solver
from pipelines.settings.motion import RaftParameters, Tvl1Parameters
from pipelines.settings.sections import canonical
from pipelines.video.container import video_seconds
from pipelines.video.decoding import VideoReader, grey
from pipelines.video.frame_store import FrameStore
from tests.benchmarks.contest import Contest, benchmark, cpu_seconds, rate
from tests.benchmarks.material import (
    demo_flow,
    frame_shard,
    moving_texture,
    preset_value,
    sections,
    videos_to_decode,
)
from tests.commands import run_command

NUM_READS = 40
# Pairs of TV-L1 with the paper's parameters; OpenCV takes up to half a second for one.
NUM_PAIRS = 4
RAFT_PAIRS, RAFT_UPDATES = 4, 20


def grey_videos(shard):
    store = FrameStore([shard])
    return [
        [
            cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY)
            for frame in store.read(video_id, np.arange(count))
        ]
        for video_id, count in store.num_frames.items()
    ]


def paper_shard():
    """Frames of 171 x 128 px."""
    return frame_shard("tvl1-input", "paper", videos_to_decode()[:1])


@benchmark("TV-L1, paper preset", "pairs/s", peer="cv2 DualTVL1, one thread", target=12)
def tvl1():
    frames = grey_videos(paper_shard())[0][: NUM_PAIRS + 1]
    parameters = preset_value("paper", "motion.flow.tvl1", Tvl1Parameters)
    solver = Tvl1Solver(frames[0].shape, parameters)

    def peer():
        for previous, current in itertools.pairwise(frames):
            opencv_flow(previous, current, parameters)

    return Contest(rate(lambda: [*solver.fields(frames)], NUM_PAIRS), rate(peer, NUM_PAIRS))


@benchmark("motion extract flow, with start-up", "CPU s", peer="cv2 DualTVL1 and imwrite")
def flow_images():
    """Start-up weighs less with more pairs: set $BENCHMARK_PAIRS, which four videos share."""
    num_frames = 1 + int(os.environ.get("BENCHMARK_PAIRS", "20")) // 4
    folder = Path("flow-clips").absolute()
    folder.mkdir()
    for number, video in enumerate(videos_to_decode()[:4]):
        codec = cv2.VideoWriter_fourcc(*"FFV1")
        writer = cv2.VideoWriter(str(folder / f"{number}.avi"), codec, 25, (340, 256))
        with VideoReader(video, (256, 340)) as reader:
            for frame in itertools.islice(reader, 20, 20 + num_frames):
                writer.write(cv2.cvtColor(frame, cv2.COLOR_RGB2BGR))
        writer.release()

    def ours():
        command = [sys.executable, "-m", "pipelines.cli.main", "extract", "flow", folder]
        command += ["--method", "tvl1"]  # as the peer
        project, start = tempfile.mkdtemp(dir="."), cpu_seconds()
        subprocess.run([*command, "-o", "out"], cwd=project, check=True, capture_output=True)
        return cpu_seconds() - start

    def peer():
        cv2.setNumThreads(1)
        start = cpu_seconds()
        for clip in folder.iterdir():
            with VideoReader(clip, None) as reader:
                for pair in itertools.pairwise(map(grey, reader)):
                    for image in to_codes(opencv_flow(*pair, Tvl1Parameters()), 20):
                        cv2.imwrite("peer.jpg", image)
        return cpu_seconds() - start

    ours()  # The first run after an installation compiles the kernels.
    return Contest(ours, peer, repetitions=1, has_warm_up=False)


@benchmark("extract_flow on 2 processes, paper preset", "pairs/s", peer="1 process", target=1.7)
def two_processes():
    shard = paper_shard()
    num_pairs = sum(count - 1 for count in FrameStore([shard]).num_frames.values())
    told = ("--flow", canonical(preset_value("paper", "motion.flow")), "--frames", shard)
    command = [sys.executable, "-m", "pipelines.features.flow.extract_flow", *told, "--out"]
    environment = os.environ | {"PIPELINE_DEVICE": "cpu"}

    def extract(num_processes):
        # Starting them counts.
        running = [
            subprocess.Popen(
                [*command, f"benched-{number}.h5"], env=environment, stderr=subprocess.DEVNULL
            )
            for number in range(num_processes)
        ]
        if sum(process.wait() for process in running):
            raise RuntimeError("expected extract_flow to succeed; run it by hand to see its error")

    def pairs_per_second(num_processes):
        # By the clock on the wall, always: two processes take twice the CPU time.
        started = time.perf_counter()
        extract(num_processes)
        return num_processes * num_pairs / (time.perf_counter() - started)

    return Contest(lambda: pairs_per_second(2), lambda: pairs_per_second(1), 3)


@benchmark(
    "motion of the default method, one thread",
    unit="video seconds/s",
    peer="decoding alone",
    # Flow is found twice: in the whole picture, and in the part where something moves.
    target=0.4,
)
def motion_volumes():
    cv2.setNumThreads(1)
    videos = videos_to_decode()

    def peer():
        for video in videos:
            with VideoReader(video, frame_size(60), FRAMES_PER_SECOND) as reader:
                for _ in reader:
                    pass

    seconds = sum(map(video_seconds, videos))
    ours = rate(lambda: [read_both(video) for video in videos], seconds)
    return Contest(ours, rate(peer, seconds))


def random_clips(store, num_frames):
    """Videos and first frames of random clips of flow."""
    rng = np.random.default_rng(0)
    chosen = rng.choice(sorted(store.num_frames), NUM_READS).tolist()
    return [(key, int(rng.integers(store.num_frames[key] - num_frames))) for key in chosen]


def reading(store, clips, num_frames):
    def work():
        for video_id, start in clips:
            store.read(video_id, np.arange(start, start + num_frames))

    return rate(work, len(clips))


@benchmark("random 16-field clips from a shard", "clips/s", peer="JPEG files", target=1.0)
def clips_beside_images():
    store = FlowStore([demo_flow()])
    for video_id, num_frames in store.num_frames.items():
        Path("images", video_id).mkdir(parents=True, exist_ok=True)
        for number, field in enumerate(store.read(video_id, np.arange(num_frames - 1)), 1):
            for axis, image in zip("xy", to_codes(field, 20), strict=True):
                cv2.imwrite(f"images/{video_id}/flow_{axis}_{number:05d}.jpg", image)
    clips = random_clips(store, 16)

    def peer():
        # One file per component and field.
        for video_id, start in clips:
            clip = np.empty((16, 2, *store.size), np.float32)
            for index, axis in itertools.product(range(16), (0, 1)):
                name = f"images/{video_id}/flow_{'xy'[axis]}_{start + index + 1:05d}.jpg"
                clip[index, axis] = cv2.imread(name, cv2.IMREAD_GRAYSCALE)
            clip -= 128
            clip *= 40 / 255

    return Contest(reading(store, clips, 16), rate(peer, len(clips)))


@benchmark(
    "extract_flow, TV-L1, demo preset",
    unit="pairs/s",
    peer="bare solver, frames in memory",
    # Reading JPEG and writing Zstandard are a third of this preset's time.
    target=0.5,
)
def extraction():
    shard = frame_shard("flow-input", "demo", videos_to_decode()[:2])
    videos = grey_videos(shard)
    parameters = preset_value("demo", "motion.flow.tvl1", Tvl1Parameters)
    solver = Tvl1Solver(videos[0][0].shape, parameters)
    told = sections("demo", "motion.flow") | {"frames": shard, "out": "benched-flow.h5"}
    num_pairs = sum(len(video) - 1 for video in videos)
    return Contest(
        rate(lambda: run_command(extract_flow, **told), num_pairs),
        rate(lambda: [[*solver.fields(video)] for video in videos], num_pairs),
    )


@benchmark("bytes of a flow shard", "bytes", peer="raw int16", target=1.5)
def stored_bytes():
    path = demo_flow()
    store = FlowStore([path])
    num_fields = sum(count - 1 for count in store.num_frames.values())
    raw = num_fields * 2 * np.prod(store.size) * np.dtype(np.int16).itemsize
    return Contest(lambda: path.stat().st_size, lambda: raw, 3, has_warm_up=False)


@benchmark(
    "RAFT, 20 updates, 128x176, frames encoded once",
    unit="pairs/s",
    peer="torchvision's raft_large, pair by pair",
    target=0.95,
)
def raft():
    """With random weights.

    Of neighbouring frames, because the first frames of a longer gap have no pair yet and would
    weigh more here than in a whole video.
    """
    torch.manual_seed(0)
    frames = [*moving_texture(RAFT_PAIRS + 1, (128, 176), 0)]
    parameters = RaftParameters(num_updates=RAFT_UPDATES)
    cached = RaftFlow(RaftNetwork("things"), parameters, torch.device("cpu"))
    plain = raft_large(weights=None).eval()
    images = torch.from_numpy(np.stack(frames)).permute(0, 3, 1, 2).float() / 127.5 - 1

    @torch.inference_mode()
    def peer():
        for before, after in itertools.pairwise(images.split(1)):
            plain(after, before, RAFT_UPDATES)

    ours = rate(lambda: [*cached.stream(frames, -1)], RAFT_PAIRS)
    return Contest(ours, rate(peer, RAFT_PAIRS), repetitions=3)
