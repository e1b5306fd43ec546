"""Find the reviews of earlier rounds, whose corrections a new review starts with."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence, Set
from pathlib import Path
from typing import NamedTuple

from pipelines.io.errors import DatasetError, PipelineError, listed
from pipelines.io.upgrade.formats import NewerFormatError
from pipelines.labs.annotations.annotation_table import class_key
from pipelines.labs.annotations.observed_file import digest_recording, observed_path
from pipelines.labs.annotations.review_table import list_named_classes, review_path
from pipelines.labs.studies.event_labels import EventTable
from pipelines.labs.studies.search_tables import SearchTable
from pipelines.labs.studies.study_videos import locate


class ReviewedRecording(NamedTuple):
    review: SearchTable
    name: str

    @property
    def has_corrections(self) -> bool:
        corrections = self.review.read_corrections(self.name)
        return bool(corrections.review.intervals or corrections.confirmed or corrections.rejected)


def find_earlier(
    search: SearchTable, names: Sequence[str], moved_videos: Sequence[str], messages: list[str]
) -> dict[str, ReviewedRecording]:
    """Return the latest earlier review of each recording in `names`, if it is unambiguous."""
    candidates, doubts = defaultdict(list), defaultdict(list)
    for review in _read_reviews(search.path, messages) if names else ():
        for name, recording, doubt in _relate(review, search, moved_videos):
            if not doubt:
                candidates[name].append(recording)
            elif recording.has_corrections:
                doubts[name].append(f"{review.path} {doubt}")
    earlier, names_by_doubt = {}, defaultdict(list)
    for name in names:
        latest = _list_latest(candidates[name], search.path.parent)
        if len(latest) == 1:
            earlier[name] = latest[0]
        elif latest:
            paths = listed([str(review.path) for review, _ in latest])
            doubts[name].append(f"it is unclear which review came before: {paths}")
        for doubt in doubts[name]:
            names_by_doubt[doubt].append(name)
    messages += (
        f"{listed(of_doubt, 3)}: {doubt}. No corrections are taken from there. To continue a "
        "review with this search, give it in --table"
        for doubt, of_doubt in names_by_doubt.items()
    )
    return earlier


def _relate(
    review: SearchTable, search: SearchTable, moved_videos: Sequence[str]
) -> Iterator[tuple[str, ReviewedRecording, str]]:
    """Yield (name, recording, doubt) for the recordings that `review` and `search` share."""
    classes = review.classes
    if (original := review.read_search()) and original.identity == review.identity:
        # The user may have renamed classes in the reviewed output of `motion find`.
        classes |= original.classes
    if {*map(class_key, classes)}.isdisjoint(map(class_key, search.classes)):
        return
    pairs = pair_recordings(review, search, moved_videos)
    for old_name, name in pairs.items():
        is_same_length = review.recordings[old_name].seconds == search.recordings[name].seconds
        doubt = ""
        if review.identity == search.identity and is_same_length:
            # A review of the same detections may be a second person's, and not an earlier round.
            doubt = "is another review of this model's events"
        yield name, ReviewedRecording(review, old_name), doubt
    # Fall back on file names: checksums change with conversion, and may be missing.
    missing = review.recordings.keys() - pairs.keys() - _locate_videos(review, ()).keys()
    by_stem = {Path(name).stem: name for name in missing}
    for name in search.recordings.keys() - pairs.values():
        if namesake := by_stem.get(Path(name).stem):
            doubt = "has a missing recording of that name; if it has moved, add --videos"
            yield name, ReviewedRecording(review, namesake), doubt


def _list_latest(recordings: Sequence[ReviewedRecording], folder: Path) -> list[ReviewedRecording]:
    """Return the reviews that no later round continues, preferring those in `folder`."""
    begun = [
        recording
        for recording in recordings
        if recording.has_corrections
        or any(recording.review.continues(old) for old, _ in recordings)
    ]
    begun = [recording for recording in begun if recording.review.path.parent == folder] or begun
    by_content = {
        recording.review.table.form.digest: recording
        for recording in reversed(begun)
        if not any(later.continues(recording.review) for later, _ in begun)
    }
    return [*by_content.values()][::-1]


def _read_reviews(search: Path, messages: list[str]) -> Iterator[SearchTable]:
    """Yield the default reviews beside a search, and in or directly below the working folder."""
    pattern = review_path(Path("*.csv")).name
    nearby = *Path().glob(f"*/{pattern}"), *Path().glob(pattern), *search.parent.glob(pattern)
    paths = {path.resolve(): path for path in nearby if observed_path(path).exists()}
    paths.pop(review_path(search).resolve(), None)
    for path in sorted(paths.values()):
        try:
            review = SearchTable(path)
            list_named_classes(path, review.table)  # checks the marks
        except NewerFormatError:
            raise
        except PipelineError as error:
            messages.append(f"No corrections are taken from {path}: {error}")
            continue
        if not review.sidecar.is_named:
            yield review


def pair_recordings(
    review: SearchTable, search: SearchTable, moved_videos: Sequence[str]
) -> dict[str, str]:
    """Map a review's recordings to those of a search: by checksum, or else by location."""
    old_paths, new_paths = (_locate_videos(table, moved_videos) for table in (review, search))
    pairs: dict[str, str] = {}

    def pair_by(
        key: Callable[[str, str, Path | None], tuple[object, ...]], old_names: Set[str]
    ) -> None:
        """Pair unpaired recordings whose `key` has no empty field and is unique per table."""
        old, new = defaultdict(list), defaultdict(list)
        for name in old_names - pairs.keys():
            old[key(name, review.recordings[name].digest, old_paths.get(name))].append(name)
        for name in search.recordings.keys() - pairs.values():
            new[key(name, search.recordings[name].digest, new_paths.get(name))].append(name)
        for value in old:
            if all(value) and len(old[value]) == len(new[value]) == 1:
                pairs[old[value][0]] = new[value][0]

    names = review.recordings.keys()
    pair_by(lambda name, digest, path: (digest, path), names)
    pair_by(lambda name, digest, path: (digest, Path(name).name), names)
    # A recording was not renamed if its old path still has the same content. The two paths are then
    # links to one video, such as cage1.mp4 and cage2.mp4.
    renamed = {
        name
        for name in names - pairs.keys()
        if name not in old_paths
        or digest_recording(old_paths[name]) != review.recordings[name].digest
    }
    pair_by(lambda name, digest, path: (digest,), renamed)
    pair_by(lambda name, digest, path: (path,), names)
    return pairs


def _locate_videos(table: SearchTable, moved_videos: Sequence[str]) -> dict[str, Path]:
    editable = EventTable(table.path, table.path.parent, [*table.recordings], moved_videos)
    try:
        videos = editable.find_videos()
    except DatasetError:  # A moved recording's name may fit several files.
        videos = {name: Path(name) for name in table.recordings if Path(name).exists()}
    return {name: locate(videos[name]) for name in table.recordings if name in videos}
