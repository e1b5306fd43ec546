"""A digest of a training's data, which decides whether a checkpoint or network can be reused."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.io.content import content_digest
from pipelines.io.file_identity import digest_of
from pipelines.io.forcing import folder_tokens
from pipelines.papers.training.clip_sources import ClipArguments
from pipelines.video.decoded_content import read_video_contents

# How input arguments enter the digest. `TABLES` also list videos that are not trained on, so only
# the training videos and their labels are hashed. For `SHARDS`, only the folder name is hashed,
# which identifies the shards' settings. (Fisher vectors also depend on their encoder, which
# `assignments` reflects.) `MONITOR` files don't affect the network and are ignored. Other files are
# hashed by content.
TABLES = {"manifest", "source", "boxes"}
SHARDS = {"index", "frames", "flow", "edges", "image_features", "vectors"}
MONITOR = {"watched_manifest", "watched_index", "watched_frames"}


class Sample(NamedTuple):
    video_id: str
    target: object = None  # The video's label or boxes, as JSON-compatible values.


class Samples(NamedTuple):
    train: Sequence[Sample]
    validation: Sequence[Sample]


def data_digest(args: ClipArguments, samples: Samples, classes: Sequence[str]) -> str:
    """Return the digest of a training's data, or "" if the content of a video is unknown."""
    contents: dict[str, str] = {}
    for index in args.index:
        contents |= read_video_contents(index)
    used = [contents.get(sample.video_id) for part in samples for sample in part]
    if None in used:
        return ""
    folders, files = set[str](), list[Path]()
    for name, paths in args.paths_by_name().items():
        if name in SHARDS:
            folders |= {path.parent.as_posix() for path in paths}
        elif name not in TABLES | MONITOR:
            files += paths
    described = [samples, used, classes, sorted(folders), content_digest(files)]
    described += folder_tokens(map(Path, folders))
    return digest_of(msgspec.json.encode(described))
