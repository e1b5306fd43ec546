"""Notice a video that was edited after `probe_videos` read it, although its size is the same.

Planning identifies most files by their size alone, since reading all would take hours. Only files
that are newer than their shard's probe results are hashed again. A changed checksum is added to the
shard's file list, which reruns the shard's jobs. It is also saved in `EDITS`, so that the list does
not change back once the file has been probed again.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from pipelines.io.atomic import write_text
from pipelines.io.errors import ContractError, reading_artifact
from pipelines.io.file_identity import (
    TIME_RESOLUTION_SECONDS,
    file_digest,
    file_state,
    has_same_content,
)
from pipelines.io.progress import reported
from pipelines.video.datasets.listing_cache import Digests
from pipelines.video.probed_files import ListedFile, read_probed

# A file in a dataset's results folder that maps the path of each edited video to its checksum.
EDITS = "edited_videos.json"


def read_edits(results: Path) -> dict[str, str]:
    if not (path := results / EDITS).is_file():
        return {}
    with reading_artifact(path, "probe_videos", msgspec.DecodeError):
        return msgspec.json.decode(path.read_bytes(), type=dict[str, str])


def write_edits(results: Path, edits: Mapping[str, str]) -> None:
    write_text(results / EDITS, json.dumps(edits, indent=1, sort_keys=True))


def mark_edited(files: Sequence[ListedFile], edits: Mapping[str, str]) -> list[ListedFile]:
    return [
        file._replace(digest=file.digest + edits[file.path]) if file.path in edits else file
        for file in files
    ]


def find_edits(
    shards: Mapping[Path, Sequence[ListedFile]], root: str, dataset: str, uses_ctime: bool
) -> dict[str, str]:
    """Return the new checksum of each edited video file.

    `shards` maps each output of `probe_videos` to the video files of its shard.

    `uses_ctime` also detects edits that preserve the modification time. The price is that all files
    are hashed once after the dataset was copied.
    """
    touched = [
        candidate
        for probe, files in shards.items()
        for candidate in _list_touched(probe, files, root, uses_ctime)
    ]
    checksums, edits = Digests(dataset, "checksums"), {}
    try:
        for path, state, probed in reported(touched, f"Dataset {dataset}: checking for edits"):
            with suppress(OSError):  # An unreadable file is reported by the job that needs it.
                checksum = checksums.get(root, path, state, file_digest)
                if not has_same_content(checksum, probed):
                    edits[path] = checksum
    finally:  # Save the checksums so far, so that an interrupted check resumes.
        checksums.save()
    return edits


def _list_touched(
    probe: Path, files: Sequence[ListedFile], root: str, uses_ctime: bool
) -> Iterator[tuple[str, str, str]]:
    """Yield the path, `file_state` and stored checksum of each file changed since its probing."""
    if not probe.is_file():
        return
    probe_time, touched = probe.stat().st_mtime - TIME_RESOLUTION_SECONDS, {}
    for file in files:
        with suppress(OSError):
            status = Path(root, file.path).stat()
            if max(status.st_mtime, status.st_ctime if uses_ctime else 0) > probe_time:
                touched[file.path, file.size_bytes] = file_state(status)
    with suppress(ContractError):  # A damaged table is reported by the job that reads it.
        for row in read_probed(probe) if touched else ():
            if state := touched.get((row.path, row.size_bytes)):
                yield row.path, state, row.checksum
