"""The time of preprocessing jobs against their forecast, which should be within a factor of 1.5."""

from functools import partial
from pathlib import Path
from types import SimpleNamespace

import msgspec

from pipelines.features.flow import extract_flow
from pipelines.features.trajectories import track_trajectories
from pipelines.features.trajectories.boxes_store import write_boxes
from pipelines.runner.costs import hardware
from pipelines.runner.costs.estimates import estimate_from_samples
from pipelines.runner.costs.planned_work import _flow_effort, _tracking
from pipelines.runner.costs.work import Decoding, FlowExtraction, Jobs, TypicalVideo, Videos
from pipelines.settings.clips import FramesConfig
from pipelines.settings.motion import TrajectoryParameters
from pipelines.video import decode_frames
from pipelines.video.probed_files import read_probed
from tests.benchmarks.contest import Contest, benchmark, seconds
from tests.benchmarks.material import made, made_by, preset_value, probed_shard, videos
from tests.commands import run_command

NUM_FLOW_FRAMES = 12


def shard(step):
    """Return the arguments for a shard of every `step`-th video."""
    probed = probed_shard(f"forecast{step}", [*map(Path, videos()[::step])])
    return {"root": "/", "videos": probed, "skipped": "skipped.parquet"}


def contest(command, arguments, work, probed, repetitions=3):
    sample = [TypicalVideo(v.num_frames, v.fps, v.height, v.width) for v in read_probed(probed)]
    jobs = Jobs("", 1, work, (Videos("", num_videos=len(sample)),))
    (hours,) = estimate_from_samples([jobs], {"": sample})["cpu_hours"]
    job = partial(run_command, command, out="out.h5", **arguments)
    # Uncached, so that the job and the calibration meet the same load.
    slowness = hardware.flow_slowness.__wrapped__
    return Contest(partial(seconds, job), lambda: 3600 * hours * slowness(), repetitions)


def decoding(side_px, target_fps):
    frames = FramesConfig(size=side_px, target_fps=target_fps)
    arguments = shard(1) | {"frames": msgspec.to_builtins(frames)}
    return contest(decode_frames, arguments, Decoding(frames), arguments["videos"])


def flow(side_px, preset, source):
    frames = FramesConfig(size=(side_px, side_px * 4 // 3), max_frames=NUM_FLOW_FRAMES)
    decoded = shard(2) | {"frames": msgspec.to_builtins(frames)}
    settings = preset_value(preset, "motion.flow") | {"source": source}
    stored = made_by(decode_frames, f"forecast-frames{side_px}.h5", **decoded)
    work = FlowExtraction(frames, source, effort=_flow_effort(settings))
    return contest(extract_flow, {"frames": stored, "flow": settings}, work, decoded["videos"])


def tracking(height_px, **tracks):
    parameters = TrajectoryParameters(**tracks)
    boxes = made("boxes.parquet", lambda path: write_boxes(path, [], {}))
    arguments = shard(2 if height_px < 240 else 5) | {"boxes": boxes, "max_height_px": height_px}
    arguments["tracks"] = msgspec.to_builtins(parameters)
    work = _tracking(None, SimpleNamespace(settings=arguments, made_from={}, command=""))
    return contest(track_trajectories, arguments, work, arguments["videos"], 1)


for px, num_scales in (96, 1), (240, 8):
    for name, set_up in {
        "decoding": partial(decoding, px, None),
        "decoding at 6 fps": partial(decoding, px, 6.25),
        "TV-L1 of paper": partial(flow, px, "paper", "tvl1"),
        "TV-L1 of laptop": partial(flow, px, "laptop", "tvl1"),
        "DIS": partial(flow, px, "paper", "dis"),
        "tracking": partial(tracking, px, max_scales=num_scales),
        "affine tracking": partial(tracking, px, max_scales=num_scales, camera_model="affine"),
    }.items():
        benchmark(f"{name}, {px} px", unit="s", peer="its forecast")(set_up)
