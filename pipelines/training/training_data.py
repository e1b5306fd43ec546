"""The digest of all that a training uses, which identifies its checkpoint and its network."""

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import msgspec

from pipelines.io.content import content_digest
from pipelines.io.file_identity import digest_of
from pipelines.io.forcing import folder_tokens
from pipelines.training.clip_sources import ClipArguments
from pipelines.video.decoded_content import read_video_contents

# The arguments that also describe other videos, such as the test videos. Of these, only what the
# samples use counts. Shards follow from the videos and the hash in their folder's name; Fisher
# vectors also from their encoder, which changes the `assignments`. Any other file counts whole.
TABLES = {"manifest", "source", "boxes"}
SHARDS = {"index", "frames", "flow", "edges", "image_features", "vectors"}
MONITOR = {"watched_manifest", "watched_index", "watched_frames"}  # They don't affect the network.


class Sample(NamedTuple):
    video_id: str
    target: object = None  # Its label or boxes, in types that JSON has.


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
