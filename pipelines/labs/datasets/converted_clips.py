"""Find the clips of a dataset that share footage. Results are cached, unless its name is empty."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from pathlib import Path

import msgspec

from pipelines.io.errors import UnreadableVideoError
from pipelines.io.threads import in_order, num_processors
from pipelines.io.version import __version__
from pipelines.video.datasets.listing_cache import Digests, read_cache, write_cache
from pipelines.video.footage_search import Videos
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import ProbedFile
from pipelines.video.related_videos import Relations, find_relations


def cached_relations(
    dataset: str, root: str, states: Mapping[str, str], identical: Sequence[Sequence[str]]
) -> Relations:
    key = ascii([__version__, states])
    if dataset and (relations := read_cache(dataset, "copies", key, Relations)):
        return relations
    files = _probe(dataset, root, states)
    clips = Videos(Path(root), [*files.values()], is_cached=bool(dataset))
    if not dataset:  # Without a cache on disk, decode each clip only once.
        read = cache(lambda clip, source=clips: source.thumbnails(files[clip]))
        clips = clips._replace(read=lambda file: read(file.video_id))
    relations = find_relations(clips, identical)
    if dataset:
        write_cache(dataset, "copies", key, relations)
    return relations


def _probe(dataset: str, root: str, states: Mapping[str, str]) -> dict[str, ProbedFile]:
    probes = Digests(dataset, "probes")
    try:
        texts = in_order(
            lambda clip: probes.get(root, clip, states[clip], _read_probe), states, num_processors()
        )
        return {
            clip: replace(msgspec.json.decode(text, type=ProbedFile), video_id=clip, path=clip)
            for clip, text in zip(states, texts, strict=True)
            if text
        }
    finally:  # Save the cache even if interrupted, so that the next run resumes.
        probes.save()


def _read_probe(path: Path) -> str:
    with suppress(UnreadableVideoError):
        return msgspec.json.encode(replace(probe_file(path), video_id="", path="")).decode()
    return ""
