"""Find the reviews of earlier rounds, whose corrections a new review starts with."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.intervals import seconds
from pipelines.annotations.observed_file import observed_path
from pipelines.annotations.review_table import review_path
from pipelines.io.atomic import digest_of
from pipelines.io.errors import PipelineError, listed
from pipelines.studies.event_labels import EventTable
from pipelines.studies.search_tables import SearchTable
from pipelines.studies.study_videos import locate


class ReviewedRecording(NamedTuple):
    review: SearchTable
    name: str

    @property
    def has_corrections(self) -> bool:
        corrections = self.review.read_corrections(self.name)
        return bool(corrections.review.intervals or corrections.confirmed or corrections.rejected)

    @property
    def rank(self) -> tuple[float, float]:
        """The fuller review is preferred, and then the newer one."""
        intervals = self.review.read_corrections(self.name).review.intervals
        return seconds(intervals), self.review.path.stat().st_mtime


def find_earlier(
    search: SearchTable, names: Sequence[str], messages: list[str]
) -> dict[str, ReviewedRecording]:
    """Return the review to continue for each of some recordings, if there is one."""
    reviews = [*_read_reviews(search.path, messages)] if names else []
    if not reviews:
        return {}
    videos, candidates = _locate_videos(search), defaultdict(list)
    by_path = {videos[name]: name for name in names if name in videos}
    for review in reviews:
        repeated = []
        for old_name, video in _locate_videos(review).items():
            recording = ReviewedRecording(review, old_name)
            if not (name := by_path.get(video)) or not recording.has_corrections:
                continue
            # A copy of a search, or its repetition, may be meant for a second person.
            is_same_length = review.recordings[old_name].seconds == search.recordings[name].seconds
            if review.identity == search.identity and is_same_length:
                repeated.append(name)
            else:
                candidates[name].append(recording)
        if repeated:
            messages.append(
                f"{review.path} has another review of this model's events in "
                f"{listed(repeated, 3)}. To continue that one instead, give it in --table"
            )
    return {name: _choose(recordings) for name, recordings in candidates.items()}


def _choose(recordings: Sequence[ReviewedRecording]) -> ReviewedRecording:
    continued = {
        (review.path.parent / path).resolve()
        for review, _ in recordings
        for path in review.sidecar.earlier
    }
    latest = [part for part in recordings if part.review.path.resolve() not in continued]
    return max(latest or recordings, key=lambda recording: recording.rank)


def _read_reviews(search: Path, messages: list[str]) -> Iterator[SearchTable]:
    """Yield the default reviews beside a search, or else those near the working folder."""
    pattern, own_path = review_path(Path("*.csv")).name, review_path(search).resolve()
    paths = [path for path in search.parent.glob(pattern) if path.resolve() != own_path]
    for path in sorted(paths or [*Path().glob(pattern), *Path().glob(f"*/{pattern}")]):
        if path.resolve() == own_path or not observed_path(path).exists():
            continue
        try:
            review = SearchTable(path)
        except PipelineError as error:
            messages.append(f"No corrections are taken from {path}: {error}")
            continue
        if not review.sidecar.is_named:
            review.recover_proposed(review.read_search())
            yield review


def _locate_videos(table: SearchTable) -> dict[str, Path]:
    videos = EventTable(table.path, table.path.parent, [*table.recordings]).find_videos()
    return {name: locate(videos[name]) for name in table.recordings if name in videos}


def report_continued(review: SearchTable) -> Iterator[str]:
    for name, digest in review.sidecar.earlier.items():
        path = review.path.parent / name
        if digest and path.is_file() and digest_of(path.read_bytes()) != digest:
            yield f"{path} was edited after {review.path} took it over, which lacks those edits"
