"""The list of a network's pretraining videos, by which evaluation excludes leaked clips."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, fields, replace
from pathlib import Path

from pipelines.io.file_identity import file_digest
from pipelines.io.parquet import read_rows, read_stamp, write_rows
from pipelines.io.system import absolute, relative
from pipelines.video.datasets.manifest import read_manifest
from pipelines.video.datasets.select_source import read_source
from pipelines.video.probed_files import ProbedFile

FILE = "videos.parquet"


@dataclass
class PretrainingVideo(ProbedFile):
    """One row for each video or segment that a network, or its teacher, was trained on.

    `motion evaluate` does not test on clips that come from these videos. `model_digest` in the
    file's `stamp` is the checksum of the network's `model.pt`.
    """

    root: str  # The absolute folder that the video's path is relative to.
    # `root` relative to the network's folder; used if the project has moved.
    relative_root: str = ""

    def is_available(self) -> bool:
        path = Path(self.root, self.path)
        return path.is_dir() or (path.is_file() and path.stat().st_size == self.size_bytes)


def list_pretraining_videos(
    source: Path, manifests: Sequence[Path], labelled: Path | None, roots: Mapping[str, Path]
) -> list[PretrainingVideo]:
    """Return the pretraining videos, plus the clips that a teacher was trained on (`labelled`)."""
    ids = read_source(source)
    videos = [video for path in manifests for video in read_manifest(path) if video.video_id in ids]
    if labelled:
        videos += [video for video in read_manifest(labelled) if "train" in video.roles.values()]
    return [
        PretrainingVideo(
            **{field.name: getattr(video, field.name) for field in fields(ProbedFile)},
            root=roots[video_id.partition("/")[0]].absolute().as_posix(),
        )
        for video_id, video in sorted({video.video_id: video for video in videos}.items())
    ]


def write_pretraining_videos(
    path: Path, videos: Sequence[PretrainingVideo], stamp: Mapping[str, str]
) -> None:
    rows = [replace(video, relative_root=relative(video.root, path.parent)) for video in videos]
    write_rows(path, rows, PretrainingVideo, stamp)


def find_pretraining_videos(model: Path) -> list[PretrainingVideo] | None:
    """Return the pretraining videos of a `model.pt`; None if its folder does not list them.

    The project's current list of pretraining videos is not used instead, since a later run may have
    changed that list.
    """
    record = model.with_name(FILE)
    # The list of videos is outdated if model.pt was replaced after the list was written.
    if not record.is_file() or read_stamp(record).get("model_digest") != file_digest(model):
        return None
    videos = read_rows(record, PretrainingVideo, "record_pretraining")
    return [_located(video, record.parent) for video in videos]


def _located(video: PretrainingVideo, network: Path) -> PretrainingVideo:
    """Correct a video's `root` if it has moved together with the network's folder."""
    if video.is_available():
        return video
    moved = replace(video, root=absolute(network / video.relative_root))
    return moved if moved.is_available() else video
