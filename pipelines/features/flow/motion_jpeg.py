"""Lossy compression of quantised flow fields and motion maps (C, H, W), as greyscale JPEG."""

from collections.abc import Sequence
from typing import Annotated, Any

import cv2
import numpy as np
import simplejpeg
from numpy.typing import DTypeLike, NDArray

from pipelines.video.ragged_store import Packet

OPTIONS = [cv2.IMWRITE_JPEG_QUALITY, 80, cv2.IMWRITE_JPEG_OPTIMIZE, 1]
ZERO_LEVEL, MAX_LEVELS = 128, 127


class JpegMotionLayout:
    """With `storage.motion: jpeg`, these datasets replace `fields` (flow) or `values` (edges).

    Each field or map is one greyscale JPEG, with its channels stacked vertically. uint8 codes are
    stored as grey levels. int16 codes are (grey level - 128) x step, where each channel's step is
    one byte appended to the JPEG.
    """

    jpeg_offsets: Annotated[np.int64, "rows + 1"]  # Byte offset of each field or map in `jpeg`.
    jpeg: Annotated[np.uint8, "bytes"]  # Concatenated data of all fields or maps.


def compress(codes: NDArray[Any]) -> list[Packet]:
    """Compress uint8 or int16 codes (T, C, H, W). A field of zeros stays exactly zero."""
    if codes.dtype == np.uint8:
        return [*map(_to_jpeg, codes)]
    # Scaling each channel by its own range keeps small motion precise, and large motion unclipped.
    steps = np.ceil(np.abs(codes).max(axis=(2, 3)) / MAX_LEVELS).clip(1, 255)
    levels = np.rint(codes / steps[..., None, None]).clip(-MAX_LEVELS, MAX_LEVELS) + ZERO_LEVEL
    parts = zip(map(_to_jpeg, levels.astype(np.uint8)), steps.astype(np.uint8), strict=True)
    return [*map(np.concatenate, parts)]


def _to_jpeg(levels: NDArray[np.uint8]) -> Packet:
    stacked = levels.reshape(-1, levels.shape[-1])
    return np.asarray(cv2.imencode(".jpg", stacked, OPTIONS)[1], np.uint8)


def decompress(
    packets: Sequence[Packet], shape: tuple[int, int, int], dtype: DTypeLike
) -> NDArray[Any]:
    """Return the codes (T, C, H, W) of T packets of `compress`; `shape` is (C, H, W)."""
    num_channels, height, width = shape
    levels = np.empty((len(packets), *shape), np.uint8)
    for packet, output in zip(packets, levels, strict=True):
        image = simplejpeg.decode_jpeg(packet, "GRAY", buffer=output)
        if image.shape[:2] != (num_channels * height, width):
            raise OSError(f"expected an image of {shape}, found {image.shape}")
    if np.dtype(dtype) == np.uint8:
        return levels
    steps = np.array([packet[-num_channels:] for packet in packets], np.int16)
    codes = np.subtract(levels, ZERO_LEVEL, dtype=np.int16)
    codes *= steps[:, :, None, None]
    return codes
