"""Prepare the fork servers of `forked` and `warm`, on import, with what every run repeats.

Most of a small run goes into imports, translating the rules to Python, and compiling their
patterns. A dry run in a child reports these. They are keyed by content, so edited code gets none.
"""

import gc
import importlib
import json
import os
import pkgutil
import re
import sys
import tempfile
from contextlib import suppress
from pathlib import Path

from snakemake import cli, parser, workflow

from pipelines.settings.config_file import read_config_file
from tests.workflow.warm import REPOSITORY

translations = {}


def translate(path, owner, linemap, rulecount):
    with owner.sourcecache.open(path) as file:
        key = f"{rulecount} {file.read()}"
    name = repr(path.get_path_or_uri(secret_free=True))
    if key not in translations:
        code, count = parser.parse(path, owner, linemap, rulecount=rulecount)
        translations[key] = code.split(name), count, [*linemap.items()]
    parts, count, lines = translations[key]
    linemap.update(lines)
    return name.join(parts), count


def rehearse(report: Path) -> None:
    os.chdir(report.parent)
    workflow.Workflow._rundir = str(report.parent)
    for stream in (1, 2):
        os.dup2(os.open(os.devnull, os.O_WRONLY), stream)
    with suppress(SystemExit):
        cli.main(["results/smoke_table5.csv", "-n", "-s", str(REPOSITORY / "workflow/Snakefile")])
    patterns = [(text, int(flags)) for kind, text, flags in re._cache if kind is str]
    report.write_text(json.dumps([[*sys.modules], patterns, translations]))


def prepare() -> None:
    sys.dont_write_bytecode = False
    re._MAXCACHE = 10_000
    workflow.parse = translate
    # Each kind of plugin is searched for among all installed modules.
    installed, search = [*pkgutil.iter_modules()], pkgutil.iter_modules
    pkgutil.iter_modules = lambda *a, **k: search(*a, **k) if a or k else iter(installed)
    with tempfile.TemporaryDirectory() as folder:
        report = Path(folder, "report.json")
        if not (child := os.fork()):
            try:
                rehearse(report)
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        modules, patterns, translated = json.loads(report.read_text())
    for name in (*modules, "av", "cv2", "h5py"):
        with suppress(ImportError):
            importlib.import_module(name)
    for pattern in patterns:
        re.compile(*pattern)
    for table in REPOSITORY.glob("workflow/tables/*.yaml"):
        read_config_file(table)
    translations.update(translated)
    gc.freeze()


prepare()
