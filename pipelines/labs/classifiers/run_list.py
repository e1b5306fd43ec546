"""The declared output of `learn_classifiers`: its files with their digests, as `sha256sum` lists.

Later jobs read these files, but Snakemake compares only this list. It must change whenever they do.
"""

from collections.abc import Iterable
from pathlib import Path

from pipelines.io.atomic import write_text
from pipelines.io.file_identity import file_digest


def write_run_list(path: Path, predictions: Iterable[str], manifests: Iterable[Path] = ()) -> None:
    files = [*manifests]
    for name in predictions:
        files += [Path(name), Path(name).with_suffix(".safetensors")]
    lines = [f"{file_digest(file)}  {file.as_posix()}\n" for file in files if file.is_file()]
    write_text(path, "".join(lines))


def may_be_stale(model: Path, run_list: Path) -> bool:
    """Legacy (0.11): return whether a list without digests was written after a model's export."""
    if not model.is_file() or not run_list.is_file():
        return False
    has_digests = not run_list.read_bytes().startswith(b"results/")
    return not has_digests and run_list.stat().st_mtime_ns > model.stat().st_mtime_ns


def add_digests(run_list: Path) -> None:
    """Legacy (0.11): complete a list of paths, which repeats the export but fits nothing."""
    write_run_list(run_list, run_list.read_text("utf-8").splitlines())
