"""Choose the original among copies: the file with most of the picture's information.

Bytes and pixels don't measure that, since a copy may be enlarged or encoded wastefully. A frame's
information is the rate of its DCT coefficients at a fixed distortion (reverse water-filling). As in
a codec, mostly the differences between frames count, so that a logo adds little.
"""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import numpy as np
from scipy.fft import dctn
from scipy.ndimage import maximum_filter1d

from pipelines.io.arrays import FloatArray
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.decoding import VideoReader, grey
from pipelines.video.probed_files import ProbedFile
from pipelines.video.thumbnails import SIDE_PX, cached_region

NUM_FRAMES, STILL_WEIGHT = 12, 0.2
DISTORTION = 8.0  # In grey levels at the largest size. With less, compression artefacts count.
BYTES_EXPONENT = -0.02  # Of two files with about equal information, the larger is the conversion.
MIN_LENGTH_SHARE = 0.8  # A shorter file would lose too much footage, however sharp it is.
REPEAT_SHARE = 0.25  # A frame is a repeat if it changes this much less than the next or last one.


def choose_original(files: Sequence[ProbedFile]) -> ProbedFile:
    """Return the best of some copies, but no link to it. Paths start in the working directory."""
    min_seconds = MIN_LENGTH_SHARE * max(file.duration_seconds for file in files)
    distinct: dict[str, ProbedFile] = {}
    for file in sorted(files, key=lambda f: (Path(f.path).is_symlink(), len(f.path), f.path)):
        if file.duration_seconds >= min_seconds:
            distinct.setdefault(file.checksum, file)
    num_pixels, min_fps = max(f.height * f.width for f in files), min(f.fps for f in files)

    def score(file: ProbedFile) -> float:
        with suppress(UnreadableVideoError):
            bits, fps = _measure(file, num_pixels)
            return (
                bits * max(fps, min_fps) * file.duration_seconds * file.size_bytes**BYTES_EXPONENT
            )
        return -1

    return max(distinct.values(), key=score if len(distinct) > 1 else id)


def _measure(file: ProbedFile, num_pixels: int) -> tuple[float, float]:
    """Return the mean bits of a frame, and the rate of the frames that are no repeats."""
    sampled = np.linspace(0, file.num_frames - 1, NUM_FRAMES).round()
    samples, thumbnails = [], []
    with VideoReader(Path(file.path), None) as reader:
        for _, frame in reader.deferred():
            thumbnails.append(frame.thumbnail((SIDE_PX, SIDE_PX)))
            if frame.number in sampled:
                samples.append(grey(reader.pixels(frame)))
    frames, region = np.stack(samples), cached_region(Path(), file)
    if region is not None:
        rows, columns = np.rint(region * np.array(frames.shape[1:])[:, None]).astype(int)
        frames = frames[:, slice(*rows), slice(*columns)]
    spectra = dctn(frames.astype(np.float32), axes=(1, 2), norm="ortho")
    spectra *= (num_pixels / frames[0].size) ** 0.5 / DISTORTION
    changes = abs(np.diff(np.array(thumbnails, np.int16), axis=0)).mean(axis=(1, 2))
    is_repeat = changes < REPEAT_SHARE * maximum_filter1d(changes, 3)
    bits = _bits(np.diff(spectra, axis=0)) + STILL_WEIGHT * _bits(spectra)
    return bits, file.fps * (1 - is_repeat.mean())


def _bits(spectra: FloatArray) -> float:
    return float(np.log2(abs(spectra).clip(1)).sum()) / max(1, len(spectra))
