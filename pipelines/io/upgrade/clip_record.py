"""Migrate the hidden file that tracks which clips an annotation table lists.

Up to release 0.15, a generated table had two such files. `.drawn` was a CSV file of its rows as
first generated, and `.clips` (since release 0.12) a JSON index of the clips' digests. A table
written by the user had only `.clips`.
"""

import json
from collections.abc import Callable
from pathlib import Path

from pipelines.io.file_identity import digest_if_present
from pipelines.io.upgrade.formats import Json, check_format

_SETTINGS = ("gone", "recording_pattern", "class_folder")


def read_stored(
    path: Path, index_path: Path, table: Path, read_rows: Callable[[Path], Json]
) -> object:
    """Return the content of `.drawn` and `.clips` as one JSON object in the current format.

    `read_rows` returns a CSV file's rows, keyed by clip path.
    """
    content = path.read_bytes()
    if path == index_path or content.lstrip().startswith(b"{"):
        return json.loads(content)
    index = json.loads(index_path.read_bytes()) if index_path.exists() else {}
    check_format(index_path, index.get("format", 0), 0)
    # `pending` is an update of the table that a killed run left unfinished.
    pending = index.get("pending")
    if pending and pending["table_digest"] == digest_if_present(table):
        return index | {"clips": pending["clips"], "record": pending["record"]}
    rows = read_rows(path)
    first: Json = next(iter(rows.values()), {})
    record = {
        "splits": [*first][3 : [*first].index("gone")] if first else [],
        "rows": rows,
        "recording": first.get("recording_pattern", ""),
        "class_folder": int(first.get("class_folder") or 1) if first else None,
    }
    return index | {"record": record}


def _merge_index_and_rows(stored: Json, location: str) -> Json:
    record, index = stored.get("record", {}), stored.get("clips", {})
    rows, splits = record.get("rows", {}), record.get("splits", [])
    clips = []
    for path in dict.fromkeys([*rows, *index]):
        row, known = rows.get(path, {}), index.get(path, {})
        is_gone, cells = bool(row.get("gone")), known.get("cells", {})
        generated = {name: text for name, text in row.items() if name not in (*_SETTINGS, "video")}
        clip = {
            "path": path,
            "cells": generated | cells,
            "drawn": {name: row.get(name, "") for name in ("label", *splits) if row},
            "is_listed": bool(cells) if known else not is_gone,
            "is_excluded": bool(known and not cells and not is_gone),
            "is_absent": known.get("is_absent", False) if known else is_gone,
        }
        content = known.get("content", [""])
        if digest := content[0]:
            clip |= {
                "checksum": f"c{digest}",
                "contents": {location: content},
                "implied": known.get("implied", ["", "", ""]),
                "given_label": stored.get("given_labels", {}).get(digest, ""),
            }
        clips.append(clip)
    present = [row for row in rows.values() if not row.get("gone")]
    return {
        "clips": clips,
        "dropped": [name for name in splits if all(row.get(name) != "test" for row in present)],
        "unlisted": stored.get("unlisted", {}),
        "splits": splits,
        "recording": record.get("recording", ""),
        "class_folder": record.get("class_folder"),
    }


MIGRATIONS = (_merge_index_and_rows,)
