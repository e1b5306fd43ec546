"""Working directories in which Snakemake runs, as a user would run it."""

import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import yaml

from pipelines.runner.plan.stage import ADDRESS
from pipelines.settings.sections import Section, merged
from tests.workflow.forked import REPOSITORY, run_snakemake
from tests.workflow.warm import python_folder

CODE = ("pipelines", "rules", "workflow", "envs")
TIMEOUT_SECONDS = 2400

_JOB = re.compile(
    r"^(?:local)?(?:rule|checkpoint) (\w+):\n(?:    .*\n)*?    output: ([^\s,]+)", re.MULTILINE
)
_COMMAND = re.compile(r"-m (pipelines\.\S+) (.*)")


@dataclass(frozen=True)
class Workspace:
    """A working directory with a config.yaml, the code that runs there, and a base overlay."""

    folder: Path
    code: Path
    base: Section
    variables: Mapping[str, str] = field(default_factory=dict)  # Further environment variables.

    @classmethod
    def create(cls, folder: Path, base: Section, code: Path = REPOSITORY) -> Workspace:
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(REPOSITORY / "config.yaml", folder)
        return cls(folder, code, base)

    def copy(self, folder: Path) -> Workspace:
        """All results with their times, so that nothing is to be done there either."""
        shutil.copytree(self.folder, folder, symlinks=True, ignore=shutil.ignore_patterns("log"))
        return replace(self, folder=folder)

    def arguments(self, overlay: Section | None = None) -> list[str]:
        """Options of snakemake that name the code and the config."""
        text = yaml.safe_dump(merged(self.base, overlay or {}))
        path = self.folder / f"overlay-{hashlib.sha256(text.encode()).hexdigest()[:8]}.yaml"
        path.write_text(text)
        snakefile = self.code / "workflow/Snakefile"
        return ["--snakefile", str(snakefile), "--configfile", str(path)]

    def execute(self, command: list[str]) -> subprocess.CompletedProcess[str]:
        """Run `python -m *command` here; stdout holds both streams."""
        variables = environment(self.code) | self.variables
        if command[0] == "snakemake":
            return run_snakemake(command[1:], self.folder, self.code, variables, TIMEOUT_SECONDS)
        return subprocess.run(
            [str(python_folder() / "python"), "-m", *command],
            cwd=self.folder,
            env=variables,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            check=False,
            timeout=TIMEOUT_SECONDS,
        )

    def snakemake(
        self, *options: str, overlay: Section | None = None
    ) -> subprocess.CompletedProcess[str]:
        """Run snakemake here; options begin with the files to make."""
        return self.execute(["snakemake", *options, *self.arguments(overlay)])

    def make(self, *files: str) -> None:
        """Make files, on two cores."""
        answer = self.snakemake(*files, "--cores", "2")
        assert answer.returncode == 0, answer.stdout

    def plan(self, *files: str, overlay: Section | None = None) -> list[tuple[str, str]]:
        """(rule, first output) of each job but links; `*` stands in place of addresses."""
        answer = self.snakemake(*files, "-n", overlay=overlay)
        assert answer.returncode == 0, answer.stdout
        jobs = _JOB.findall(answer.stdout)
        # The total shows whether the pattern has missed a job.
        total = re.search(r"^total +(\d+)$", answer.stdout, re.MULTILINE)
        assert len(jobs) == (int(total[1]) if total else 0), answer.stdout
        assert jobs or "Nothing to be done" in answer.stdout, answer.stdout
        return [(rule, ADDRESS.sub("*", path)) for rule, path in jobs if rule != "link_result"]

    def arguments_of_jobs(self, *files: str) -> list[tuple[str, Section]]:
        """(module, settings and options) of each command that snakemake would run."""
        answer = self.snakemake(*files, "-n", "-p")
        assert answer.returncode == 0, answer.stdout
        jobs = []
        for module, line in _COMMAND.findall(answer.stdout):
            settings, *options = f" {line}".replace("--root=", "--root ").split(" --")
            path = self.folder / settings.strip()
            arguments = json.loads(path.read_text())["settings"] if settings.strip() else {}
            for name, *values in map(shlex.split, options):
                if values:
                    arguments[name.replace("-", "_")] = values
            jobs.append((module, arguments))
        return jobs

    def counts(self, *files: str, overlay: Section | None = None) -> dict[str, int]:
        """Number of jobs per rule that snakemake would run."""
        return dict(Counter(rule for rule, _ in self.plan(*files, overlay=overlay)))


def environment(code: Path) -> dict[str, str]:
    """This environment's programs and that checkout's modules first, one thread per process."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    variables = {"PATH": path, "PYTHONPATH": str(code), "OMP_NUM_THREADS": "1"}
    return os.environ | variables


def copied_code(folder: Path) -> Path:
    """A copy of everything that a run reads, so that edits are neither made here nor met here.

    Compiled code is shared, since some of it takes half a minute to compile. Python and numba
    compile again what was edited.
    """
    for name in CODE:
        shutil.copytree(
            REPOSITORY / name, folder / name, ignore=shutil.ignore_patterns("__pycache__")
        )
    for package in [path for path in (folder / "pipelines").rglob("*") if path.is_dir()]:
        compiled = REPOSITORY / package.relative_to(folder) / "__pycache__"
        compiled.mkdir(exist_ok=True)
        (package / "__pycache__").symlink_to(compiled)
    return folder


def write_ucf101(root: Path, classes: Sequence[str] = ("JumpRope", "Punch")) -> None:
    """Empty files in the official layout, three recordings of each class."""
    (root / "ucfTrainTestlist").mkdir(parents=True)
    index = "".join(f"{number} {name}\n" for number, name in enumerate(classes, 1))
    (root / "ucfTrainTestlist/classInd.txt").write_text(index)
    for split in range(1, 4):
        for role, group in (("train", split), ("test", split % 3 + 1)):
            names = [f"{name}/v_{name}_g0{group}_c01.avi" for name in classes]
            (root / f"ucfTrainTestlist/{role}list0{split}.txt").write_text("\n".join(names) + "\n")
            for name in names:
                video = root / "UCF-101" / name
                video.parent.mkdir(parents=True, exist_ok=True)
                video.touch()
