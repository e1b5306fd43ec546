"""Write a segment of a recording as a file of its own, for code that reads only whole files."""

from fractions import Fraction
from pathlib import Path

import av

from pipelines.io.atomic import explained_full_disk
from pipelines.video.probed_files import ProbedFile
from pipelines.video.segment_reader import open_probed

MAX_HEIGHT_PX = 480  # No model reads larger frames.
# The encoding is nearly lossless. YUV 4:4:4 allows odd frame sizes.
OPTIONS, PIXEL_FORMAT = {"preset": "ultrafast", "qp": "4"}, "yuv444p"


def cut_segment(root: Path, segment: ProbedFile, out: Path) -> None:
    """Write an .mp4 at the recording's nominal rate; raise an UnreadableVideoError for damage."""
    with (
        open_probed(root, segment, None, max_height_px=MAX_HEIGHT_PX) as reader,
        explained_full_disk(),
        av.open(str(out), "w") as container,
    ):
        rate = Fraction(reader.fps).limit_denominator(1001)
        stream = container.add_stream("libx264", rate, options=OPTIONS)
        stream.cctx.pix_fmt, stream.cctx.thread_count = PIXEL_FORMAT, 1
        for number, pixels in enumerate(reader):
            if not number:
                stream.cctx.height, stream.cctx.width = pixels.shape[:2]
            container.mux(stream.encode(av.VideoFrame.from_ndarray(pixels)))
        container.mux(stream.encode())
