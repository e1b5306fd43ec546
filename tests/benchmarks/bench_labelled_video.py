"""A labelled video beside transcoding alone, on a recording of UT-Interaction at two sizes."""

from functools import partial
from itertools import islice
from pathlib import Path

import av

from pipelines.labs.annotations.observation import Observation
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.observations.labelled_video import ENCODER_OPTIONS, write_labelled_video
from pipelines.labs.observations.scored_recording import ScoredRecording
from tests.benchmarks.contest import Contest, benchmark, cpu_seconds
from tests.real_data import SHARED_DATA

RECORDING = SHARED_DATA / "events/ut_joined/recordings/seq01.mp4"
CLASSES = [*"abcdef"]


def transcode(source, out, size, num_frames=None):
    with av.open(str(source)) as original, av.open(out, "w") as copy:
        stream = copy.add_stream("libx264", 30, dict(ENCODER_OPTIONS))
        stream.cctx.height, stream.cctx.width = size
        for frame in islice(original.decode(video=0), num_frames):
            frame.pict_type = av.video.frame.PictureType.NONE  # The encoder chooses it.
            copy.mux(stream.encode(frame))
        copy.mux(stream.encode())


def timed(function, *arguments):
    started = cpu_seconds()
    function(*arguments)
    return cpu_seconds() - started


def contest(size, num_frames):
    transcode(RECORDING, "video.mp4", size, num_frames)
    events = [Event(second, second + 1.5, CLASSES[second % 6]) for second in range(55)]
    recording = ScoredRecording.of([Observation("video.mp4", events)], CLASSES)
    arguments = Path("video_labelled.mp4"), recording, CLASSES
    ours = partial(timed, write_labelled_video, *arguments)
    return Contest(ours, partial(timed, transcode, "video.mp4", "copy.mp4", size), 3, False)


for size, num_frames in [((240, 360), None), ((1080, 1920), 200)] if RECORDING.exists() else []:
    name = f"{size[1]} x {size[0]} px"
    benchmark(name, "s of a core", "transcoding with PyAV", 0.5)(partial(contest, size, num_frames))
