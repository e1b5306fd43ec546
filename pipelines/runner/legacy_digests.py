"""Legacy (0.12 and earlier): record the inputs of finished jobs, so that they can be reused.

Release 0.11 recorded no digest, and 0.12's can't be checked once the frames are deleted. A job has
read today's inputs if none has changed since it finished, so their digest can still be recorded.
"""

import math
import os
from collections.abc import Container, Iterable
from contextlib import suppress
from functools import cache
from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.io.content import identity
from pipelines.io.file_identity import file_digest
from pipelines.io.forcing import is_shard, shard_tokens
from pipelines.io.former_outputs import INPUTS, RESULTS, digest_path
from pipelines.plan.job import Snakemake
from pipelines.runner.job_inputs import inputs_digest, is_training, read_inputs

UNKNOWN = math.inf
FRAMES = RESULTS / "frames"


class Adoption:
    """A view of the finished jobs of `rules`, which holds until one of them is started again."""

    def __init__(self, workflow: Snakemake, rules: Container[Snakemake]) -> None:
        self._workflow, self._rules = workflow, rules
        self._identify = cache(identity)
        self._unchanged_since = cache(self._find_unchanged_since)

    def adopt(self, jobs: Iterable[Snakemake]) -> None:
        for job in jobs:
            if Path(job.output[0]).exists() and not _record_of(job).exists():
                self._unchanged_since(job)

    def _find_unchanged_since(self, job: Snakemake) -> float:
        """Return the time since which a job's outputs have had their content; record its inputs."""
        output = Path(job.output[0])
        if not output.exists() and not is_shard(output):
            return UNKNOWN
        if not _record_of(job).exists():
            self._record(job)
        computed = _modified(_record_of(job))
        if computed != UNKNOWN and (output.is_relative_to(FRAMES) or not output.exists()):
            # Such a shard is made again whenever it is needed, with the same content.
            return min(computed, max(self._input_times(job).values()))
        return computed

    def _input_times(self, job: Snakemake) -> dict[Path, float]:
        times = {path: _modified(path) for path in read_inputs(job.input)}
        for producer, files in self._workflow.dag.dependencies[job].items():
            if producer.rule in self._rules:
                for path in times.keys() & map(Path, files):
                    times[path] = self._unchanged_since(producer)
        return times

    def _record(self, job: Snakemake) -> None:
        finished, times = min(map(_modified, job.output)), self._input_times(job)
        if UNKNOWN in times.values() or shard_tokens(times):
            return
        if all(time <= finished or self._has_read(job, path) for path, time in times.items()):
            record = digest_path(Path(job.output[0]), INPUTS)
            write_text(record, inputs_digest(job.input, job.params, self._identify))
            with suppress(OverflowError, PermissionError):  # No output is left; a network drive.
                os.utime(record, (finished, finished))

    def _has_read(self, job: Snakemake, path: Path) -> bool:
        """Compare with Snakemake's checksum, since a table may have been written again."""
        checksums = self._workflow.persistence.input_checksums(job, path.as_posix())
        if None in checksums or not path.exists():
            return False
        return bool(checksums == {f"sha256:{file_digest(path)}"})


def _record_of(job: Snakemake) -> Path:
    """Return the file whose time is that of a job's result. 0.12's trainings need no other."""
    output = Path(job.output[0])
    if is_training(job.rule) and digest_path(output).exists():
        return digest_path(output)
    return digest_path(output, INPUTS)


def _modified(path: str | Path) -> float:
    try:
        return Path(path).stat().st_mtime
    except FileNotFoundError:
        return UNKNOWN
