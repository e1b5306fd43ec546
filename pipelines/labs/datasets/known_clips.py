"""Recognise the clips of an annotation table by their checksums, even after a rename."""

import posixpath
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from pipelines.io.errors import RECORDING_ERRORS, raise_machine_error
from pipelines.io.file_identity import sampled_digest, state_and_inode
from pipelines.labs.datasets.clip_record import Clip, Content, Record
from pipelines.video.datasets.listing import nameable_files
from pipelines.video.datasets.manifest import video_id_of
from pipelines.video.frame_folders import fingerprint
from pipelines.video.video_files import path_from

# Maximum number of files without a table row that are hashed; more would delay the start of a run.
MAX_UNLISTED = 5000

Contents = dict[str, Content]  # by path


def read_contents(root: Path, paths: Iterable[str], record: Record, location: str) -> Contents:
    """Return the digest and size of each existing clip. Only modified files are hashed again."""
    contents = {}
    former = {c.path: c.contents.get(location) for c in record.clips if not c.is_absent}
    for path in paths:
        try:
            cached = former.get(path) or record.unlisted.get(path, Content())
            contents[path] = _read_content(root / path, cached)
        except (PermissionError, *RECORDING_ERRORS):  # `probe_videos` reports unreadable clips.
            contents[path] = Content()
        except OSError as error:
            raise_machine_error(error, root / path)
    return contents


def _read_content(path: Path, former: Content) -> Content:
    status = path.stat()
    state = state_and_inode(status)
    if state == former.state:
        return former
    if path.is_dir():
        return Content(fingerprint(path))
    return Content(sampled_digest(path), status.st_size, state) if status.st_size else Content()


def list_neighbours(root: Path, clips: Collection[str]) -> list[str]:
    """List the other files in the clips' folders that have a clip's extension; [] if too many."""
    suffixes = tuple({posixpath.splitext(clip)[1] for clip in clips} - {""})
    paths: list[str] = []
    for folder in {*map(posixpath.dirname, clips)}:
        with suppress(OSError):
            names = (file.name for file in (root / folder).iterdir())
            paths += (posixpath.join(folder, name) for name in names if name.isprintable())
    neighbours = sorted(path for path in paths if path.endswith(suffixes) and path not in clips)
    return neighbours if len(neighbours) <= MAX_UNLISTED else []


def search_folders(root: Path, folders: Iterable[Path], sought: Sequence[Clip]) -> list[str]:
    """Return the files that are worth hashing: those with the size or stem of a sought clip."""
    sizes = {content.size_bytes for clip in sought for content in clip.contents.values()}
    ids, paths = {video_id_of(clip.path) for clip in sought}, set()
    for folder in filter(Path.is_dir, folders):
        with suppress(OSError):
            for name in nameable_files(folder)[0]:
                path, file = path_from(root, f"{folder}/{name}"), folder / name
                if (
                    video_id_of(path) in ids
                    or (0 if file.is_dir() else file.stat().st_size) in sizes
                ):
                    paths.add(path)
    return sorted(paths)


def checksum_at(clip: Clip, location: str) -> str:
    return clip.contents[location].checksum if location in clip.contents else clip.checksum


def is_unchanged(clip: Clip, content: Content | None, location: str) -> bool:
    checksum = checksum_at(clip, location)
    return content is not None and (not checksum or content.checksum in ("", checksum))


def match_clips(record: Record, contents: Mapping[str, Content], location: str) -> dict[Clip, str]:
    """Return the current path of each clip from the last run that still exists.

    Clips are matched by checksum. Failing that, a clip matches a new file that has replaced it
    under the same name, with any extension: the clip was presumably converted or trimmed.
    """
    matches: dict[Clip, str] = {}
    free = dict(contents)
    for is_absent in (False, True):
        clips = [clip for clip in record.clips if clip.is_absent == is_absent]
        for clip in clips:
            if is_unchanged(clip, free.get(clip.path), location):
                matches[clip] = clip.path
                del free[clip.path]
        by_checksum = defaultdict(list)
        for path, content in sorted(free.items()):
            by_checksum[content.checksum].append(path)
        pairs = [
            (clip, path)
            for clip in clips
            if clip not in matches and clip.checksum
            for path in by_checksum[checksum_at(clip, location)]
        ]
        # If several files are identical, match each clip to the file with the most similar path.
        pairs.sort(key=lambda pair: -len({*pair[0].path.split("/")} & {*pair[1].split("/")}))
        for clip, path in pairs:
            if clip not in matches and path in free:
                matches[clip] = path
                del free[path]
    if not free:
        return matches
    ids = {video_id_of(clip.path) for clip in record.clips}
    seen = {checksum_at(clip, location) for clip in record.clips}
    seen |= {c.checksum for path, c in record.unlisted.items() if video_id_of(path) not in ids}
    seen.discard("")
    unknown = {video_id_of(path): path for path in free if free[path].checksum not in seen}
    for clip in record.clips:
        was_away = clip.is_absent and location in clip.contents
        if clip not in matches and not was_away and video_id_of(clip.path) in unknown:
            matches[clip] = unknown.pop(video_id_of(clip.path))
    return matches


def set_content(clip: Clip, content: Content, location: str) -> None:
    """Store a clip's content hash under `location`, the key of the dataset root.

    `clip.checksum` is updated too, unless it was computed from the clip's file in another root.
    """
    if content.digest:
        if not clip.checksum or (
            location in clip.contents and clip.checksum == checksum_at(clip, location)
        ):
            if clip.checksum not in ("", content.checksum, *clip.former_checksums):
                clip.former_checksums.append(clip.checksum)
            clip.checksum = content.checksum
        clip.contents[location] = content
