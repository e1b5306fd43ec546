"""Decoding into shards, and reading clips back."""

import itertools

import av
import cv2
import numpy as np
from av.video.reformatter import VideoReformatter

from pipelines.video import decode_frames
from pipelines.video.frame_store import FrameStore
from tests.benchmarks.contest import Contest, benchmark, rate
from tests.benchmarks.material import (
    encoded_video,
    frame_shard,
    h264_encoder,
    preset_value,
    probed_shard,
    real_videos,
    videos_to_decode,
)
from tests.commands import run_command

CLIP_FRAMES, SECONDS, FPS = 16, 10, 30
# As few reads from a shard as seeks would be over in 40 ms, too short a time to measure.
NUM_READS, NUM_SEEKS = 200, 20


@benchmark(
    f"decode_frames, {'real' if real_videos() else 'generated'} videos",
    unit="frames/s",
    peer="PyAV decoding + cv2 JPEG in memory",
    target=0.9,
)
def decoding():
    # Real shards hold hundreds of videos. With a dozen, opening the shard would weigh too much.
    videos, config = 4 * videos_to_decode(), preset_value("paper", "frames")
    told = {"root": "/", "videos": probed_shard("to-decode", videos), "frames": config}
    told |= {"out": "decoded.h5", "skipped": "decoded-skipped.parquet"}

    def peer():
        """The number of frames that were decoded, resized and encoded."""
        (height, width), quality = config["size"], config["jpeg_quality"]
        # One for all frames: `frame.to_ndarray(width=...)` makes a new one for each.
        scaler, count = VideoReformatter(), 0
        for video in videos:
            with av.open(str(video)) as container:
                container.streams.video[0].cctx.thread_type = "NONE"
                for frame in container.decode(video=0):
                    # On one thread, as everything here: PyAV scales on all cores by default.
                    picture = scaler.reformat(frame, width, height, "bgr24", threads=1)
                    cv2.imencode(".jpg", picture.to_ndarray(), [cv2.IMWRITE_JPEG_QUALITY, quality])
                    count += 1
        return count

    num_frames = peer()
    ours = rate(lambda: run_command(decode_frames, **told), num_frames)
    return Contest(ours, rate(peer, num_frames), repetitions=3)


@benchmark(
    "random 16-frame clips from a shard",
    unit="clips/s",
    peer=f"PyAV opening and seeking a 10 s 320x240 {h264_encoder()} file",
    target=15,
)
def clip_reads():
    video = encoded_video(h264_encoder(), SECONDS * FPS)
    store = FrameStore([frame_shard("long", "paper", [video])])
    (video_id,), (height, width) = store.num_frames, store.size
    # Other places at every repetition, the same for both.
    own, others = (np.random.default_rng(0) for _ in range(2))

    def ours():
        for start in own.integers(0, SECONDS * FPS - CLIP_FRAMES, NUM_READS):
            store.read(video_id, start + np.arange(CLIP_FRAMES))

    def peer():
        scaler = VideoReformatter()
        for start in others.integers(0, SECONDS * FPS - CLIP_FRAMES, NUM_SEEKS):
            # As a loader over many videos has to: it cannot keep all files open.
            with av.open(str(video)) as container:
                container.streams.video[0].cctx.thread_type = "NONE"
                # To the key frame before it, then on to its end.
                container.seek(round(start / FPS * av.time_base))
                # Half a frame early: times of frames are rounded to the container's ticks.
                first = (start - 0.5) / FPS
                found = (frame for frame in container.decode(video=0) if frame.time >= first)
                clip = itertools.islice(found, CLIP_FRAMES)
                pictures = (scaler.reformat(f, width, height, "rgb24", threads=1) for f in clip)
                np.stack([picture.to_ndarray() for picture in pictures])

    return Contest(rate(ours, NUM_READS), rate(peer, NUM_SEEKS))
