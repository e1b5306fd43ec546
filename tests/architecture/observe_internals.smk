"""One job, and a log handler that records what test_snakemake_internals.py checks."""

import json
import logging
from operator import attrgetter
from pathlib import Path
from types import SimpleNamespace

from snakemake.cli import parse_args
from snakemake.jobs import GroupJob
from snakemake_executor_plugin_slurm import ExecutorSettings

from pipelines.io.progress import CHECKPOINT_SAVED
from pipelines.runner.time_limits import TIMEOUT, TimeLimits

observed = {"fields": {}, "starts": []}


def missing_attributes(job):
    objects = SimpleNamespace(
        workflow=workflow,
        dag=workflow.dag,
        scheduler=workflow.scheduler,
        executor=workflow.executor_plugin,
        job=job,
        group=GroupJob("group", [job], workflow.global_resources),
        resource=job.rule.resources.get("runtime"),
        slurm=ExecutorSettings(),
        args=parse_args([])[1],
    )
    objects.rule = job.rule
    for expression in json.loads(Path("attributes.json").read_text()):
        try:
            attrgetter(expression)(objects)
        except AttributeError:
            yield expression


class Observer(logging.Handler):
    def emit(self, record):
        event = getattr(record, "event", None)
        observed["fields"][event] = [*vars(record)]
        if event == "job_started":
            (job,) = workflow.scheduler.running
            has_output = Path("model").exists()
            observed["starts"].append({"attempt": job.attempt, "has_output": has_output})
            observed["missing"] = [*missing_attributes(job)]
        elif event == "job_error":
            record.rule_msg = TIMEOUT
            files = Path(".snakemake").glob("*/*")
            observed["files"] = [f"{file.parent.name}/{file.name}" for file in files]
        Path("observed.json").write_text(json.dumps(observed))


logger.addHandler(Observer())
logger.addHandler(TimeLimits(workflow))


rule train:
    input:
        "attributes.json",
    output:
        "model",
    log:
        "train.log",
    resources:
        runtime=1,
    shell:
        "echo {CHECKPOINT_SAVED:q} 1 > {log}; test -e tried || (touch tried; exit 1); touch {output}"
