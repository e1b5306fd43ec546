"""The content of each clip in an annotation table, by which it is recognised under another name."""

import os
import posixpath
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from itertools import count
from pathlib import Path

import msgspec

from pipelines.data.manifest import video_id_of
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import RECORDING_ERRORS, DatasetError, raise_machine_error
from pipelines.io.file_identity import digest_of, sampled_digest, state_and_inode
from pipelines.labs.datasets.split_record import SplitRecord
from pipelines.upgrade.clip_index import MIGRATIONS
from pipelines.upgrade.formats import MALFORMED, migrate_json
from pipelines.video.frame_folders import fingerprint

# Hashing a larger pool of unlabelled clips would delay the start of a run.
MAX_UNLISTED = 5000


class Content(msgspec.Struct, frozen=True, array_like=True):
    digest: str = ""  # "" if unknown: the file is empty or unreadable
    size_bytes: int = 0  # 0 for a folder of frames
    state: str = ""  # of the file when it was hashed


class Implied(msgspec.Struct, frozen=True, array_like=True):
    """What a clip's path implies in a generated table. Cells that differ are manual entries."""

    label: str = ""
    group: str = ""
    role: str = ""


class KnownClip(msgspec.Struct, frozen=True, omit_defaults=True):
    """A clip as it was last seen."""

    content: Content = Content()
    implied: Implied = Implied()
    cells: dict[str, str] = {}  # its row, if any; of a generated one only label, group and roles
    is_absent: bool = False


KnownClips = dict[str, KnownClip]  # by path


class Pending(msgspec.Struct):
    """A write-ahead log, so that a killed run can't move the rows twice."""

    table_digest: str  # The other fields apply once the table has this digest.
    clips: KnownClips
    record: SplitRecord


class ClipIndex(msgspec.Struct, omit_defaults=True):
    """The content of a hidden file next to the table."""

    clips: KnownClips = {}
    unlisted: dict[str, Content] = {}  # videos without a row, beside clips that have one
    pending: Pending | None = None
    given_labels: dict[str, str] = {}  # by a clip's digest; see `misfiled_clips`


def index_path(root: Path, table: Path) -> Path:
    folder, root = table.parent.resolve(), root.resolve()
    # Several datasets may share a table, such as whole and cropped versions of the same clips.
    location = root.relative_to(folder) if root.is_relative_to(folder) else root
    suffix = f"-{digest_of(os.fsencode(location.as_posix()))[:8]}" if location.parts else ""
    return table.with_name(f".{table.name}.clips{suffix}")


def read_index(root: Path, table: Path) -> ClipIndex:
    if not (path := index_path(root, table)).exists():
        return ClipIndex()
    try:
        stored = msgspec.json.decode(path.read_bytes())
        return msgspec.convert(migrate_json(path, stored, MIGRATIONS), ClipIndex)
    except MALFORMED as error:
        raise DatasetError(
            f"{path}: expected the digests of the clips, found a damaged file. Delete it, and "
            "check the rows of any clips that you renamed since the last run"
        ) from error


def write_index(root: Path, table: Path, index: ClipIndex) -> None:
    content = {"format": len(MIGRATIONS), **msgspec.structs.asdict(index)}
    write_bytes(index_path(root, table), msgspec.json.encode(content))


def read_contents(root: Path, paths: Iterable[str], index: ClipIndex) -> dict[str, Content]:
    """Return the content of those clips that exist. Only touched files are read."""
    contents = {}
    former = index.unlisted | {path: clip.content for path, clip in index.clips.items()}
    for path in paths:
        try:
            contents[path] = _read_content(root / path, former.get(path, Content()))
        except (PermissionError, *RECORDING_ERRORS):  # The probe reports it.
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
    """Return the other files of the clips' types in their folders; none if there are too many."""
    suffixes = tuple({posixpath.splitext(clip)[1] for clip in clips} - {""})
    paths: list[str] = []
    for folder in {*map(posixpath.dirname, clips)}:
        with suppress(OSError):
            names = (file.name for file in (root / folder).iterdir())
            paths += (posixpath.join(folder, name) for name in names if name.isprintable())
    neighbours = sorted(path for path in paths if path.endswith(suffixes) and path not in clips)
    return neighbours if len(neighbours) <= MAX_UNLISTED else []


def likely_matches(root: Path, paths: Iterable[str], sought: KnownClips) -> list[str]:
    """Return the files that are worth hashing: those with the size or stem of a sought clip."""
    sizes = {clip.content.size_bytes for clip in sought.values()}
    ids, matches = {*map(video_id_of, sought)}, []
    for path in paths:
        with suppress(OSError):
            size = 0 if (root / path).is_dir() else (root / path).stat().st_size
            if size in sizes or video_id_of(path) in ids:
                matches.append(path)
    return matches


def is_unchanged(clip: KnownClip, content: Content | None) -> bool:
    return content is not None and content.digest in ("", clip.content.digest)


def match_clips(
    known: KnownClips, contents: Mapping[str, Content], unlisted: Mapping[str, Content]
) -> dict[str, str]:
    """Return the current path of each known clip that has one, by its former path.

    A clip is the file with its content. If there is none, it is the file of unknown content that
    directly took over its name, with any extension: presumably it was converted or trimmed.
    """
    matches: dict[str, str] = {}
    free = dict(contents)
    for is_absent in (False, True):
        clips = {path: clip for path, clip in known.items() if clip.is_absent == is_absent}
        for path, clip in clips.items():
            if is_unchanged(clip, free.get(path)):
                matches[path] = path
                del free[path]
        by_digest = defaultdict(list)
        for path, content in free.items():
            if content.digest:
                by_digest[content.digest].append(path)
        pairs = [
            (former, path)
            for former in clips.keys() - matches.keys()
            for path in by_digest[clips[former].content.digest]
        ]
        # Of identical files, pair those with the most similar paths.
        for former, path in sorted(pairs, key=lambda pair: (-_num_shared_parts(*pair), pair)):
            if former not in matches and path in free:
                matches[former] = path
                del free[path]
    return matches | _match_by_name(known, matches, free, unlisted)


def _match_by_name(
    known: KnownClips,
    matched: Collection[str],
    free: Mapping[str, Content],
    unlisted: Mapping[str, Content],
) -> dict[str, str]:
    matches, ids = {}, {*map(video_id_of, known)}
    digests = {clip.content.digest for clip in known.values()}
    digests |= {one.digest for path, one in unlisted.items() if video_id_of(path) not in ids}
    unknown = {video_id_of(path): path for path in free if free[path].digest not in digests}
    for former, clip in known.items():
        if former not in matched and not clip.is_absent and video_id_of(former) in unknown:
            matches[former] = unknown.pop(video_id_of(former))
    return matches


def _num_shared_parts(path: str, other: str) -> int:
    return len({*path.split("/")} & {*other.split("/")})


def placeholder_path(path: str, taken: Collection[str]) -> str:
    """Return a name for a missing clip whose path now belongs to another video.

    >>> placeholder_path("wave/7.mp4", ["wave/replaced1_7.mp4"])
    'wave/replaced2_7.mp4'
    """
    folder, slash, name = path.rpartition("/")
    names = (f"{folder}{slash}replaced{number}_{name}" for number in count(1))
    return next(name for name in names if name not in taken)
