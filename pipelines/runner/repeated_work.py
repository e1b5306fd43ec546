"""Tell which finished work a run will repeat, and which settings have changed."""

import os
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

from pipelines.costs.durations import duration
from pipelines.io.errors import ConfigError, listed
from pipelines.plan.job import Snakemake
from pipelines.plan.stage import ADDRESS, NEW_SETTINGS, UNHASHED, Stage, Stages
from pipelines.settings.sections import as_yaml, canonical

# For repeated work that took less than this, only changed settings are worth a message.
LEAST_SECONDS = 600.0
MAX_KEYS, MAX_VALUES, MAX_VALUE_LENGTH = 24, 4, 80
# `learn_classifiers` derives these from its list of datasets; no user sets them.
DERIVED_KEYS = ("runs.source", "overlap_settings")


def describe_repeated_work(stages: Stages, jobs: Iterable[Snakemake]) -> str:
    """Return a warning if the jobs repeat finished work, or else ""."""
    before = _former_addresses(stages)
    seconds, reason = defaultdict[str, float](float), "its inputs have changed"
    changes = defaultdict[str, dict[str, None]](dict)
    for job in jobs:
        address = job.wildcards.get("stage", "")
        former = before.get(address, address)
        if former == address and not all(map(os.path.exists, job.output)):
            continue
        with suppress(OSError, ValueError, IndexError):
            measured = Path(str(job.benchmark).replace(address, former)).read_text("utf-8")
            seconds[job.rule.name] += float(measured.splitlines()[1].split()[0])
        if former != address:
            old, new = stages[former], stages[address]
            if old.version != new.version:
                reason = f"{job.rule.name} gives better results in this release"
            for key, change in _changed_settings(old, new):
                changes[f"{new.command}: {key}"][change] = None
    is_long = sum(seconds.values()) >= LEAST_SECONDS
    if not changes and not is_long:
        return ""
    lines = [f"  {key}: {listed([*changes[key]], MAX_VALUES)}" for key in sorted(changes)]
    if len(lines) > MAX_KEYS:
        lines[MAX_KEYS:] = [f"  and {len(lines) - MAX_KEYS} more"]
    reason = "these settings have changed:" if changes else f"{reason}."
    if is_long:
        longest = sorted(seconds, key=seconds.__getitem__, reverse=True)[:3]
        parts = ", ".join(f"{rule} {duration(seconds[rule])}" for rule in longest)
        lines.append(
            f"It took {duration(sum(seconds.values()))} before ({parts}). To keep using it, stop "
            "now (Ctrl-C) and add --rerun-triggers mtime input"
        )
    return "\n".join([f"Finished work will be recomputed, because {reason}", *lines])


def describe_unfrozen_work(jobs: Iterable[Snakemake]) -> str:
    """Return a warning if a frozen run has any training."""
    models = sorted(job.output[0] for job in jobs if job.output.get("history"))
    if not models:
        return ""
    return (
        f"This run is frozen, but has to train {listed(models, 1)}. A new row or seed gets the "
        "current settings, so after an edit it is not comparable with the finished ones."
    )


def _former_addresses(stages: Stages) -> dict[str, str]:
    """Return the hashes of the stored stages that this plan replaces, by their new hashes."""
    before: dict[str, str] = {}
    pairs = [
        (new, stages.last[call]) for call, new in stages.planned.items() if call in stages.last
    ]
    pairs += stages.replaced.items()
    while pairs:
        new, old = pairs.pop()
        if new == old or new in before:
            continue
        with suppress(ConfigError, ValueError):  # It never ran, or its folder was removed.
            if stages[old].command == stages[new].command:
                before[new] = old
                for key, value in stages[new].made_from.items():
                    inputs = canonical(value), canonical(stages[old].made_from.get(key))
                    pairs += zip(
                        ADDRESS.findall(inputs[0]), ADDRESS.findall(inputs[1]), strict=False
                    )
    return before


def _changed_settings(old: Stage, new: Stage) -> Iterator[tuple[str, str]]:
    """Yield each key that differs, with the text `old -> new`."""
    for key, *values in _differences(old.settings, new.settings, ""):
        texts = [*map(as_yaml, values)]
        if not any(map(ADDRESS.search, texts)):
            texts = [text if len(text) <= MAX_VALUE_LENGTH else "..." for text in texts]
            yield key.removeprefix("runs.settings.").removeprefix("recipe."), " -> ".join(texts)
    for name in old.code.keys() & new.code.keys() if "backbone" in new.settings else ():
        if old.code[name]["files"] != new.code[name]["files"]:
            yield name, "its code was edited"


def _differences(old: Any, new: Any, path: str) -> Iterator[tuple[str, Any, Any]]:  # noqa: ANN401
    if canonical(old) == canonical(new) or path in (*UNHASHED, *DERIVED_KEYS):
        return
    if isinstance(old, dict) and isinstance(new, dict):
        for key in sorted({*old, *new} - {"root"}):
            inner = f"{path}.{key}" if path else key
            former = NEW_SETTINGS.get(inner)
            yield from _differences(old.get(key, former), new.get(key, former), inner)
    elif path == "runs":  # Of `learn_classifiers`; the first stands for all.
        yield from _differences(old[0], new[0], path)
    else:
        yield path, old, new
