"""Command: decode the videos of one manifest shard into one frame shard."""

from functools import partial

from pipelines.io.command import run
from pipelines.io.errors import check_still_there
from pipelines.settings.clips import FramesConfig
from pipelines.settings.storage import FrameCodec
from pipelines.video.decoding import open_video
from pipelines.video.frame_store import FrameShardWriter
from pipelines.video.probed_files import ProbedFile, read_probed
from pipelines.video.shards import VideoArguments, write_shard


class DecodeFrames(VideoArguments):
    frames: FramesConfig
    codec: FrameCodec = "jpeg"


def main(args: DecodeFrames) -> None:
    config = args.frames

    def add(writer: FrameShardWriter, video: ProbedFile) -> None:
        # Allow one-frame videos: probe_videos has already rejected them, except in image datasets.
        check_still_there(path := args.root / video.path)
        with open_video(path, config, min(2, video.num_frames)) as reader:
            writer.add(video.video_id, reader.fps, reader.timed())

    videos = {video.video_id: video for video in read_probed(args.videos)}
    open_writer = partial(
        FrameShardWriter, size=config.size, jpeg_quality=config.jpeg_quality, codec=args.codec
    )
    write_shard(args, videos, "decode_frames", open_writer, add)


if __name__ == "__main__":
    run(main, DecodeFrames)
