"""Command: list the results that edits of code or settings have made stale, and run nothing.

    python -m pipelines.runner.list_stale results/ucf101_table5.csv -- --configfile mine.yaml

Use it with the profile `frozen`, under which such edits don't make jobs run again.
"""

import argparse
import re
import subprocess

from pipelines.io.command import log, run
from pipelines.io.errors import PipelineError
from pipelines.runner.launch import command, environment

# A job in the output of a dry run: its rule, its first output, and Snakemake's reason.
JOB = re.compile(
    r"^(?:local)?rule (\w+):\n(?:    .*\n)*?    output: ([^,\n]*).*\n"
    r"(?:    .*\n)*?    reason: (.*)",
    re.MULTILINE,
)
# The dry run's notice of the changed settings, with its indented lines.
CHANGES = re.compile(r"^Finished work will be recomputed, (because .*(?:\n  .*)*)", re.MULTILINE)


def main(args: argparse.Namespace) -> None:
    triggers = ["--rerun-triggers", "mtime", "params", "input", "software-env"]
    arguments = command([*args.targets, "-np", "--nocolor", *triggers])
    answer = subprocess.run(
        arguments, env=environment(), capture_output=True, encoding="utf-8", check=False
    )
    text = answer.stdout + answer.stderr
    if answer.returncode:
        raise PipelineError(f"snakemake's dry run failed:\n{text.strip()}")
    jobs = JOB.findall(text)
    for rule, path, reason in jobs:
        is_missing = reason.startswith("Missing output files")
        log.info(
            "%s  %s  (%s)", path, rule, "not made with these settings" if is_missing else reason
        )
    log.info("%d artifacts are stale or missing", len(jobs))
    for changes in CHANGES.findall(text):
        log.info("Finished work is stale, %s", changes)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("targets", nargs="+", help="files; after --, any options of snakemake")
    run(main, parser)
