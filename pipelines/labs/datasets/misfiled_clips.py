"""Name the clips whose label contradicts their class folder. The table still decides."""

from collections.abc import Mapping
from pathlib import Path, PurePosixPath

from pipelines.io.errors import listed
from pipelines.labs.annotations.annotation_table import Rows, class_key, is_user_written
from pipelines.labs.datasets import known_clips

MAX_NAMED = 20


def register_given_labels(root: Path, table: Path, labels: Mapping[str, str]) -> None:
    """Record the labels that `motion label` has given against a folder, by the clips' content."""
    index = known_clips.read_index(root, table)
    in_folders = [clip for clip in labels if _folder_keys(clip)]
    given_labels = {**index.given_labels}
    for clip, content in known_clips.read_contents(root, in_folders, index).items():
        if class_key(labels[clip]) in _folder_keys(clip):
            given_labels.pop(content.digest, None)
        else:
            given_labels[content.digest] = labels[clip]
    if given_labels != index.given_labels:
        index.given_labels = given_labels
        known_clips.write_index(root, table, index)


def describe_misfiled(root: Path, table: Path, rows: Rows) -> list[str]:
    """Return a warning about the clips in another class's folder, such as rear/2.mp4 as groom."""
    labels = {clip: class_key(row["label"]) for clip, row in rows.items() if row["label"]}
    classes = {*labels.values()}
    in_class_folders = [clip for clip in labels if _folder_keys(clip) & classes]
    suspects = [clip for clip in in_class_folders if labels[clip] not in _folder_keys(clip)]
    # In a user's table, the folders 1/ and 2/ may be cameras, although the classes are 1 and 2 too.
    if not suspects or (is_user_written(table) and 2 * len(suspects) >= len(in_class_folders)):
        return []
    index = known_clips.read_index(root, table)
    misfiled = []
    for clip, content in known_clips.read_contents(root, suspects, index).items():
        given = class_key(index.given_labels.get(content.digest, ""))
        is_renamed = given and given not in classes  # Its class has another name now.
        if given != labels[clip] and not is_renamed:
            misfiled.append(f"{clip} (label {rows[clip]['label']})")
    if not misfiled:
        return []
    return [
        f"These clips are in another class's folder, and keep their label in {table}: "
        f"{listed(misfiled, MAX_NAMED)}. If a label is wrong, correct it. If it is right, nothing "
        "needs to be done; moving the clip to its class's folder ends this warning"
    ]


def _folder_keys(clip: str) -> set[str]:
    """Return the names of a clip's folders as class keys; none if it is outside the root."""
    if clip.startswith("../") or Path(clip).is_absolute():
        return set()
    return {*map(class_key, PurePosixPath(clip).parts[:-1])}
