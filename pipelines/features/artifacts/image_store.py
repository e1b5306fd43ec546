"""Shards of image or flow files, which `motion extract` unpacks without compressing them again."""

import io
import math
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Annotated, ClassVar, NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.arrays import IntArray
from pipelines.io.hdf5 import fixed_length_text, read_text, write_checked
from pipelines.io.threads import mapped
from pipelines.settings.motion import ImagesConfig
from pipelines.video.decoding import FlowArray
from pipelines.video.ragged_store import (
    Packet,
    PacketWriter,
    Row,
    ShardLayout,
    ShardReader,
    ShardWriter,
)

VERSION = 1
# File name prefixes, by kind of image.
PREFIXES = {
    "frame_images": ("img",),
    "flow_images": ("img", "flow_x", "flow_y"),
    "edge_images": ("edges",),
    "float_flow": ("img", "flow"),
}
FLO_TAG = b"PIEH"  # A Middlebury .flo header is this tag, then width and height as int32.
ZERO_CODE, NUM_STEPS = 128, 255  # The grey level of zero flow, and the steps between the bounds.


def to_codes(flow: FlowArray, bound_px: float) -> NDArray[np.uint8]:
    """Quantise flow of any shape from ``[-bound_px, bound_px]`` to 0..255, with zero at 128."""
    steps = np.rint(np.asarray(flow, np.float64) * (NUM_STEPS / (2 * bound_px)))
    return np.asarray(np.clip(ZERO_CODE + steps, 0, NUM_STEPS), dtype=np.uint8)


class ImagesLayout(ShardLayout):
    """Image files of frames, flow or motion maps. Each video keeps its aspect ratio.

    With flow, a video's files alternate: a frame, its rightward flow, its downward flow. The last
    frame has no flow. Float flow is one .flo or .npy file instead of those two images.
    In images, flow is (code - 128) * 2 * bound / 255 px. Motion maps have the grey levels of
    [edges](#edges).
    """

    offsets: Annotated[np.int64, "videos + 1"]  # Index of each video's first file.
    sizes: Annotated[np.int64, "videos, 2"]  # Height and width of each video's images, in px.
    files_offsets: Annotated[np.int64, "files + 1"]  # Byte offset of each file in `files`.
    files: Annotated[np.uint8, "bytes"]  # Concatenated content of all files.
    checksums: Annotated[np.int64, "files"]  # CRC-32 of each file.
    kind: str  # One of frame_images, flow_images, edge_images and float_flow.
    # Image format, jpg or png. For float_flow it also names the flow format, as in "jpg flo".
    format: str
    first_frame: int  # Index of the first frame with an image.


class ImageSeries(NamedTuple):
    """A video's files with one prefix, such as flow_x_00001.jpg and its successors."""

    prefix: str
    first_number: int
    format: str
    checksums: list[int]

    def files(self) -> Iterator[tuple[str, int]]:
        """Yield each file's name and CRC-32."""
        for number, checksum in enumerate(self.checksums, self.first_number):
            yield f"{self.prefix}_{number:05d}.{self.format}", checksum


def _float_header(float_format: str, height: int, width: int) -> bytes:
    """Return the header of a .flo or .npy file; the values after it are the same in both."""
    if float_format == "flo":
        return FLO_TAG + np.array([width, height], "<i4").tobytes()
    file = io.BytesIO()
    layout = {"descr": "<f4", "fortran_order": False, "shape": (int(height), int(width), 2)}
    np.lib.format.write_array_header_1_0(file, layout)
    return file.getvalue()


class ImageShardWriter(ShardWriter):
    def __init__(
        self,
        path: Path,
        kind: str,
        config: ImagesConfig,
        first_frame: int,
        stamp: Mapping[str, str],
    ) -> None:
        super().__init__(path, ImageStore, stamp, (0, 0))
        formats = " ".join(filter(None, [config.format, config.float_format]))
        self._target.attrs.update(
            kind=fixed_length_text("float_flow" if config.float_format else kind),
            format=fixed_length_text(formats),
            first_frame=first_frame,
        )
        self._config = config
        self._packets = PacketWriter(self._target, "files")
        self._sizes: list[tuple[int, ...]] = []
        self._checksums: list[int] = []

    def add(self, video_id: str, fps: float, images: Iterable[Row], num_threads: int = 1) -> None:
        """Append a video's images or float flow (H, W, 2); add nothing if iteration raises."""
        checksums: list[int] = []
        size: tuple[int, ...] = ()

        def packets() -> Iterator[Packet]:
            nonlocal size
            compressed = mapped(lambda x: (x.shape[:2], self._compress(x)), images, num_threads)
            for size, packet in compressed:  # noqa: B007 - read after the loop
                checksums.append(zlib.crc32(packet.data))
                yield packet

        self._num_rows[video_id] = self._packets.add(packets())
        self._fps.append(fps)
        self._sizes.append(size)
        self._checksums += checksums

    def _compress(self, image: Row) -> Packet:
        config = self._config
        if image.dtype == np.float32:
            header = _float_header(str(config.float_format), *image.shape[:2])
            return np.frombuffer(header + image.astype("<f4").tobytes(), np.uint8)
        options = [cv2.IMWRITE_JPEG_QUALITY, config.jpeg_quality] if config.format == "jpg" else []
        if image.ndim == 3:
            image = cv2.cvtColor(image, cv2.COLOR_RGB2BGR)
        return np.asarray(cv2.imencode(f".{config.format}", image, options)[1], np.uint8)

    def _finish(self) -> None:
        self._packets.finish()
        write_checked(self._target, "sizes", np.array(self._sizes, np.int64).reshape(-1, 2))
        write_checked(self._target, "checksums", np.array(self._checksums, np.int64))
        super()._finish()


class ImageStore(ShardReader):
    """Random access to the files and pixels of image shards; see `ShardReader`.

    `float_format` (flo or npy) converts float flow files on reading; None keeps the stored format.
    """

    artifact, version, rule = "images", VERSION, "extract_images"
    offsets = "offsets"
    cached_chunks: ClassVar = {"files": 16, "files_offsets": 4, "checksums": 1}
    bytes_per_pixel = 3

    def __init__(self, paths: Sequence[Path], float_format: str | None = None) -> None:
        super().__init__(paths)
        with self.damage(0):
            attributes = self.dataset(0, "file").attrs
            self.kind = str(read_text(attributes["kind"]))
            formats = str(read_text(attributes["format"]))
            self.format, _, self._stored_format = formats.partition(" ")
            self.first_frame = int(attributes["first_frame"])
        self.float_format = self._stored_format and (float_format or self._stored_format)
        self.prefixes = PREFIXES[self.kind]

    def series(self, video_id: str, prefix: str) -> ImageSeries:
        shard, first, count = self.locate(video_id)
        checksums = self.stored(shard, "checksums", first, first + count)
        of_prefix = checksums[self.prefixes.index(prefix) :: len(self.prefixes)]
        if prefix == "flow":
            # Derive the checksums of the converted files without reading them. CRC-32 is affine, so
            # swapping the header flips the same checksum bits for any data of the same length.
            zeros = bytes(8 * math.prod(self.sizes[video_id]))
            stored, wanted = (zlib.crc32(header + zeros) for header in self._headers(video_id))
            of_prefix = of_prefix ^ stored ^ wanted
        extension = self.float_format if prefix == "flow" else self.format
        return ImageSeries(prefix, self.first_frame + 1, extension, of_prefix.tolist())

    def read_file(self, video_id: str, prefix: str, index: int) -> bytes:
        """Return the bytes of one image or flow file of a video; `index` counts from 0."""
        content = self.packets(video_id, "files", [self._row(prefix, index)])[0].tobytes()
        if prefix != "flow":
            return content
        stored, wanted = self._headers(video_id)
        return wanted + content[len(stored) :]

    def _headers(self, video_id: str) -> list[bytes]:
        formats = self._stored_format, self.float_format
        return [_float_header(name, *self.sizes[video_id]) for name in formats]

    def read(self, video_id: str, prefix: str, indices: IntArray) -> Row:
        """Decode a video's files with one prefix to RGB (T, H, W, 3) or grey levels (T, H, W)."""
        images = self.rows(video_id, [self._row(prefix, index) for index in indices.tolist()])
        channels = (3,) if prefix == "img" else ()
        return np.array(images, np.uint8).reshape(-1, *self.sizes[video_id], *channels)

    def read_motion(self, video_id: str, indices: IntArray) -> Row:
        """Return flow or edges, (T, C, H, W): grey levels, or float flow in px."""
        if not self.float_format:
            prefixes = [prefix for prefix in self.prefixes if prefix != "img"]
            return np.stack([self.read(video_id, prefix, indices) for prefix in prefixes], axis=1)
        height, width = self.sizes[video_id]
        flow = np.empty((len(indices), 2, height, width), np.float32)
        for field, index in zip(flow, indices.tolist(), strict=True):
            values = self.read_file(video_id, "flow", index)[-field.nbytes :]
            field[:] = np.frombuffer(values, "<f4").reshape(height, width, 2).transpose(2, 0, 1)
        return flow

    def _row(self, prefix: str, index: int) -> int:
        return index * len(self.prefixes) + self.prefixes.index(prefix)

    def _read_run(self, video_id: str, run: IntArray) -> Iterator[Row]:
        for packet in self.packets(video_id, "files", run.tolist()):
            image = np.asarray(cv2.imdecode(packet, cv2.IMREAD_UNCHANGED))
            yield image[..., ::-1] if image.ndim == 3 else image
