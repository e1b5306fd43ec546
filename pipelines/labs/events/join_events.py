"""Command: merge the detections of a dataset's recordings into one table, with a time budget."""

from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes
from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import reading_artifact
from pipelines.io.upgrade.formats import MALFORMED, migrate_json
from pipelines.io.upgrade.reviews import DETECTIONS_MIGRATIONS
from pipelines.labs.annotations.skipped import NONE_SKIPPED, Skipped
from pipelines.labs.events.detections import Detections, none_usable
from pipelines.labs.events.event_exports import write_events
from pipelines.labs.events.find_events import StoredSearch
from pipelines.labs.observations.time_budget import budget_bytes
from pipelines.settings.values import BIN_SECONDS


class SearchedRecordings(Arguments):
    searched: list[tuple[str, str]]  # Each recording, and the file with its detections.
    skipped: Skipped = NONE_SKIPPED  # Recordings without usable tracks.

    def read(self) -> Detections:
        recordings, skipped, trained_on = [], dict(self.skipped), {}
        for video, path in self.searched:
            with reading_artifact(Path(path), "search_recording", *MALFORMED):
                content = msgspec.json.decode(Path(path).read_bytes())
                content = migrate_json(path, content, DETECTIONS_MIGRATIONS)
                stored = msgspec.convert(content, StoredSearch)
            if stored.searched:
                recordings.append(stored.searched.renamed(video))
            else:
                skipped[video] = stored.problem
            if stored.training_digest:
                trained_on[video] = stored.training_digest
        if not recordings:
            raise none_usable(skipped)
        search = msgspec.structs.replace(stored.search, training_recordings=trained_on)
        return Detections(recordings, stored.classes, stored.point_classes, skipped).finish(search)


class JoinEvents(SearchedRecordings, kw_only=True):
    out: Output
    budget: Output


def main(args: JoinEvents) -> None:
    detections = args.read()
    budget = detections.to_budget()
    for note in (*detections.notes(), *budget.list_caveats().validation):
        log.warning("%s", note)
    write_events(args.out, detections)
    write_bytes(args.budget, budget_bytes(*budget.tabulate(BIN_SECONDS)))


if __name__ == "__main__":
    run(main, JoinEvents)
