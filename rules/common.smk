# Definitions shared by all rules.
#
# `settings_of(FUNCTION)` is a JSON file with a job's settings, which that function in
# pipelines/runner/plan/ computes from the configuration.
#
# - `{stage}` in an output is a content hash of these settings and of the upstream stages, so other
#   settings give another folder. Within a folder, a job runs again only if an input file is newer.
# - A rule without `{stage}` has its settings file as an input, and runs again when that changes.
#
# `files(PATTERN)` fills a pattern with the job's wildcards and with `made_from` of its settings
# file, which holds the hashes of upstream stages. `{shard}`, unless it is a wildcard, expands to
# all shards. A placeholder without a value means that the job has no such input.
#
# `listed_by(FUNCTION, KEY)` is the paths that this function gives its `Stage` as `KEY=`.
#
# A rule's `shell` is one `python -m` command. pipelines/runner/jobs.py runs it without a shell and
# writes its output to the rule's `log`, so it can have no redirection, pipe or variable. A
# `localrule` finishes faster than a cluster would schedule it.

import sys
from pathlib import Path

# Not `workflow.basedir`, which is the importing project's folder if this workflow is a module.
ROOT = Path(str(workflow.current_basedir)).parent
is_clone = (ROOT / "pipelines").is_dir()
if is_clone:
    sys.path.insert(0, str(ROOT))

try:
    from pipelines.runner.snakemake_run import SnakemakeRun
except ModuleNotFoundError as error:
    logger.error(
        f"The Python of this Snakemake, {sys.executable}, lacks {error.name}. The workflow plans "
        "its jobs with its own packages, even with --sdm conda. In its clone, run `make setup` and "
        "`. .venv/bin/activate`, then repeat the command; that environment includes Snakemake."
    )
    raise SystemExit(1) from None

from pipelines.runner.costs import loader_memory, loader_workers, planned_work
from pipelines.runner.costs.hardware import count_workers
from pipelines.runner.costs.loader_workers import DEFAULT_WORKERS, MAX_WORKERS
from pipelines.io.provenance import project_folder, results_version
from pipelines.runner.plan import classifiers, data, evaluation, events, figures, flow, inference
from pipelines.runner.plan import (
    artifacts,
    downloads,
    exports,
    links,
    monitor,
    person_boxes,
    pretraining,
    runs,
    score_order,
    student,
    table_names,
    tables,
    training,
    trajectories,
    video,
    web_pages,
)
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.rules import Rules, stop, stopping, wildcard_patterns
from pipelines.runner.plan.table_targets import table_targets
from pipelines.runner.configuration import read_configuration
from pipelines.settings.load import read_settings

if not is_clone:
    # The rules are in the installed package, or at a URL.
    ROOT = project_folder()

if set("{}") & set(str(ROOT)):
    stop(f"{ROOT}: Snakemake takes braces in the project's path for wildcards; rename the folder")

with stopping():
    configuration = read_configuration(workflow, config)
    plan = Plan(
        read_settings(configuration.values, ROOT / "workflow"),
        ROOT / "workflow/tables",
        workflow.is_main_process,
        configuration.files,
        configuration.files_by_key,
    )
    patterns = wildcard_patterns(plan.tables, plan.settings.targets, plan.own_tables)
    planned = Rules(plan, workflow, checkpoints)
    session = SnakemakeRun(workflow, plan, planned, configuration)

settings_of, command_of, files = planned.settings_of, planned.command_of, planned.files
computed, uncompared, download_for = planned.computed, planned.uncompared, planned.download_for
listed_by = planned.listed_by
# A dataset's folder, as a parameter that Snakemake doesn't track: moving videos reruns nothing.
root = uncompared(Plan.root)

# For `--sdm conda`.
ENVIRONMENT = session.conda_recipe
COMPUTE = plan.settings.compute
# Memory in MB of a process that runs a network, excluding its data loader.
NETWORK_MB, RETRIEVAL_MB = 8000, 16000
# Further memory in MB of a flow job on a GPU, for PyTorch, CUDA and the batches in flight.
GPU_FLOW_MB = 6000


def loader_threads(mem_mb, processes=1, vectors_mb=lambda wildcards: 0, is_training=True):
    """Return `threads`: compute.num_threads, and one for each loader worker. See `memory`."""

    def workers(wildcards, share_mb):
        if session.cores.is_for_cluster and not is_training:
            return DEFAULT_WORKERS  # A short job would wait longer for more cores.
        loader_mb = share_mb - mem_mb - vectors_mb(wildcards)
        return loader_workers.affordable_workers(plan, wildcards.get("stage"), loader_mb)

    return session.cores.threads(processes, workers=workers)


NETWORK_THREADS = loader_threads(NETWORK_MB, is_training=False)
RETRIEVAL_THREADS = loader_threads(RETRIEVAL_MB, is_training=False)
TRAINING_THREADS = loader_threads(NETWORK_MB, COMPUTE["num_processes"])
# Threads of a CPU job that computes on all its cores, such as K-means.
CPU_THREADS = session.cores.threads(gpus=lambda wildcards: 0)


def memory(mem_mb, processes=1, vectors_mb=lambda wildcards: 0, has_loader=False):
    """Return the resource `mem_mb`, which grows with each retry.

    `vectors_mb` is what each process needs in addition to `mem_mb`.
    """

    def total_mb(wildcards, threads, attempt, rulename):
        loader = loader_memory.of_stage(plan, wildcards.get("stage") if has_loader else None)
        num_workers = count_workers(COMPUTE, threads, processes) if has_loader else 0
        first_mb = processes * (mem_mb + loader.total_mb(num_workers) + vectors_mb(wildcards))
        if validation_mb := processes * loader.validation_mb(num_workers):
            # Cap the memory for validation workers at one GPU's share of the node, since they are
            # short-lived and their need is overestimated.
            share_mb = int(processes * session.cores.memory_mb_per_process(rulename, processes))
            first_mb = max(first_mb - validation_mb, min(first_mb, share_mb or first_mb))
        limit_mb = session.cores.max_retry_mb(rulename, num_workers)
        return max(first_mb, min(first_mb * attempt, limit_mb))

    return total_mb


def growing(mem_mb, runtime, gpus=0, **more):
    """Return a job's resources; `gpus` is a number or a function of the wildcards.

    On a cluster, a job gets more than `runtime` if its forecast needs that.
    """
    default_mb = memory(mem_mb, **more)
    resources = session.cluster.resources(runtime, gpus, session.needed_minutes)
    # The user's `mem_mb` in compute.gpu_resources; None for a job without a GPU, such as DIS flow.
    gpu_job_mb = resources.pop("mem_mb", lambda wildcards: None)

    def total_mb(wildcards, threads, attempt, rulename):
        configured_mb = gpu_job_mb(wildcards)
        if configured_mb is None:
            return default_mb(wildcards, threads, attempt, rulename)
        return configured_mb

    return {"mem_mb": total_mb, **resources}


def torchrun(wildcards, output):
    """Return Python's options that start a node's training processes. Changes re-run nothing."""
    count = COMPUTE["num_processes"]
    options = ["-m", "torch.distributed.run", "--standalone", "--nproc-per-node", count]
    return options if count * COMPUTE["num_nodes"] > 1 else []


def on_gpus(**more):
    """Return a training's resources. Its memory is per node."""
    mem_mb = memory(NETWORK_MB, COMPUTE["num_processes"], has_loader=True, **more)
    return {"mem_mb": mem_mb, **session.cluster.training_resources(minutes=2880)}


def preprocessing(mem_mb):
    """Return the resources of a CPU job that processes a shard; see pipelines/runner/cores.py."""
    return {**growing(mem_mb, 720), "preprocessing": 1}


def flow_gpus(wildcards):
    stage = planned.stage(None, wildcards)
    return int(flow.is_flow_on_gpu(plan, stage, session.cores.can_run_kernels()))


def flow_threads(wildcards, rulename):
    """Return `threads` of a flow job. Beside a GPU, they decode and compress."""
    if not flow_gpus(wildcards):
        return 1
    # On a cluster, a job would wait longer for more cores.
    most = DEFAULT_WORKERS if session.cores.is_for_cluster else MAX_WORKERS
    return session.cores.threads(workers=lambda *_: most)(wildcards, rulename)


def flow_resources(mem_mb):
    """Return a flow job's resources: those of `preprocessing`, or a GPU."""
    resources = growing(
        mem_mb, 720, flow_gpus, vectors_mb=lambda wildcards: GPU_FLOW_MB * flow_gpus(wildcards)
    )
    return {**resources, "preprocessing": lambda wildcards: 1 - flow_gpus(wildcards)}


def small_datasets_first(bonus=0):
    """Return a preprocessing job's priority, so that the first trainings get their inputs early."""
    return lambda wildcards: bonus - int(wildcards.shard.rpartition("-")[2])


def in_table_order(wildcards):
    """Return a network job's priority; see pipelines/runner/plan/score_order.py."""
    return score_order.training_priority(plan, wildcards)


QUICK, SHARD, LONG = growing(4000, 60), preprocessing(2000), growing(8000, 720)
NETWORK = growing(NETWORK_MB, 720, gpus=1, has_loader=True)

# Input patterns shared by many rules.
PROBED = "results/data/{dataset}/probed/shard-{shard}.parquet"
SPLIT = "results/data/{dataset}/splits/{split}.parquet"
SOURCE = "results/data/sources/{source}.parquet"
INDEX = "results/frames/{index}/{dataset}/index.parquet"
FRAMES = "results/frames/{frames}/{dataset}/shard-{shard}.h5"
FLOW = "results/motion/flow/{flow}/{dataset}/shard-{shard}.h5"
IMAGE_NETWORK = "results/image_teacher/network/{image_network}/network.safetensors"
VECTORS = "results/encoding/vectors/{vectors}/{whole_source}/{dataset}/shard-{shard}.h5"


def shown(path, caption, category, **label):
    """Add a file to Snakemake's report, with the caption `workflow/report/{caption}.rst`.

    Pass only one label: the report turns several into switches, and fails if a choice is missing.
    """
    caption = f"../workflow/report/{caption}.rst"
    return report(path, caption=caption, category=category, labels=label)


def figure(path, category, label):
    """Return a figure's outputs, PNG (in the report) and SVG; its folder names the caption."""
    png = shown(f"results/figures/{path}.png", path.split("/")[0], category, figure=label)
    return {"png": png, "svg": f"results/figures/{path}.svg"}


# The limit applies within each cluster job; see pipelines/runner/shard_groups.py.
resource_scopes:
    shard_slots="local",


wildcard_constraints:
    **patterns,


onstart:
    session.begin()


onerror:
    session.report_failed_jobs()
