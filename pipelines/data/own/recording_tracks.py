"""Which tracked animals of marked recordings are cut out, by the subjects that the marks name."""

import hashlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.annotation_table import class_key
from pipelines.io.errors import DatasetError, did_you_mean, listed
from pipelines.io.provenance import sampled_digest
from pipelines.tracks.track_files import files_of, find_track_files, read_tracks
from pipelines.tracks.tracks import Alignment


class Tracked(NamedTuple):
    """The tracks of a marked recording."""

    path: str  # relative to the root, or absolute
    digest: str  # of their content and alignment
    # The track of each subject of the marks; empty where one cut shows all animals.
    names: Mapping[str, str]
    subjects: tuple[str, ...]  # the tracks that are learned from, each in a cut of its own


def match_tracks(
    root: Path, subjects: Mapping[str, set[str]]
) -> tuple[dict[str, Tracked], list[str]]:
    """The tracks of recordings, by the subjects of their marks, and what the user should know.

    One model looks at all recordings alike. So tracks count only if all have some, and animals are
    told apart only if every subject is the name of a track.
    """
    by_video = find_track_files(root / path for path in subjects)
    files = {path: by_video[root / path] for path in subjects if root / path in by_video}
    if not files:
        has_several = any(len(names - {""}) > 1 for names in subjects.values())
        remark = "Found events will have no subject: that needs tracks beside the recordings"
        return {}, [remark] if has_several else []
    if untracked := sorted(subjects.keys() - files.keys()):
        return {}, [f"Tracks are not used, since there are none for {listed(untracked, 3)}"]
    try:
        headers = {path: read_tracks(file, root / path, 1) for path, file in files.items()}
    except DatasetError as error:
        return {}, [f"Tracks are not used: {error}"]
    tracks = {path: header.subjects for path, header in headers.items()}
    names, remark = _names(subjects, tracks)
    matched = {}
    for path, file in files.items():
        # In focal sampling nobody marks the other animals, so they teach nothing.
        marked = sorted({*names.get(path, {}).values()}) or tracks[path]
        name = file.relative_to(root) if file.is_relative_to(root) else file
        digest = _digest(files_of(file, root / path))
        if headers[path].alignment != Alignment():
            digest += str(tuple(headers[path].alignment))
        matched[path] = Tracked(str(name), digest, names.get(path, {}), (*marked,) if names else ())
    return matched, [f"{remark}, by {listed(sorted({one.path for one in matched.values()}), 3)}"]


def _names(
    subjects: Mapping[str, set[str]], tracks: Mapping[str, Sequence[str]]
) -> tuple[dict[str, dict[str, str]], str]:
    """The track of each subject in each recording, or nothing; and a sentence that says so."""
    together = "One cut shows all animals"
    has_subjects = any(names - {""} for names in subjects.values())
    if not has_subjects and any(len(names) > 1 for names in tracks.values()):
        return {}, f"No mark has a subject. {together}"
    are_called_alike = any(
        {*map(class_key, marked - {""})} & {*map(class_key, tracks[path])}
        for path, marked in subjects.items()
    )
    names: dict[str, dict[str, str]] = {}
    for path, marked in subjects.items():
        by_key, named = {class_key(name): name for name in tracks[path]}, sorted(marked - {""})
        if len(tracks[path]) == 1 and len(named) == 1:
            by_key[class_key(named[0])] = tracks[path][0]
        if unknown := [name for name in named if class_key(name) not in by_key]:
            mismatch = (
                f"{path} has marks of {listed(unknown, 3)}, but tracks of "
                f"{listed([name or 'one animal' for name in tracks[path]], 5)}"
                f"{did_you_mean(unknown[0], tracks[path])}. To tell who does what, call the "
                "subjects like the tracks"
            )
            # One slip must not cost hours of training a model that names no subjects.
            if are_called_alike:
                raise DatasetError(f"{mismatch}. An event without a subject counts for all animals")
            return {}, f"{mismatch}. {together}"
        names[path] = {name: by_key[class_key(name)] for name in named}
    return names, "Each animal is cut out"


def _digest(files: Sequence[Path]) -> str:
    if len(files) == 1:
        return sampled_digest(files[0])
    return hashlib.sha256(
        b"".join(path.name.encode() + path.read_bytes() for path in files)
    ).hexdigest()[:16]
