"""Make jobs wait for the rule `fetch_weights`, which downloads weights into a library's cache.

That rule writes a temporary flag file. If all jobs shared one flag, Snakemake would repeat the
finished jobs whenever the flag is written again. So each job has its own flag, except that the
unfinished shards of a dataset share one.
"""

import re
from pathlib import Path

from snakemake.io import ancient

from pipelines.features.encoders.encoder_names import BUILTIN
from pipelines.io.file_identity import digest_of
from pipelines.models.hub import NAME_PATTERN
from pipelines.runner.plan.flow import flow_of_edges
from pipelines.runner.plan.job import Job
from pipelines.settings.sections import Section, canonical

FLAG = "scratch/downloads/{published}/{need}-{consumer}.done"


def download_flags(job: Job) -> list[str]:
    """Return the flag file that marks a job's weights as downloaded, if it needs any."""
    published = _published_weights(job.stage.settings)
    if not published or ("shard" in job.wildcards and Path(job.outputs[0]).exists()):
        return []
    consumer = digest_of(canonical({**job.wildcards, "shard": ""}).encode())[:12]
    # The figure of `draw_motion` can do without RAFT: it shows a message in place of RAFT's rows.
    need = "optional" if job.name == "draw_motion" else "required"
    return [ancient(FLAG.format(published=published, need=need, consumer=consumer))]


def _published_weights(settings: Section) -> str:
    """Return an encoder's name on huggingface.co, `raft-VARIANT`, `builtin`, or "" for none."""
    if settings.get("model") == BUILTIN:
        return BUILTIN
    if encoder := settings.get("encoder"):
        is_on_hub = re.fullmatch(NAME_PATTERN, encoder) and not Path(encoder).is_dir()
        return str(encoder) if is_on_hub else ""
    methods = {settings.get("flow", {}).get("source"), *settings.get("motion", {}).get("rows", ())}
    if "edges" in settings:
        methods.add(flow_of_edges(settings["edges"]))
    if "raft" in methods and not settings["raft"]["weights"]:
        return f"raft-{settings['raft']['variant']}"
    return ""
