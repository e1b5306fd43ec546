"""Command: open the files of one shard's videos and record their size, frames and checksum.

It is told the files alone, so that an edit of labels, groups or splits opens none of them anew.
Files that cannot be used become rows of the problems table instead.
"""

from contextlib import closing
from dataclasses import replace
from pathlib import Path

from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import UnreadableVideoError
from pipelines.video.container import VideoContainer
from pipelines.video.probed_files import (
    ListedFile,
    ProbedFile,
    Problem,
    read_list,
    write_probed,
    write_problems,
)
from pipelines.video.shards import each_usable


class ProbeVideos(Arguments):
    root: Path  # folder of the dataset's videos
    files: Path  # list of the shard's files, as planning writes it
    shard: str  # which one, such as 0003-of-0004
    min_frames: int  # frames below which a file cannot be used; 1 takes single images
    out: Output  # files that can be used, parquet
    problems: Output  # the others, parquet


def main(args: ProbeVideos) -> None:
    shard = int(args.shard.split("-")[0])
    problems: list[Problem] = []

    def probe(file: ListedFile) -> ProbedFile:
        facts = probe_file(args.root / file.path, args.min_frames)
        return replace(facts, video_id=file.video_id, path=file.path, shard=shard)

    videos = {file.video_id: file for file in read_list(args.files, ListedFile)}
    probed = [*each_usable(videos, "probe_videos", probe, problems)]
    stamp = args.fixed_stamp()
    write_probed(args.out, probed, stamp)
    write_problems(args.problems, problems, stamp)
    log.info("%s: %d videos, %d problems", args.shard, len(probed), len(problems))


def probe_file(path: Path, min_frames: int = 2) -> ProbedFile:
    """Count a video's frames and take its checksum.

    No frame but the first is decoded: damage inside packets is for the decoder to find.
    """
    with closing(VideoContainer(path)) as video:
        height, width = video.displayed_size()
        num_frames = video.count_frames()
        if num_frames == 0:
            raise UnreadableVideoError("empty", f"{path} has no frame")
        video.check_complete(num_frames)
        if num_frames < min_frames:
            raise UnreadableVideoError("one-frame", f"{path} has one frame")
        size = height, width, num_frames, video.size_bytes
        seconds, fps = video.seconds_read, video.fps
        return ProbedFile(path.stem, path.name, 0, seconds, fps, *size, video.checksum())


if __name__ == "__main__":
    run(main, ProbeVideos)
