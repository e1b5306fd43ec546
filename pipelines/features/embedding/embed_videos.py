"""Embed videos into a table or a folder, which keeps what it has and computes only what is new."""

import json
import shutil
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import repeat
from pathlib import Path
from typing import Any, NamedTuple, Protocol

from pipelines.features.encoders.encoder import Embedding, Encoder, Unusable, usable
from pipelines.features.encoders.encoder_description import Description
from pipelines.features.encoders.windows import num_parts
from pipelines.io.errors import (
    RECORDING_ERRORS,
    ConfigError,
    MachineError,
    PipelineError,
    UnreadableVideoError,
)
from pipelines.io.file_identity import digest_of
from pipelines.io.progress import Progress, reported
from pipelines.video.video_versions import Version, status_of, version_of

# A function that yields a video's rows, starting at the given index.
RowSource = Callable[[int], Iterable[Embedding]]


class Request(NamedTuple):
    """What all rows of an output have in common."""

    encoder: Encoder[Any]
    every: float | None = None
    shown: float | None = None

    def segments(self) -> dict[str, float | None]:
        window = self.every and max(self.every, self.shown or self.encoder.window_seconds)
        return {"every_seconds": self.every, "window_seconds": window}

    def check(self, output: Path, description: Description, values: Mapping[str, Any]) -> None:
        """Refuse an output of another encoder, or with other `values` than this request has."""
        ours = self.encoder.description
        expected = self.segments() | self.encoder.class_settings
        differences = [
            f"{key} {json.dumps(expected[key])}, found {json.dumps(value)}"
            for key, value in values.items()
            if expected.get(key, value) != value
        ]
        if not ours.is_comparable(description):
            differences = [f"the model {ours.name}, found {ours.name_of_other(description)}"]
        if differences:
            raise ConfigError(
                f"{output}: expected features with {differences[0]}. They can't be mixed: give the "
                "same MODEL, --every and --shown, choose another -o, or delete this one"
            )

    def as_record(self) -> dict[str, Any]:
        """Return what each row of a table records."""
        values = self.segments() | self.encoder.class_settings
        return self.encoder.description.as_record() | {"request": values}

    def key(self, content: str = "") -> str:
        """Hash this request, and optionally the digest of a video."""
        description = self.encoder.description
        facts = description.digest, description.settings, self.encoder.class_settings
        return digest_of(json.dumps([*facts, self.segments(), content]).encode())[:16]


class Output(Protocol):
    path: Path
    request: Request

    def stored_version(self, video: str) -> Version:
        """Return the version that a video's stored rows come from; an empty one without rows."""

    def reuse(self, video: str, version: Version) -> bool:
        """Give a video the stored rows of this content, under any name; False if there are none."""

    def save(self, video: str, version: Version, rows: RowSource) -> None:
        """Replace a video's rows. If this is interrupted, the next call goes on from there."""

    def discard(self, video: str) -> None:
        """Remove the rows of a video that was replaced by an unreadable one."""


def embed_into(
    output: Output, videos: Sequence[str], num_threads: int | None = None
) -> dict[str, PipelineError]:
    """Bring the videos' rows up to date; return the error of each video that can't be embedded.

    A `MachineError` among them is no fault of its video: save the other rows, and then raise it.
    """
    encoder, every, shown = output.request
    pending = [
        video
        for video in reported(videos, f"comparing videos with {output.path}")
        if output.stored_version(video).status != (status_of(video) or None)
    ]
    sizes = {video: num_parts(Path(video), every) for video in pending} if every else {}
    progress = Progress(
        "videos", sum(sizes.values()) or len(pending), "segments" if every else "videos"
    )
    versions: dict[str, Version] = {}

    def changed_videos() -> Iterator[str]:
        for video in pending:
            version = version_of(video, output.stored_version(video))
            if version.digest and output.reuse(video, version):
                progress.advance(sizes.get(video, 1))
            else:
                versions[video] = version
                yield video

    def rows(video: str, whole: Embedding | Unusable | None, first: int) -> Iterator[Embedding]:
        progress.advance(first)
        segments = encoder.results([video], every, shown, num_threads, {video: first})
        for index, result in enumerate([whole] if whole else segments):
            progress.advance()
            row = usable(result)
            if every and not index:
                _check_space(output.path, video, (sizes[video] - first) * row.embedding.nbytes)
            yield row
        _check_unchanged(video, versions[video])

    # Whole videos are embedded in parallel; of a recording, its segments are.
    results = encoder.results(changed_videos(), num_threads=num_threads)
    work = zip(changed_videos(), repeat(None)) if every else ((row.video, row) for row in results)
    problems: dict[str, PipelineError] = {}
    with progress:
        for video, whole in work:
            try:
                output.save(video, versions[video], partial(rows, video, whole))
            except (*RECORDING_ERRORS, MachineError) as error:
                problems[video] = error.with_traceback(None)
                if versions[video].digest and not isinstance(error, MachineError):
                    output.discard(video)
            del versions[video]
    return problems


def _check_unchanged(video: str, version: Version) -> None:
    if version_of(video, version).digest not in ("", version.digest):
        raise UnreadableVideoError("unreadable", f"{video} has changed while it was embedded")


def _check_space(output: Path, video: str, needed_bytes: int) -> None:
    free_bytes = shutil.disk_usage(output if output.is_dir() else output.parent).free
    if needed_bytes > free_bytes:
        raise MachineError(
            f"{video}: its features need {needed_bytes / 1e9:.3g} GB, but the disk of {output} has "
            f"{free_bytes / 1e9:.3g} GB free. Free space, or choose a longer --every"
        )
