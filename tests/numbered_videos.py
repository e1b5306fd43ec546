"""Videos whose frames show their numbers."""

from fractions import Fraction

import av
import numpy as np

FPS, NUM_BITS, BIT_PX, NUM_FRAMES, GOP_SIZE = 25, 10, 16, 90, 14
SIZE = (32, NUM_BITS * BIT_PX)
NO_CUTS = {"sc_threshold": "1000000000"}
X264 = "scenecut=0:b-adapt=0"
CODECS = {
    "h264": ("libx264", {"bf": "3", "x264-params": X264}),
    "h264_open_gop": ("libx264", {"bf": "3", "x264-params": f"{X264}:open-gop=1"}),
    "h264_no_b_frames": ("libx264", {"bf": "0", "x264-params": X264}),
    "h264_interlaced": ("libx264", {"bf": "2", "x264-params": f"{X264}:tff=1"}),
    "hevc": ("libx265", {"x265-params": "scenecut=0:log-level=none:pools=none"}),
    "mpeg2": ("mpeg2video", {"bf": "2", **NO_CUTS}),
    "mpeg2_interlaced": ("mpeg2video", {"bf": "2", "flags": "+ilme+ildct", **NO_CUTS}),
    "mpeg4": ("mpeg4", {"bf": "2", **NO_CUTS}),
    "mpeg4_no_b_frames": ("mpeg4", NO_CUTS),
    "mpeg4_interlaced": ("mpeg4", {"bf": "2", "flags": "+ilme+ildct", **NO_CUTS}),
    "vp8": ("libvpx", {}),
    "wmv": ("wmv2", {}),
}


def write_numbered(
    path, codec, ticks=range(NUM_FRAMES), fps=FPS, first=0, height=SIZE[0], gop_size=GOP_SIZE
):
    """Write frames that show their numbers in binary, from `first` on."""
    flags = {"fragmented": "frag_keyframe+empty_moov"}.get(path.stem, "faststart")
    encoder, options = CODECS[codec]
    with av.open(str(path), "w", options={"movflags": flags} if "mp4" in path.name else {}) as file:
        stream = file.add_stream(encoder, fps, {**options, "g": str(gop_size)})
        stream.cctx.height, stream.cctx.width, stream.cctx.bit_rate = height, SIZE[1], 800_000
        stream.cctx.thread_count = 1
        for number, tick in enumerate(ticks, first):
            bits = np.repeat(number >> np.arange(NUM_BITS) & 1, BIT_PX)
            frame = av.VideoFrame.from_ndarray(np.tile(np.uint8(255 * bits), (height, 1)), "gray")
            frame.pts, frame.time_base = tick, 1 / Fraction(fps)
            file.mux(stream.encode(frame))
        file.mux(stream.encode())
    return path


def copy_without_offsets(source, path, first=0):
    """Stamp packets in decoding order from frame `first` on, as `ffmpeg -i a.h264 -c copy` does."""
    with av.open(str(source)) as old, av.open(str(path), "w") as new:
        copy = new.add_stream_from_template(old.streams.video[0])
        for tick, packet in enumerate((packet for packet in old.demux() if packet.size), first):
            packet.stream, packet.time_base, packet.duration = copy, Fraction(1, FPS), 1
            packet.pts = packet.dts = tick
            new.mux(packet)
    return path


def number_in(pixels):
    bits = pixels[SIZE[0] // 2, BIT_PX // 2 : SIZE[1] : BIT_PX, 0] > 128
    return int(bits @ 2 ** np.arange(NUM_BITS))
