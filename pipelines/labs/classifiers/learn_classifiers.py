"""Command: train and test all feature classifiers of a small dataset in one process.

Training one classifier takes less time than starting Python. Each classifier gets the same files as
from a `classify_videos` job. A list of all files' digests is written last.
"""

from functools import cache
from pathlib import Path
from typing import Any

import msgspec

from pipelines.io.command import Arguments, Files, Output, filled, run
from pipelines.io.features_store import read_features
from pipelines.io.progress import Progress
from pipelines.labs.classifiers import classify_videos, compare_motion
from pipelines.labs.classifiers.run_list import write_run_list
from pipelines.video.datasets import report_overlap, select_source


class Run(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    settings: dict[str, Any]  # Arguments of `ClassifyVideos`.
    out: str  # Path of the predictions.
    sees_looks: bool
    source: tuple[select_source.PartConfig, ...] = ()  # Unlabelled videos for self-training.


class LearnClassifiers(Arguments, kw_only=True):
    runs: tuple[Run, ...]
    overlap_settings: dict[str, Any]  # Arguments of `ReportOverlap`.
    manifest: Path
    source_manifests: Files  # One manifest per dataset of unlabelled videos.
    features: Files
    source_features: Files = ()
    looks: Files = ()
    looks_encoder: Path | None = None
    out: Output
    overlap: Output


def main(args: LearnClassifiers) -> None:
    manifests = {"target": args.manifest, "sources": args.source_manifests, "out": args.overlap}
    report_overlap.main(filled(report_overlap.ReportOverlap, args.overlap_settings | manifests))
    source, matches = (args.out.with_name(name) for name in (".source.parquet", ".matches.h5"))

    @cache
    def compared_motion() -> Path:
        everything = tuple(dict.fromkeys([*args.features, *args.source_features]))
        compare_motion.main(compare_motion.CompareMotion(everything, matches))
        return matches

    read_once = cache(lambda *paths: [*read_features(*paths)])
    with Progress("learn", len(args.runs), "classifiers") as progress:
        for planned in args.runs:
            files: dict[str, Any] = {"manifest": args.manifest, "features": args.features}
            files |= {"out": planned.out, "model": Path(planned.out).with_suffix(".safetensors")}
            if planned.source:
                parts = args.source_manifests, planned.source, source
                select_source.main(select_source.SelectSource(*parts))
                files |= {"source": source, "source_features": args.source_features}
                files["matches"] = compared_motion()
            if planned.sees_looks:
                files |= {"looks": args.looks, "looks_encoder": args.looks_encoder}
            arguments = filled(classify_videos.ClassifyVideos, planned.settings | files)
            classify_videos.classify(arguments, read_once)
            progress.advance()
    source.unlink(missing_ok=True)
    matches.unlink(missing_ok=True)
    write_run_list(args.out, [planned.out for planned in args.runs], [args.manifest])


if __name__ == "__main__":
    run(main, LearnClassifiers)
