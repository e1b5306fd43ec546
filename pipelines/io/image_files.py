"""Decoding of image files with Pillow, into formats that FFmpeg reads.

FFmpeg itself reads some TIFF files as black, and neither huge photos nor animated WebP.
"""

import io
import math
import struct
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
from PIL import Image, ImageOps, TiffImagePlugin, UnidentifiedImageError

from pipelines.io.errors import UnreadableVideoError, raise_machine_error

MAX_PHOTO_PIXELS = 250_000_000
MAX_ANIMATION_PIXELS = 2**30  # Limit on an animation's total pixels, which are all kept in memory.
_MILLISECOND = Fraction(1, 1000)
FORMATS = ("JPEG", "PNG", "TIFF", "BMP", "WEBP")
_TIFF = (b"II*\0", b"MM\0*", b"II+\0", b"MM\0+")
_UNSIGNED, _FLOAT = 1, 3  # a TIFF's sample formats

if Image.MAX_IMAGE_PIXELS:  # Raise Pillow's pixel limit, which can only be set globally.
    Image.MAX_IMAGE_PIXELS = max(Image.MAX_IMAGE_PIXELS, MAX_PHOTO_PIXELS)


def transcode_image(path: Path, max_pixels: int) -> io.BytesIO | None:
    """Return an upright photo as a PPM or 16-bit PGM file, reduced if it has over `max_pixels`.

    An animated WebP becomes a video. Returns None if FFmpeg should try to read the file itself: for
    other animations, other formats, and files with flaws that viewers tolerate, such as truncation.
    """
    too_large = f"{path} has more than {MAX_PHOTO_PIXELS // 10**6} megapixels"
    try:
        # Given a path, Pillow maps an uncompressed TIFF into memory, and then fails to rotate it.
        with path.open("rb") as file, Image.open(file, formats=FORMATS) as photo:
            if photo.width * photo.height > MAX_PHOTO_PIXELS:
                raise UnreadableVideoError("too-large", too_large)
            if photo.format in ("PNG", "WEBP") and getattr(photo, "is_animated", False):
                return _transcode_webp(path) if photo.format == "WEBP" else None
            if isinstance(photo, TiffImagePlugin.TiffImageFile) and _has_deep_planes(photo):
                return None
            factor = _reduction(photo, max_pixels)
            if factor > 1:  # JPEG decodes at a fraction of its size, which saves memory.
                photo.draft(None, (photo.width // factor, photo.height // factor))
            ImageOps.exif_transpose(photo, in_place=True)
            return _as_netpbm(photo, _reduction(photo, max_pixels))
    except (Image.DecompressionBombError, Image.DecompressionBombWarning) as error:
        raise UnreadableVideoError("too-large", too_large) from error
    except UnidentifiedImageError:
        _check_unusual_tiff(path)
        return None
    except (OSError, SyntaxError, EOFError, ValueError, TypeError, MemoryError) as error:
        raise_machine_error(error, path)
        with path.open("rb") as file:
            if file.read(4) not in _TIFF:
                return None
        raise UnreadableVideoError("unreadable", f"{path}: {error}") from error


def _has_deep_planes(photo: TiffImagePlugin.TiffImageFile) -> bool:
    """Return whether a TIFF is uncompressed planar 16-bit colour, which Pillow reads as 8-bit."""
    tags = photo.tag_v2
    is_planar = tags.get(TiffImagePlugin.PLANAR_CONFIGURATION) == 2
    is_deep = tags.get(TiffImagePlugin.BITSPERSAMPLE, ())[:2] == (16, 16)
    return is_planar and is_deep and photo.info["compression"] == "raw"


def _check_unusual_tiff(path: Path) -> None:
    """Refuse a TIFF that Pillow can't read, unless FFmpeg reads it correctly."""
    try:
        with path.open("rb") as file:
            if (header := file.read(8))[:4] not in _TIFF:
                return
            tags = TiffImagePlugin.ImageFileDirectory_v2(header)
            file.seek(tags.next)
            tags.load(file)
            bits = tags[TiffImagePlugin.BITSPERSAMPLE][0]
            kind = tags.get(TiffImagePlugin.SAMPLEFORMAT, (_UNSIGNED,))[0]
            is_jpeg = tags.get(TiffImagePlugin.COMPRESSION) in (6, 7)
            if kind == _UNSIGNED and bits <= 16 and not is_jpeg:
                return
            # FFmpeg expects float pixels from 0 (black) to 1 (white).
            if (kind, bits) == (_FLOAT, 32):
                file.seek(0)
                with av.open(file, "r", format="tiff_pipe") as container:
                    levels = next(container.decode(video=0)).to_ndarray()
                if not (levels > 0).any() or 1 / 255 <= np.median(levels[levels > 0]) <= 1:
                    return
    except (OSError, av.FFmpegError, struct.error, KeyError, ValueError, StopIteration) as error:
        raise_machine_error(error, path)
    raise UnreadableVideoError("unreadable", f"{path}: convert this TIFF to 8- or 16-bit integers")


def _reduction(photo: Image.Image, max_pixels: int) -> int:
    return math.ceil(math.sqrt(photo.width * photo.height / max_pixels))


def _as_netpbm(photo: Image.Image, factor: int) -> io.BytesIO:
    file = io.BytesIO()
    if not photo.mode.startswith(("I", "F")):
        colours = photo.convert("RGBA") if "transparency" in photo.info else photo
        colours = colours if colours.mode == "RGB" else colours.convert("RGB")
        (colours.reduce(factor) if factor > 1 else colours).save(file, "PPM")
        return file
    # A greyscale image of over 8 bits, as from a microscope, is written with 16 bits. `VideoReader`
    # later maps its range of values to 0..255.
    levels = np.asarray(photo)[::factor, ::factor]
    if not photo.mode.startswith("I;16"):
        finite = levels[np.isfinite(levels)]
        low, high = (float(finite.min()), float(finite.max())) if finite.size else (0, 0)
        share = np.nan_to_num((levels.astype(np.float32) - low) / ((high - low) or 1)).clip(0, 1)
        # Avoid 0 and 65535, which `VideoReader` treats as invalid measurements.
        levels = 1 + share * 65533
    file.write(f"P5\n{levels.shape[1]} {levels.shape[0]}\n65535\n".encode())
    file.write(levels.astype(">u2").tobytes())
    return file


def _transcode_webp(path: Path) -> io.BytesIO:
    """Transcode an animated WebP losslessly to a video that FFmpeg can read."""
    transcoded = io.BytesIO()
    try:
        with Image.open(path) as animation, av.open(transcoded, "w", format="nut") as container:
            num_pixels = getattr(animation, "n_frames", 1) * animation.width * animation.height
            if num_pixels > MAX_ANIMATION_PIXELS:
                raise UnreadableVideoError(
                    "too-large", f"{path}: more than {MAX_ANIMATION_PIXELS} px"
                )
            stream = container.add_stream("ffv1", rate=25)
            stream.cctx.width, stream.cctx.height, stream.cctx.pix_fmt = *animation.size, "bgr0"
            stream.cctx.time_base = stream.time_base = _MILLISECOND
            now = 0
            for number in range(getattr(animation, "n_frames", 1)):
                animation.seek(number)
                frame = av.VideoFrame.from_ndarray(np.asarray(animation.convert("RGB")))
                frame.pts, frame.time_base = now, _MILLISECOND
                container.mux(stream.encode(frame))
                duration_ms = int(animation.info["duration"])
                # Like browsers, show frames of 10 ms or less for 100 ms.
                now += duration_ms if duration_ms > 10 else 100
            container.mux(stream.encode())
    except (OSError, SyntaxError, EOFError, ValueError) as error:
        raise_machine_error(error, path)
        raise UnreadableVideoError("unreadable", f"{path}: {error}") from error
    return transcoded
