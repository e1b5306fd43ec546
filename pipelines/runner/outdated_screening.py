"""Check whether a finished job left out the videos that today's search for test footage does."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from pipelines.io.command import filled
from pipelines.io.errors import DatasetError, MachineError
from pipelines.io.features_store import FeatureStore
from pipelines.io.file_identity import file_digest
from pipelines.io.parquet import read_stamp
from pipelines.labs.classifiers.unlabelled_clips import ClipFolder, UnlabelledUse, screen
from pipelines.papers.evaluation.prediction_store import read_predictions
from pipelines.runner.datasets.catalog import list_videos
from pipelines.runner.datasets.select_split import ListedVideo
from pipelines.video.datasets.listing_cache import read_cache, write_cache
from pipelines.video.datasets.manifest import EXCLUDED, WITHHELD, read_manifest
from pipelines.video.datasets.select_source import SelectSource, read_source, select_videos
from pipelines.video.probed_files import read_list

Values = Mapping[str, Any]
ROLE_CHANGES = {"train", WITHHELD}, {"unlabelled", EXCLUDED}


def is_screening_outdated(rule: str, inputs: Values, run: Values) -> bool:
    """Repeat the screening of a `run`, which has `settings` and `out`; the answer is cached."""
    name, key = f"screening/{file_digest(Path(run['out']))}", ascii(run)
    if (is_outdated := read_cache("", name, key, bool)) is None:
        by_rule = dict.fromkeys(["build_manifest", "select_split"], _roles_differ)
        differs = _source_differs if rule == "select_source" else by_rule.get(rule, _pool_differs)
        try:
            is_outdated = differs(inputs, run)
        except DatasetError, MachineError:  # No video remains, or one has gone. The job says which.
            return True
        write_cache("", name, key, is_outdated)
    return is_outdated


def _roles_differ(_: Values, run: Values) -> bool:
    """Return whether a manifest withholds other clips from training than today's listing."""
    settings, manifest = run["settings"], read_manifest(Path(run["out"]))
    if "split" in settings:
        rows = read_list(Path(settings["videos"]), ListedVideo)
        listed = {row.video_id: {settings["split"]: row.role} for row in rows}
    else:
        videos = list_videos(settings["dataset"], settings["entry"]).videos
        listed = {video.video_id: dict(video.roles) for video in videos}
    return any(
        {role, listed.get(video.video_id, {}).get(split)} in ROLE_CHANGES
        for video in manifest
        for split, role in video.roles.items()
    )


def _source_differs(inputs: Values, run: Values) -> bool:
    files = {name: [*paths] for name, paths in inputs.items() if name != "settings"}
    args = filled(SelectSource, run["settings"] | files | {"out": str(run["out"])})
    return select_videos(args).keys() != read_source(args.out).keys()


def _pool_differs(inputs: Values, run: Values) -> bool:
    """Compare the number of excluded clips, since a classifier doesn't record which they are."""
    settings, out = run["settings"], Path(run["out"])
    manifest, split = read_manifest(Path(inputs["manifest"])), settings["split"]
    held_out = {video.video_id for video in manifest if video.roles.get(split) == "test"}
    held_out.update(read_predictions(out)["video_id"])  # The validation clips, if it has any.
    if "source" in run:
        source = {"manifests": [*inputs["source_manifests"]], "parts": run["source"], "out": ""}
        pool = select_videos(filled(SelectSource, source))
    else:
        pool = read_source(Path(inputs["source"]))
    features = inputs["source_features"]
    if "source_motion" in inputs:  # A teacher labels more clips than it is trained on.
        features, out = inputs["source_motion"], out.with_name("targets.parquet")
    folders = msgspec.convert(settings["clip_folders"], tuple[ClipFolder, ...])
    sample = FeatureStore([*map(Path, features)]).video_ids & pool.keys()
    excluded = screen(sample, manifest, split, held_out, folders).excluded
    return len(excluded) != UnlabelledUse.of_stamp(read_stamp(out)).num_excluded
