"""Column layout of trajectories.

A track has `LENGTH` steps and `LENGTH` + 1 points, one per frame. Its info columns are named in
`INFO_COLUMNS`. Lengths are in px of the input frame; x is rightward and y downward from the centre
of the top left pixel. The descriptor columns are, in order:

- trajectory shape, 30: (x, y) of each camera-compensated step, divided by the sum of the step
  lengths;
- HOG 96, HOF 108, MBHx 96, MBHy 96: histograms of 3 temporal x 2 horizontal x 2 vertical cells, in
  C order, with 8 orientation bins each. HOF has a ninth bin for zero motion.

Reference: Wang, Klaeser, Schmid and Liu, IJCV 2013; Wang and Schmid, ICCV 2013.
"""

from typing import NamedTuple

from pipelines.io.arrays import FloatArray

LENGTH = 15  # Steps per track. It must be divisible by 3, the number of temporal cells.

INFO_COLUMNS = (
    "last_frame",  # Index of the track's last frame, from 0.
    "mean_x",  # Mean and standard deviation of the track's points.
    "mean_y",
    "std_x",
    "std_y",
    "length",  # Sum of the step lengths.
    "scale",  # Downscaling factor of the track's pyramid level.
    "relative_x",  # Mean x divided by the frame's width, in [0, 0.999].
    "relative_y",  # Mean y divided by the frame's height.
    "relative_time",  # The track's middle frame divided by the video's length; NaN if unknown.
)

NUM_INFO = len(INFO_COLUMNS)

NUM_DESCRIPTORS = 2 * LENGTH + 396
HOG_COLUMNS = slice(2 * LENGTH, 2 * LENGTH + 96)


class TrackBatch(NamedTuple):
    """Tracks of one video that ended in the same frame."""

    info: FloatArray  # Shape ``(N, 10)``; see `INFO_COLUMNS`.
    descriptors: FloatArray  # Shape ``(N, 426)``; see the module docstring.
    # Shape ``(N, 16, 2)``: (x, y) in frame px, including camera motion. Not stored, so None for
    # tracks read from a file.
    points: FloatArray | None = None
