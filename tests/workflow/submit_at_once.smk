"""The workflow on a login node of LOGIN_CORES cores, submitting each kind of job without waiting."""

import json
import os
import sys
from pathlib import Path

from snakemake.scheduling.job_scheduler import JobScheduler

from pipelines.io.provenance import project_folder

os.cpu_count = lambda: int(os.environ["LOGIN_CORES"])
os.sched_getaffinity = lambda pid: range(os.cpu_count())


def submit(scheduler):
    kinds = {}
    for job in workflow.dag.needrun_jobs():
        job.reset_params_and_resources()  # As the scheduler does.
        if not job.is_local:
            kinds[job.name, str(dict(job.resources))] = workflow.dag.get_job_group(job) or job
    for job in kinds.values():
        scheduler._executor.run_job(job)
    limits = {name: value for name, value in scheduler.resources.items() if value < sys.maxsize}
    Path("limits.json").write_text(json.dumps(limits))
    os._exit(0)


JobScheduler.schedule = submit


include: project_folder() / "workflow/Snakefile"


workflow.default_target = "generate_demo"  # An included file sets none.
