"""The record of what a user has forced, as after the repair of a faulty library.

A forced job has a request until it has finished, so that a later run computes it if this one is
interrupted.

A shard is identified by its inputs, since hashing its gigabytes would keep a GPU waiting. Forcing
may give it other content from the same inputs, so it then gets a token, which the shards derived
from it inherit. Tokens are part of the digests of its readers. They are stored outside the shard's
folder: deleting that must not bring back the networks from before the repair.
"""

import uuid
from collections.abc import Iterable
from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.io.file_identity import digest_of
from pipelines.io.former_outputs import RESULTS

REQUESTS, TOKENS = RESULTS / "settings/forced_jobs", RESULTS / "settings/forced_shards"
SHARD_PATTERN = "shard-*.h5"


def request_path(output: str) -> Path:
    """Return the request of the job with this first output."""
    return REQUESTS / f"{digest_of(Path(output).as_posix().encode())[:16]}.txt"


def is_shard(path: Path) -> bool:
    return path.match(SHARD_PATTERN) and path.is_relative_to(RESULTS)


def new_token() -> str:
    return uuid.uuid4().hex


def shard_tokens(paths: Iterable[Path]) -> list[str]:
    return _read(tokens_path(path) for path in paths if is_shard(path))


def folder_tokens(folders: Iterable[Path]) -> list[str]:
    """Return the tokens of all shards that these folders have had, whatever their number."""
    patterns = [folder / SHARD_PATTERN for folder in folders if folder.is_relative_to(RESULTS)]
    paths = map(tokens_path, patterns)
    return _read(file for path in paths for file in path.parent.glob(path.name))


def add_tokens(shard: Path, tokens: Iterable[str]) -> None:
    former = shard_tokens([shard])
    if (merged := sorted({*former, *tokens})) != former:
        write_text(tokens_path(shard), "\n".join(merged))


def tokens_path(shard: Path) -> Path:
    return TOKENS / shard.relative_to(RESULTS).with_suffix(".txt")


def _read(files: Iterable[Path]) -> list[str]:
    texts = (file.read_text("utf-8") for file in files if file.is_file())
    return sorted({token for text in texts for token in text.split()})
