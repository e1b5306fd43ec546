"""Measure how well and how fast test clips are found in real videos, with the rules' commands.

    python -m tests.benchmarks.bench_shared_footage NUM_CLIPS VIDEOS

Each test clip is 1.5 to 5 s of every second video, or of any long recording, at 120 px and 25 fps,
compressed hard. The videos are stored in segments, as `motion pretrain` does. Needs `ffmpeg`.
"""

import subprocess
import sys
import tempfile
import time
from dataclasses import replace
from pathlib import Path

import numpy as np

from pipelines.cli.pretrain_settings import SEGMENT_SECONDS
from pipelines.settings.clips import FramesConfig
from pipelines.video import decode_frames
from pipelines.video.datasets import extract_test_thumbnails, extract_thumbnails, select_source
from pipelines.video.datasets.held_out_videos import TestClips
from pipelines.video.datasets.manifest import write_manifest
from pipelines.video.probed_files import write_probed
from pipelines.video.segments import frames_of
from tests.footage import probed, segments

FRAMES = FramesConfig(size=(56, 75), target_fps=6.25)


def timed(command, arguments):
    before = time.process_time()
    command.main(arguments)
    return time.process_time() - before


def screen(folder, videos, clips):
    """Return the ids of the videos that are kept, and print the CPU times."""
    source, tested, files = folder / "source", folder / "tested", folder / "files"
    frames, pixels, test_pixels = folder / "frames", folder / "pixels", folder / "test_pixels"
    write_probed(files, videos, {})
    write_manifest(source, videos, {})
    write_manifest(tested, clips, {})
    shard = {"root": Path(), "videos": files, "out": frames, "skipped": folder / "skipped"}
    part = select_source.PartConfig("s", tested=(TestClips(".", "s"),), root=".")
    selection = (source,), (part,), folder / "out", (tested,), (test_pixels,), (pixels,)
    extraction = extract_thumbnails.ExtractThumbnails
    seconds = {
        "decode_frames": timed(decode_frames, decode_frames.DecodeFrames(FRAMES, **shard)),
        "extract_thumbnails": timed(extract_thumbnails, extraction(Path(), files, frames, pixels)),
        "extract_test_thumbnails": timed(
            extract_test_thumbnails,
            extract_test_thumbnails.ExtractTestThumbnails(Path(), tested, "s", test_pixels),
        ),
        "select_source": timed(select_source, select_source.SelectSource(*selection)),
    }
    minutes = sum(video.duration_seconds for video in videos) / 60
    times = ", ".join(f"{rule} {value:.2f}" for rule, value in seconds.items())
    sys.stdout.write(f"{minutes:.1f} min of video; CPU seconds: {times}\n")
    return {*select_source.read_source(folder / "out")}


def main(folder, num_clips, root):
    files = [probed(path) for path in sorted(root.rglob("*")) if path.suffix in (".avi", ".mp4")]
    videos = [segment for file in files for segment in segments(file, SEGMENT_SECONDS)]
    origins = [file for n, file in enumerate(files) if n % 2 or file.duration_seconds > 30]
    rng, clips, shown = np.random.default_rng(0), [], []
    for number in np.resize(rng.permutation(len(origins)), num_clips):
        file, path = origins[number], folder / f"{len(clips)}.mp4"
        seconds = min(rng.uniform(1.5, 5), file.duration_seconds)
        start = rng.uniform(0, file.duration_seconds - seconds)
        options = f"-t {seconds} -an -vf scale=-2:120 -r 25 -crf 30 -preset ultrafast".split()
        # Seeking in the input would start some AVI files without a keyframe.
        command = ["ffmpeg", "-v", "error", "-i", file.path, "-ss", str(start), *options, path]
        subprocess.run(command, check=True)
        clips.append(replace(probed(path), roles={"s": "test"}))
        spans = {v.video_id: frames_of(v.video_id) for v in videos if v.path == file.path}
        first, last = start * file.fps, (start + seconds) * file.fps
        overlaps = {key: min(last, s.stop) - max(first, s.start) for key, s in spans.items()}
        shown.append({key: frames / file.fps for key, frames in overlaps.items() if frames > 0})
    kept = screen(folder, videos, clips)
    # A clip is found if no segment with more than a stored frame of it is kept.
    num_found = sum(all(s < 0.16 for key, s in one.items() if key in kept) for one in shown)
    unrelated = {video.video_id for video in videos}.difference(*shown)
    sys.stdout.write(
        f"{num_found} of {num_clips} clips found; {len(unrelated - kept)} of {len(unrelated)} "
        "unrelated videos and segments left out\n"
    )


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        main(Path(temporary), int(sys.argv[1]), Path(sys.argv[2]))
