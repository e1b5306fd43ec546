"""The table of a review: a copy of a search's events, with a status in each row.

| label | status | meaning |
|---|---|---|
| a class | empty | a detection that nobody has checked on its own |
| a class | accepted, corrected or added | an event that a person has checked |
| nothing | reviewed | all events of all subjects in this interval are right, and none is missing |
| nothing | dismissed | a likely miss that was rejected |

The copy for training has no confidences and no sidecar, and only its reviewed intervals are
observed. The status `observed` restricts a table of a person's own annotations likewise.
"""

from collections.abc import Sequence
from pathlib import Path

from pipelines.annotations.intervals import merged
from pipelines.annotations.observation import Observation, Review
from pipelines.annotations.observed_file import Sidecar, observed_path
from pipelines.annotations.timed_events import NOTHING
from pipelines.io.atomic import sibling
from pipelines.io.csv_rows import Table
from pipelines.io.system import absolute

_ENDING = "_reviewed.csv"
STATUS = "review_status"
REVIEWED, OBSERVED = "reviewed", "observed"


def review_path(events: Path) -> Path:
    return sibling(events, f"{events.stem}{_ENDING}")


def is_review_table(path: Path, table: Table) -> bool:
    return STATUS in table.columns and (
        "probability" in table.columns or observed_path(path).exists()
    )


def search_path(review: Path, sidecar: Sidecar) -> Path:
    return review.parent / (sidecar.source or review.name.replace(_ENDING, ".csv"))


def apply_statuses(
    path: Path, observation: Observation, statuses: Sequence[str], is_review: bool
) -> Observation:
    """Interpret the status of each event, in a review or in its copy for training."""
    rows = [*zip(observation.events, map(str.casefold, statuses), strict=True)]
    if is_review:
        events, checked, reviewed = [], [], []
        for event, status in rows:
            if event.label.casefold() != NOTHING:
                events.append(event)
                if status:
                    checked.append(event)
            elif status == REVIEWED:
                reviewed.append(event)
        review = Review(merged(reviewed), checked)
        return observation._replace(events=events, subjects=(), review=review)
    if observed := merged(
        event
        for event, status in rows
        if status in (REVIEWED, OBSERVED) and event.label.casefold() == NOTHING
    ):
        # Training accepts a recording outside its folder only by an absolute path.
        video = Path(absolute(path.parent.resolve() / observation.video))
        if observation.video.startswith("../") and video.exists():
            observation = observation._replace(video=video.as_posix())
        if any(status == REVIEWED for _, status in rows):
            observation = observation._replace(review=Review(observed))
        return observation._replace(intervals=observed)
    return observation
