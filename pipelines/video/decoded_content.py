"""Identify the videos in a frame index table by the checksums that `probe_videos` recorded.

The table's provenance includes a digest of these, so the file changes whenever a video does.
"""

import json
from collections.abc import Iterable, Mapping
from pathlib import Path

from pipelines.io.errors import ContractError
from pipelines.io.file_identity import digest_of
from pipelines.io.parquet import read_stamp
from pipelines.video.probed_files import read_probed

KEY = "videos_digest"


def stamp_of_videos(skipped_tables: Iterable[Path]) -> dict[str, str]:
    """Return the provenance entry `videos_digest` for a frame index table.

    The videos' checksums come from the `probe_videos` outputs that the provenance of
    `skipped_tables` lists as inputs.
    """
    return {KEY: _digest(_read_contents(skipped_tables))}


def read_video_contents(index: Path) -> dict[str, str]:
    """Return a text that identifies each video's content, by id; {} if that is unknown."""
    contents = _read_contents(_input_tables(index))
    # A frame index that stores no `videos_digest` is assumed to be up to date.
    recorded = read_stamp(index).get(KEY)
    if recorded and recorded != _digest(contents):
        return {}  # The videos were probed again, but not yet decoded.
    return contents


def _read_contents(skipped_tables: Iterable[Path]) -> dict[str, str]:
    try:
        probed = [table for skipped in skipped_tables for table in _input_tables(skipped)]
        videos = [video for table in probed for video in read_probed(table)]
    except FileNotFoundError, ContractError:
        # For example, the shards were copied without the `probe_videos` outputs.
        return {}
    return {video.video_id: f"{video.checksum} {video.fps} {video.num_frames}" for video in videos}


def _input_tables(artifact: Path) -> list[Path]:
    names = json.loads(read_stamp(artifact).get("inputs", "[]"))
    return [Path(name) for name in names if name.endswith(".parquet")]


def _digest(contents: Mapping[str, str]) -> str:
    return digest_of(json.dumps(contents, sort_keys=True).encode())
