"""The order in which a table's jobs start, so that its scores come as early as they can.

Tests run first. All other network jobs follow by split, seed and label subset, and then by row.
A paper's method and its baseline precede the other rows.
"""

from collections.abc import Sequence

from pipelines.runner.plan.job import Wildcards
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.planned_row import PlannedRow
from pipelines.runner.plan.stage import ADDRESS
from pipelines.settings.methods import PAPER_METHODS

# Snakemake priorities. Preprocessing has at most 10.
TEST_PRIORITY, TRAINING_PRIORITY = 300, 10
# The measures that a test job logs, and their names in the terminal.
LOGGED_MEASURES = {"top1": "top-1", "recall_1": "R@1", "map": "frame-mAP"}


def rank_runs(plan: Plan, rows: Sequence[PlannedRow]) -> None:
    """Rank each stage by the first run of a table that needs it."""
    leaders = {row["name"] for row in rows if row["method"] in ("random", *PAPER_METHODS)}
    leaders |= {row["gain_over"] for row in rows if row["name"] in leaders}
    runs = []
    for row in rows:
        splits = [*dict.fromkeys(run.split for run in row["runs"])]
        for run, retrieval in zip(row["runs"], row["retrievals"], strict=True):
            order = splits.index(run.split), run.seed, run.draw, row["name"] not in leaders
            runs.append((order, run.predictions or retrieval, run.source))
    for rank, (_, path, source) in enumerate(sorted(runs, key=lambda run: run[0])):
        for address in plan.stages.with_earlier(ADDRESS.findall(path)):
            # The pretrainings of several splits may share a hash, and differ only in their source.
            for key in (address, source), (address, ""):
                plan.ranks[key] = min(rank, plan.ranks.get(key, rank))


def training_priority(plan: Plan, wildcards: Wildcards) -> float:
    """Return a priority between 10 and 11. Outside of tables, fine-tuning precedes pretraining."""
    address, source = wildcards["stage"], wildcards.get("source", "")
    rank = plan.ranks.get((address, source), plan.ranks.get((address, "")))
    if rank is None:
        return TRAINING_PRIORITY + bool(wildcards.get("method"))
    return TRAINING_PRIORITY + 1 / (2 + rank)


def note_published(plan: Plan, rows: Sequence[PlannedRow], is_mean_of_splits: bool) -> None:
    """Store the published score that the terminal prints beside each run's."""
    prefix = "published at full size" + (", mean of splits" if is_mean_of_splits else "")
    for row in rows:
        measures = [measure for measure in LOGGED_MEASURES if measure in row["published"]]
        text = ", ".join(f"{LOGGED_MEASURES[key]} {row['published'][key]:g} %" for key in measures)
        paths = [*(run.predictions for run in row["runs"]), *row["retrievals"]]
        for address in ADDRESS.findall(" ".join(paths)) if text else ():
            plan.published_scores.setdefault(address, f"{prefix}: {text}")
