"""Command: export the optical flow of one shard as 8-bit images for other programs."""

import json
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import TypedDict

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.features.flow.extract_flow import FlowStore, read_origin
from pipelines.io.atomic import atomic_path
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import PipelineError
from pipelines.io.progress import Progress
from pipelines.settings.motion import ExportFlowConfig
from pipelines.video.decoding import FlowArray

# Pixel values are ``(flow + bound) * 255 / (2 * bound)``, shifted by half a step so that zero
# flow is exactly 128. Within the bound, the error is at most ``bound / 255`` (before JPEG).
#
# The archive is reproducible: members are uncompressed, dated 1980 and in shard order.

ARTIFACT = "flow images"
VERSION = 2
DESCRIPTION = "flow_images.json"
ZERO_CODE = 128
NUM_STEPS = 255


class Description(TypedDict):
    """Optical flow as 8-bit greyscale images, for use in other programs.

    Files are named as by denseflow, but numbered from 1: `{video_id}/flow_x_00001.jpg` is rightward
    and `flow_y_00001.jpg` downward flow, with T - 1 pairs for T frames. Flow is (code - 128) * 2 *
    bound / 255 px. The usual (code / 255 - 0.5) * 2 * bound differs by 0.08 px at a bound of 20.
    The archive's `flow_images.json` has these keys:
    """

    artifact: str  # The text "flow images".
    version: int  # Version of this format.
    bound_px: float  # Flow components are clipped to this magnitude, in px.
    zero_code: int  # Pixel value that means zero flow.
    px_per_code: float  # Quantisation step, in px.
    axes: str  # Description of the directions and the unit.
    source: str  # Optical flow method.
    weights: str  # Weights of the flow network, as in the flow shard.
    format: str  # Image format, jpg or png.
    stamp: dict[str, str]  # Provenance.


def to_codes(flow: FlowArray, bound_px: float) -> NDArray[np.uint8]:
    """Quantise flow of any shape from ``[-bound_px, bound_px]`` to 0..255, with zero at 128."""
    steps = np.rint(np.asarray(flow, np.float64) * (NUM_STEPS / (2 * bound_px)))
    return np.asarray(np.clip(ZERO_CODE + steps, 0, NUM_STEPS), dtype=np.uint8)


def write_flow_images(
    path: Path,
    videos: Iterable[tuple[str, Iterable[FlowArray]]],
    config: ExportFlowConfig,
    origin: Mapping[str, str],
    stamp: Mapping[str, str],
) -> None:
    """Write a zip archive with one folder per video id; fields are ``(2, H, W)`` in px."""
    description: Description = {
        "artifact": ARTIFACT,
        "version": VERSION,
        "bound_px": config.bound_px,
        "zero_code": ZERO_CODE,
        "px_per_code": 2 * config.bound_px / NUM_STEPS,
        "axes": "flow_x rightward, flow_y downward, px per stored frame",
        "source": origin["source"],
        "weights": origin["weights"],
        "format": config.format,
        "stamp": dict(stamp),
    }
    options = [cv2.IMWRITE_JPEG_QUALITY, config.jpeg_quality] if config.format == "jpg" else []
    with zipfile.ZipFile(path, "w", zipfile.ZIP_STORED) as target:
        target.writestr(_member(DESCRIPTION), json.dumps(description, indent=1))
        for video_id, fields in videos:
            if video_id.startswith("/") or ".." in video_id.split("/"):
                raise PipelineError(
                    f"video {video_id!r} would unpack outside its folder; expected an id without a "
                    f"leading / and without .."
                )
            for number, field in enumerate(fields, 1):
                for axis, image in zip("xy", to_codes(field, config.bound_px), strict=True):
                    name = f"{video_id}/flow_{axis}_{number:05d}.{config.format}"
                    _, encoded = cv2.imencode(f".{config.format}", image, options)
                    target.writestr(_member(name), encoded.tobytes())


def _member(name: str) -> zipfile.ZipInfo:
    member = zipfile.ZipInfo(name)
    member.external_attr = 0o100644 << 16  # Mode 644; by default only the owner could read it.
    return member


# Number of flow fields read at a time.
BLOCK_FIELDS = 16


class ExportFlow(Arguments):
    flow: Path
    export: ExportFlowConfig
    out: Output


def main(args: ExportFlow) -> None:
    store = FlowStore([args.flow])
    stamp = args.stamp()
    origin = read_origin(args.flow)
    num_fields = sum(count - 1 for count in store.num_frames.values())
    with (
        atomic_path(args.out) as partial,
        Progress("export flow", num_fields, "fields") as progress,
    ):
        videos = ((key, _fields(store, key, progress)) for key in store.num_frames)
        write_flow_images(partial, videos, args.export, origin, stamp)
    log.info("%s: %d fields of %d videos", args.out, num_fields, len(store.num_frames))


def _fields(store: FlowStore, video_id: str, progress: Progress) -> Iterator[FlowArray]:
    num_fields = store.num_frames[video_id] - 1
    for start in range(0, num_fields, BLOCK_FIELDS):
        block = store.read(video_id, np.arange(start, min(start + BLOCK_FIELDS, num_fields)))
        for field in block:
            yield field
            progress.advance()


if __name__ == "__main__":
    run(main, ExportFlow)
