"""Command `motion runs`: list tested runs by method, with the settings that differ between them."""

import re
import time
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from statistics import fmean
from typing import NamedTuple

from pipelines.features.evaluation.metrics import recall_percent
from pipelines.io.errors import ConfigError, ContractError, check_one_of
from pipelines.io.file_identity import digest_of
from pipelines.papers.evaluation.prediction_store import read_predictions, read_retrieved
from pipelines.papers.training.history_remarks import history_remarks
from pipelines.papers.training.history_store import read_history
from pipelines.runner.plan.evaluation import FOLDER
from pipelines.runner.plan.key_names import config_key, stages_behind
from pipelines.runner.plan.stage import ADDRESS, CODE_FOLDER, Stage, Stages, hashed_settings
from pipelines.settings.sections import canonical

MEASURES = {"test.parquet": "top-1", "retrieval.parquet": "R@1"}
MAX_VALUE_LENGTH = 90


class StoredRun(NamedTuple):
    path: Path
    score: float
    settings: dict[str, str]  # Keyed by STAGE.KEY, such as `fit_clusters.kmeans.num_clusters`.
    names: dict[str, str]  # The key in config.yaml of each setting, if it has one.
    details: list[str]


def list_runs(methods: Collection[str]) -> Iterator[str]:
    """Yield the lines of the listing, for all methods if `methods` is empty."""
    paths = [path for name in MEASURES for path in Path(FOLDER).glob(f"*/*/*/seed*/{name}")]
    paths = [path for path in paths if ADDRESS.fullmatch(path.parts[2])]
    if not paths:
        raise ConfigError(
            f"found no tested run in {FOLDER}; change to the folder where you trained"
        )
    for method in methods:
        check_one_of("method", method, sorted({path.parts[3] for path in paths}))
    stages, groups = Stages(), defaultdict(list)
    for path in sorted(paths, key=lambda path: path.stat().st_mtime):
        address, method = path.parts[2:4]
        if methods and method not in methods:
            continue
        upstream = _upstream(stages, address)
        try:
            details = [text for stage in upstream.values() if stage for text in _details(stage)]
            settings, names = _all_settings(upstream, dict(stages_behind(stages, path.as_posix())))
            run = StoredRun(path, _score(path), settings, names, details)
        except ContractError as error:
            yield f"Not listed: {error}"
        else:
            groups[f"{method}, {MEASURES[path.name]} in %"].append(run)
    for title in sorted(groups):
        yield title
        yield from _variants(groups[title])


def _score(path: Path) -> float:
    if path.name == "test.parquet":
        predictions = read_predictions(path)
        return 100 * float((predictions["label"] == predictions["predicted"]).mean())
    queries = read_retrieved(path)
    return recall_percent([*map(list, queries["neighbour_labels"])], [*queries["label"]], 1)


def _variants(runs: list[StoredRun]) -> Iterator[str]:
    keys = sorted({key for run in runs for key in run.settings})
    # Ignore stages that only some runs have; the next stage's inputs already show that difference.
    keys = [key for key in keys if len({_value(run, key) for run in runs} - {""}) > 1]
    names = {key: name for run in runs for key, name in run.names.items()}
    variants = defaultdict(list)
    for run in runs:
        variants[canonical(run.settings)].append(run)
    for same in variants.values():
        yield f"  {fmean(run.score for run in same):.1f}, the mean of {len(same)}"
        yield from dict.fromkeys(
            f"    {names.get(key) or key}: {_value(same[0], key) or 'no such stage'}"
            for key in keys
        )
        for run in sorted(same, key=lambda run: run.path.parts[4:]):
            tested = time.strftime("%Y-%m-%d %H:%M", time.localtime(run.path.stat().st_mtime))
            yield f"    {run.score:5.1f}  {tested}  {run.path.parent.as_posix()}"
        yield from dict.fromkeys(f"    {text}" for run in same for text in run.details)


def _details(stage: Stage) -> Iterator[str]:
    if (code := Path(stage.folder, CODE_FOLDER)).is_dir():
        yield f"code: {code.as_posix()}"
    for path in sorted(Path(stage.folder).rglob("history.parquet")):
        for predicate in history_remarks(read_history(path)):
            yield f"{path.parent.as_posix()} {predicate}"


def _value(run: StoredRun, key: str) -> str:
    return run.settings.get(key, "unset") if key.partition(".")[0] in run.settings else ""


def _upstream(stages: Stages, last_address: str) -> dict[str, Stage | None]:
    """Return a stage and all upstream ones by content hash, breadth first; None if deleted."""
    upstream, waiting = dict[str, Stage | None](), [last_address]
    for address in waiting:
        if address in upstream:
            continue
        try:
            upstream[address] = stage = stages[address]
        except ConfigError:
            upstream[address] = None
        else:
            waiting += ADDRESS.findall(canonical(stage.made_from))
    return upstream


def _all_settings(
    upstream: Mapping[str, Stage | None], methods: Mapping[Stage, str]
) -> tuple[dict[str, str], dict[str, str]]:
    settings, names, counts = dict[str, str](), dict[str, str](), Counter[str]()
    for address, stage in upstream.items():
        if stage is None:
            settings["missing upstream stage"] = address
            continue
        counts[stage.command] += 1
        name = stage.command + (f"#{count}" if (count := counts[stage.command]) > 1 else "")
        settings[name] = stage.version
        for key, text in _flattened(name, hashed_settings(stage.settings)).items():
            settings[key] = text
            names[key] = config_key(stage, key.partition(".")[2], methods[stage])
        settings |= _flattened(f"{name}.inputs", stage.made_from)
        # Drop the digest of a custom method's options, since the options themselves are listed.
        settings.pop("pretrain_own.inputs.content", None)
        for code in stage.code.values() if "backbone" in stage.settings else ():
            for file, text in code["files"].items():
                settings[f"{name}.{file}"] = f"sha256 {digest_of(text.encode())[:8]}"
    return settings, names


def _flattened(key: str, value: object) -> dict[str, str]:
    """Flatten a value to dotted keys, omitting or masking seeds, splits and content hashes."""
    if isinstance(value, dict):
        entries = (_flattened(f"{key}.{name}", entry) for name, entry in value.items())
        return {path: text for entry in entries for path, text in entry.items()}
    if key.partition(".")[2] in ("seed", "split"):
        return {}
    text = value if isinstance(value, str) and value else canonical(value)
    text = re.sub(r"\b(seed|split)\d+", r"\1*", ADDRESS.sub("*", text))
    return {
        key: text if len(text) <= MAX_VALUE_LENGTH else f"sha256 {digest_of(text.encode())[:8]}"
    }
