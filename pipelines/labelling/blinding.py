"""`motion label --blind`: hide the names, folders and order of the recordings."""

import logging
from collections.abc import Mapping
from functools import partial

from werkzeug.wrappers import Response

from pipelines.annotations.observed_file import digest_recording
from pipelines.io.atomic import digest_of
from pipelines.io.errors import PipelineError
from pipelines.labelling.local_server import Handler
from pipelines.labelling.playlist import Playlist, PlaylistItem

TITLE = "Blind scoring"


def blind_playlist(playlist: Playlist) -> Playlist:
    """Shuffle and number the recordings, in the same way in each session."""
    shuffled = enumerate(sorted(playlist.items, key=_hash_item), start=1)
    items = [item._replace(alias=f"Recording {number}") for number, item in shuffled]
    return playlist._replace(items=items)


def _hash_item(item: PlaylistItem) -> str:
    return digest_of(ascii([item.path.parts[-2:], digest_recording(item.path)]).encode())


def blind_handlers(handlers: Mapping[str, Handler]) -> dict[str, Handler]:
    """Keep errors from naming the open recording, or the table beside it."""
    return {route: partial(_answer, handler) for route, handler in handlers.items()}


def _answer(handler: Handler, **arguments: object) -> Response:
    try:
        return handler(**arguments)
    except PipelineError as error:
        raise PipelineError(
            "A file can't be read or saved. Close the table in other programs, and reload this "
            "page. For the details, have somebody run the command without --blind."
        ) from error


def hide_warnings() -> None:
    """Warnings about a recording appear when it is opened, and would tell which one it is."""
    logging.getLogger("pipelines").setLevel(logging.ERROR)
