"""strace shows that jobs read only declared files, or files whose digest a declared one has."""

import base64
import json
import os
import random
import re
import shutil
import subprocess
import sys
from collections import defaultdict
from fnmatch import fnmatch
from pathlib import Path

import pytest

from pipelines.io.file_identity import file_digest
from tests.workflow.edited_projects import Clips, Recordings, Table5
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(not shutil.which("strace"), reason="needs strace"),
]

# Patterns of a rule and a file, by what repeats the job if that file changes.
EXCEPTIONS = {
    "the hash in the name of the job's folder": [("*", "results/*/settings.json")],
    "a name that is a digest of the content": [("*", "scratch/*")],
    "the checksums in a probed table or manifest": [("*", "*.avi"), ("*", "*.mp4")],
    "the digest of the annotations in the job's settings": [
        ("build_manifest", "*/annotations.csv"),
        ("build_manifest", "data/*.txt"),
    ],
    "the digest of a recording's tracks and rows in its hash": [
        ("extract_steps", "days/*.csv"),
        ("learn_events", "days/*.csv"),
    ],
    "`videos_digest` in the frames and their index": [
        (rule, table)
        for rule in ("index_frames", "train_teacher", "self_train", "finetune")
        for table in ("results/data/*/probed/*", "results/frames/*/skipped/*")
    ],
    "`data_digest` in the fine-tuned network": [("build_table", "results/*training/*/model.pt")],
    "the predictions of the network that was written with it": [
        ("build_table", "results/*/history.parquet")
    ],
    "the manifests and hashes from which they are computed": [("build_table5_page", "results/*")],
}


def trace(*arguments):
    """Run `motion`; return the project's files that each process has read, and has written."""
    options = ["-f", "-z", "--seccomp-bpf", "-s", "999", "-o", ".trace"]
    calls = "trace=/^(open|rename|clone)"
    command = ["strace", *options, "-e", calls, sys.executable, "-m", "pipelines.cli.main"]
    subprocess.run([*command, *arguments], env=environment(REPOSITORY), check=True)
    text = Path(".trace").read_text()
    threads = re.findall(r"^(\d+) .*CLONE_THREAD.* = (\d+)$", text, re.MULTILINE)
    creators = {thread: creator for creator, thread in threads}
    reads, writes = defaultdict(set), defaultdict(set)
    for thread, name, flags in re.findall(r'^(\d+) .*"([^"\n]+)"(.*)', text, re.MULTILINE):
        process = thread
        while process in creators:
            process = creators[process]
        if os.path.relpath(name).startswith("..") or not Path(name).is_file():
            continue
        if "O_RDONLY" in flags:
            reads[process].add(real(name))
        else:
            writes[process].add(os.path.relpath(name))
    return reads, writes


def real(name):
    return os.path.relpath(Path(name).resolve())


def snakemake_records():
    """Return the rule and the inputs of each output."""
    root, records = Path(".snakemake/metadata"), {}
    for path in filter(Path.is_file, root.rglob("*")):
        encoded = "".join(path.relative_to(root).parts).replace("@", "")
        records[base64.urlsafe_b64decode(encoded).decode()] = json.loads(path.read_text())
    return records


def is_covered(rule, name, inputs):
    patterns = [pair for pairs in EXCEPTIONS.values() for pair in pairs]
    if any(fnmatch(rule, rules) and fnmatch(name, names) for rules, names in patterns):
        return True
    digest = file_digest(Path(name)).encode()
    return any(digest in Path(declared).read_bytes() for declared in inputs)


def test_jobs_read_what_they_declare(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for kind, name in (Clips, "clips"), (Recordings, "days"):
        kind(tmp_path, random.Random(0)).create()
        Path("mine").rename(name)
    Table5(tmp_path, random.Random(0)).create()
    with Path("config.yaml").open("a") as file:
        file.write("datasets: {clips: {root: clips}, days: {root: days}}\n")
        file.write('presets: {cpu: {looks: ""}}\n')
    reports = [f"results/{name}.html" for name in ("clips", "days", "ucf101_table5")]

    reads, writes = trace("make", *reports, "--cores", "2")

    records, rules, undeclared = snakemake_records(), set(), set()
    for process, written in writes.items():
        for output in written & records.keys():
            rule, inputs = records[output]["rule"], {*map(real, records[output]["input"])}
            rules.add(rule)
            for name in reads[process] - written - inputs:
                if not is_covered(rule, name, inputs):
                    undeclared.add(f"{rule} {name}")
    assert rules == {record["rule"] for record in records.values()}
    assert not undeclared, "\n".join(sorted(undeclared))
