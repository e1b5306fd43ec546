"""`motion label --blind`: hide the names, folders and order of the recordings."""

import logging
from collections.abc import Mapping
from functools import partial

from werkzeug.wrappers import Response

from pipelines.io.atomic import update_file, write_bytes
from pipelines.io.errors import OutdatedEditError, PipelineError
from pipelines.io.file_identity import digest_of
from pipelines.labs.annotations.observed_file import digest_recording, observed_path
from pipelines.labs.labelling.event_journal import open_journal
from pipelines.labs.labelling.local_server import Handler
from pipelines.labs.labelling.playlist import Playlist, PlaylistItem
from pipelines.labs.studies.earlier_reviews import ReviewedRecording
from pipelines.labs.studies.search_tables import SearchTable, require_sidecar

TITLE = "Blind scoring"


def blind_playlist(playlist: Playlist) -> Playlist:
    """Shuffle and number the recordings, in the same way in each session."""
    shuffled = enumerate(sorted(playlist.items, key=_hash_item), start=1)
    items = [item._replace(alias=f"Recording {number}") for number, item in shuffled]
    return playlist._replace(items=items)


def _hash_item(item: PlaylistItem) -> str:
    return digest_of(ascii([item.path.parts[-2:], digest_recording(item.path)]).encode())


def record_blinding(item: PlaylistItem) -> None:
    """Store in a review's sidecar file whether all edits of a recording were made with --blind."""
    path = item.table.path

    def update_sidecar() -> None:
        videos = item.table.find_videos()
        for name, recording in require_sidecar(path).recordings.items():
            if videos.get(name) != item.path or recording.is_blind == bool(item.alias):
                continue
            review = SearchTable(path)
            # Lost edits count too, since the user may restore them.
            if recording.is_blind or not (
                ReviewedRecording(review, name).has_corrections or open_journal(item).find_lost()
            ):
                review.recordings[name].is_blind = bool(item.alias)
                write_bytes(observed_path(path), review.sidecar.encode())

    update_file(path, update_sidecar)


def blind_handlers(handlers: Mapping[str, Handler]) -> dict[str, Handler]:
    """Keep errors from naming the open recording, or the table beside it."""
    return {route: partial(_answer, handler) for route, handler in handlers.items()}


def _answer(handler: Handler, **arguments: object) -> Response:
    try:
        return handler(**arguments)
    except OutdatedEditError as error:
        raise OutdatedEditError("The table") from error
    except PipelineError as error:
        raise PipelineError(
            "A file can't be read or saved. Close the table in other programs, and try again. "
            "For the details, have somebody run the command without --blind."
        ) from error


def hide_warnings() -> None:
    """Suppress later warnings, which would name the recording that was just opened."""
    logging.getLogger("pipelines").setLevel(logging.ERROR)
