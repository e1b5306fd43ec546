"""Former outputs of a job, kept as hard links in results/former/ before Snakemake deletes them.

A job records a digest of what it has read. If it is started again and gets the digest of a former
version, it restores that version instead of computing it ("early cutoff" in build systems).
"""

import filecmp
import os
import shutil
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from pipelines.io.atomic import atomic_path, write_text

RESULTS = Path("results")
FORMER = RESULTS / "former"
# Each former version of a job's outputs is in a folder named after the time when the job finished.
VERSION_FORMAT, VERSION_PATTERN = "%Y-%m-%d_%H%M%S", "????-??-??_??????"
# Suffixes of the files that are kept with a job's former outputs. `INPUTS` holds the digest of all
# the job's inputs, and `DIGEST` holds the digest of only the videos and labels that a training
# used.
INPUTS, DIGEST, LOG, BENCHMARK = ".inputs", ".digest", ".log", ".benchmark"
RECORDS = INPUTS, DIGEST


def digest_path(output: Path, kind: str = DIGEST) -> Path:
    """Return the hidden file beside a job's first output that holds the digest of its inputs."""
    return output.with_name(f".{output.name}{kind}")


class FormerOutputs:
    """The former versions of one job's outputs. Outputs outside results/ are not kept."""

    def __init__(self, outputs: Iterable[str | Path]) -> None:
        self._outputs = [Path(output) for output in outputs]
        self._first = self._outputs[0]

    @property
    def _base(self) -> Path:
        return Path(os.path.commonpath([output.parent for output in self._outputs]))

    @property
    def _folder(self) -> Path:
        return FORMER / self._first.relative_to(RESULTS).with_suffix("")

    def versions(self) -> list[Path]:
        if not self._first.is_relative_to(RESULTS):
            return []
        return sorted(self._folder.glob(VERSION_PATTERN))

    def record(self, digest: str, kind: str = DIGEST) -> None:
        """Store the digest of the inputs from which the current outputs were made."""
        if self._first.is_relative_to(RESULTS):
            write_text(digest_path(self._first, kind), digest)

    def forget(self) -> None:
        for kind in RECORDS:
            digest_path(self._first, kind).unlink(missing_ok=True)

    def keep(self, reports: Mapping[str, Path], is_network: bool, may_copy: bool = False) -> None:
        """Keep the job's current outputs as a former version, with `reports` such as its `LOG`.

        If the job trains a network, its whole folder is kept, with training curves and intermediate
        checkpoints. On a file system without hard links, networks are copied, and shards are kept
        only if `may_copy`.
        """
        finished = time.localtime(self._first.stat().st_mtime)
        version = self._folder / time.strftime(VERSION_FORMAT, finished)
        files = self._base.rglob("[!.]*") if is_network else self._outputs
        for file in filter(Path.is_file, files):
            kept = version / file.relative_to(self._base)
            if _link(file, kept):
                continue
            if not (is_network or may_copy):
                remove_version(version)
                return
            _copy(file, kept)
        copied = dict(reports)
        if all(output.is_file() for output in self._outputs):
            # Copy the digest files last, since they mark the version as complete.
            copied |= {kind: digest_path(self._first, kind) for kind in RECORDS}
        for name, file in copied.items():
            with suppress(FileNotFoundError):
                _copy(file, version / name)

    def recorded(self, kind: str) -> dict[str, Path]:
        """Map each input digest (`kind` is `INPUTS` or `DIGEST`) to its latest complete version."""
        files = [Path(kind), *(output.relative_to(self._base) for output in self._outputs)]
        return {
            (version / kind).read_text("utf-8"): version
            for version in self.versions()
            if all((version / file).is_file() for file in files)
        }

    def find(self, digest: str, kind: str = DIGEST) -> Path | None:
        return self.recorded(kind).get(digest)

    def restore(self, version: Path) -> None:
        for file in filter(Path.is_file, version.rglob("[!.]*")):
            output = self._base / file.relative_to(version)
            if not _link(file, output):
                _copy(file, output)
        for kind in RECORDS:
            with suppress(FileNotFoundError):
                _copy(version / kind, digest_path(self._first, kind))

    def prevent_reuse(self) -> None:
        for version in self.versions():
            for kind in RECORDS:
                (version / kind).unlink(missing_ok=True)

    def remove_restored(self) -> None:
        """Remove the former version whose input digest equals that of the current outputs."""
        for kind in RECORDS:
            with suppress(FileNotFoundError):
                if version := self.find(digest_path(self._first, kind).read_text("utf-8"), kind):
                    remove_version(version)

    def remove_duplicates(self) -> None:
        """Remove the former versions whose files are identical to the job's current outputs."""
        for version in self.versions():
            pairs = [(output, version / output.relative_to(self._base)) for output in self._outputs]
            with suppress(OSError):  # An unfinished job has no outputs to compare.
                if all(filecmp.cmp(*pair) for pair in pairs):
                    remove_version(version)


def list_former_models(project: Path = Path()) -> list[Path]:
    """Return the weight files of the former versions of a project's exported models."""
    return sorted((project / FORMER).glob(f"*/*/{VERSION_PATTERN}/model.*"))


def original_stem(version: Path) -> Path:
    """Return the path in results/ from which a former version came, without its suffix."""
    return RESULTS / version.parent.relative_to(FORMER)


def remove_version(version: Path) -> None:
    shutil.rmtree(version, ignore_errors=True)
    with suppress(OSError):  # `removedirs` fails at the first parent that is not empty.
        os.removedirs(version.parent)


def _link(source: Path, target: Path) -> bool:
    """Make a hard link, and return whether the file system allows it."""
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
        target.unlink(missing_ok=True)
        target.hardlink_to(source)
    except OSError:
        return False
    return True


def _copy(source: Path, target: Path) -> None:
    """Copy a file and its modification time, which tells when the job that wrote it ran."""
    status = source.stat()
    with atomic_path(target) as partial:
        shutil.copyfile(source, partial)
        with suppress(PermissionError):  # Some network drives refuse to set file times.
            os.utime(partial, ns=(status.st_atime_ns, status.st_mtime_ns))
