"""Digests of what a job reads from its input files."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pipelines.io.atomic import digest_of, file_digest
from pipelines.io.errors import ContractError
from pipelines.io.former_outputs import digest_path
from pipelines.io.parquet import table_digest
from pipelines.io.provenance import sampled_digest


def content_digest(paths: Iterable[Path]) -> str:
    return digest_of(" ".join(map(_digest, paths)).encode())


def _digest(path: Path) -> str:
    if path.suffix == ".parquet":
        with suppress(ContractError):  # The command that reads a damaged table explains it.
            return table_digest(path)
    if path.match("shard-*.h5") and digest_path(path).is_file():
        # Hashing a shard's gigabytes would keep a GPU waiting, and its own inputs determine it.
        return digest_path(path).read_text("utf-8") + sampled_digest(path)
    return file_digest(path)
