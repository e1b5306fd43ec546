"""The scripts in workflow/schedulers/ with stand-ins for each scheduler's commands."""

import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest
import yaml

from pipelines.runner import schedulers
from pipelines.settings.config_file import SchedulerConfig
from tests.workflow.stand_in_schedulers import STAND_INS, calls, install, install_scheduler
from tests.workflow.workspace import REPOSITORY

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs sh")
each_scheduler = pytest.mark.parametrize("name", STAND_INS)

REQUESTS = {
    "sge": ["-pe smp 4", "h_rt=5400,mem_free=2000M,gpu=1", "-q fast", "-P lab"],
    "pbs": ["select=1:ncpus=4:mem=8000mb:ngpus=1", "walltime=5400", "-q fast", "-A lab"],
    "lsf": ["-W 90 -n 4", "rusage[mem=8000MB]", "-gpu num=1:", "-q fast", "-P lab"],
    "htcondor": ["cpus=4 request_memory=8000 request_gpus=1", "job_duration=5400", "group=lab"],
}


class Site:
    """A profile's commands on a stand-in, with a clock that only `status` advances."""

    def __init__(self, name, programs):
        self.programs, self.stand_in = programs, install_scheduler(programs, name)
        path = REPOSITORY / f"workflow/profiles/{name}/config.yaml"
        self._profile = yaml.safe_load(path.read_text())
        self._submit_command = self._profile["cluster-generic-submit-cmd"]
        self._job_id, self._seconds = "", 1000
        install(programs, "date", "echo ${NOW}")
        for program in ("qconf", "bparams", "bresources"):
            install(programs, program, "")
        settings = SimpleNamespace(submit_cmd=self._submit_command, cancel_cmd="sh")
        names = SchedulerConfig(
            queue="slow", gpu_queue="fast", project="lab", gpu_options="-x 'b c'"
        )
        assert schedulers.is_our_profile(settings)
        schedulers.connect(settings, {"num_nodes": 1, "scheduler": msgspec.to_builtins(names)})

    def _run(self, command):
        variables = os.environ | {"NOW": str(self._seconds)}
        return subprocess.run(command, shell=True, env=variables, capture_output=True, text=True)

    def submit(self, text="", gpu=1, mem_mb=8000):
        Path("snakejob.a.1.sh").write_text(text)
        resources = SimpleNamespace(mem_mb=mem_mb, runtime=90, gpu=gpu)
        command = self._submit_command.format(name="a", threads=4, resources=resources)
        answer = self._run(f"{command} snakejob.a.1.sh")
        self._job_id = answer.stdout.strip()
        if not answer.returncode:
            self.script = Path(f"logs/cluster/{self._job_id}.job").read_text().strip()
            shutil.copy(self.script, self.programs / "spooled")
        return answer

    def request(self):
        return calls(self.programs, self.stand_in.submit)[-1]

    def start(self, shell="sh"):
        """Start the last job as a node does: in another folder, and without our variables."""
        with Path(f"{self.script}.log").open("a") as log:
            return subprocess.Popen(
                [shell, "spooled"],
                cwd=self.programs,
                env={"PATH": f"{self.programs}:{os.defpath}"},
                stderr=log,
                start_new_session=True,
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
            )

    def status(self, answer, after_seconds=61):
        """Return the status of the last job; `answer` is a field of `StandIn`, or shell code."""
        self._seconds += after_seconds
        install(self.programs, self.stand_in.query, getattr(self.stand_in, answer, answer))
        result = self._run(f"{self._profile['cluster-generic-status-cmd']} {self._job_id}")
        assert not result.stderr
        return result.stdout.strip()

    def messages(self, pattern):
        return [path.read_text() for path in schedulers.MESSAGES.glob(pattern)]


@pytest.fixture
def site(name, tmp_path, monkeypatch):
    (folder := tmp_path / "a lab's $folder").mkdir()
    monkeypatch.chdir(folder)
    monkeypatch.setattr(os, "environ", {"PATH": f"{tmp_path}:{os.defpath}"})
    return Site(name, tmp_path)


@each_scheduler
def test_a_job_gets_its_resources_and_its_end_is_noticed(name, site):
    assert site.submit('[ "$PIPELINE_JOB_CORES" = 4 ]').stdout == "7\n"
    assert [text for text in [*REQUESTS[name], "-x b c"] if text not in site.request()] == []
    site.start().wait()
    assert site.status("running", after_seconds=0) == "success"
    assert not [*Path().glob("logs/cluster/*")]

    site.submit("exit 3", gpu=0)
    assert not any(text in site.request() for text in ("fast", "-x", "=1:j"))
    site.start().wait()
    assert site.status("running", after_seconds=0) == "failed"

    install(site.programs, site.stand_in.submit, "echo no such queue >&2; exit 1")
    refused = site.submit()
    assert (refused.returncode, refused.stdout.strip()) == (1, "no such queue")


@each_scheduler
def test_a_job_is_asked_about_once_a_minute_and_survives_an_outage(site):
    site.submit()

    states = {site.status("echo no connection >&2; exit 1", after_seconds=30) for _ in range(6)}

    assert states == {"running"}
    assert len(calls(site.programs, site.stand_in.query)) == 2


@each_scheduler
def test_a_late_exit_code_counts_and_a_missing_one_fails_the_job(site):
    site.submit()
    assert site.status("forgotten") == site.status("forgotten", after_seconds=59) == "running"
    site.start().wait()
    assert site.status("forgotten", after_seconds=0) == "success"

    site.submit()
    assert [site.status("forgotten"), site.status("forgotten")] == ["running", "failed"]
    assert "working folder" in site.messages("8.reason")[0]
    assert not [*Path().glob("logs/cluster/*")]


@each_scheduler
def test_only_a_job_that_waits_gets_a_warning(name, site):
    site.submit("kill -9 $$")
    site.start().wait()
    site.status("running", after_seconds=9000)
    site.submit(mem_mb=16000)
    site.status("waiting")
    assert not site.messages("*.warning")

    assert site.status("waiting") == "running"

    (warning,) = site.messages("*.warning")
    reason = {"pbs": ": Can Never Run.", "lsf": ": Not enough job slot(s): 2 hosts."}.get(name, "")
    assert [text for text in ("cores=4", "=16000", " 8`", reason) if text not in warning] == []
    assert not calls(site.programs, site.stand_in.cancel)


@pytest.mark.parametrize(
    ("name", "answer"),
    [("pbs", "echo job_state = H"), ("lsf", "echo PSUSP - -"), ("htcondor", "echo 5 1 by user")],
)
def test_a_job_that_a_person_holds_after_its_start_stays_with_a_warning(site, answer):
    site.submit("kill -9 $$")
    site.start().wait()

    assert site.status(answer) == site.status(answer) == "running"
    assert site.messages("*.warning")
    assert not calls(site.programs, site.stand_in.cancel)


@each_scheduler
def test_the_schedulers_reason_outlasts_its_record(name, site):
    site.submit()

    assert [site.status("given_up"), site.status("forgotten")] == ["running", "failed"]
    assert site.stand_in.reason in site.messages("7.reason")[0]
    assert calls(site.programs, site.stand_in.cancel) == ([] if name == "lsf" else ["7"])


@pytest.mark.parametrize("name", ["pbs"])
@pytest.mark.parametrize(
    ("job", "reason"),
    [
        ("echo '=>> PBS: job killed: walltime 70 exceeded limit 60' >&2; kill $$", "walltime"),
        ("/missing/python", "/missing/python"),
    ],
)
def test_a_reason_in_the_schedulers_output_is_passed_on(site, job, reason):
    site.submit(job)
    site.start().wait()

    assert "failed" in (site.status("forgotten") for _ in range(2))
    assert reason in site.messages("7.reason")[0]


@pytest.mark.parametrize("shell", ["sh", "bash"])
@pytest.mark.parametrize(
    ("name", "kill"),
    [
        ("lsf", "kill -INT 0"),
        ("pbs", "kill -TERM 0"),
        ("pbs", "kill -TERM $$"),  # It signals one process after another.
        ("sge", "kill -KILL 0"),
        ("htcondor", "kill -TERM $PPID"),
    ],
)
def test_a_requeued_job_is_left_to_the_scheduler(site, kill, shell):
    # As Snakemake does, the job answers SIGINT with an ordinary failure.
    site.submit(f"trap 'exit 1' INT; [ -e killed ] && exit 0; : > killed; {kill}; exit 1")
    site.start(shell).wait()

    assert site.status("running") == site.status("waiting") == "running"
    site.start(shell).wait()
    assert site.status("running") == "success"


@each_scheduler
def test_a_job_that_is_requeued_after_its_end_does_not_run_again(site):
    site.submit("echo >> starts; exit 1")

    assert [site.start().wait(), site.start().wait()] == [1, 0]
    assert site.status("waiting") == "failed"
    assert site.start().wait() == 0
    assert Path("starts").read_text() == "\n"


@pytest.mark.parametrize("name", ["htcondor"])
def test_a_job_that_inherits_no_variables_finds_the_caches(site):
    os.environ["XDG_CACHE_HOME"] = cache = "/a lab's/$cache\\n"
    site.submit('printf %s "$XDG_CACHE_HOME${HF_HOME+ and HF_HOME}" > seen')
    site.start().wait()

    assert Path("seen").read_text() == cache


@pytest.mark.parametrize("name", ["lsf"])
@pytest.mark.parametrize(
    ("program", "answer", "gpus", "memory"),
    [
        ("bparams", "RESOURCE_RESERVE_PER_TASK = Y", "1/host", 2000),
        ("bparams", "RESOURCE_RESERVE_PER_TASK = N", "1", 8000),
        ("bresources", "ngpus_physical PER_TASK N", "1/host", 8000),
        ("bresources", "ngpus_physical PER_HOST N", "1", 8000),
    ],
)
def test_lsf_gets_no_request_for_a_gpu_per_core(site, program, answer, gpus, memory):
    install(site.programs, program, f"echo {answer}")
    site.submit()

    assert f"num={gpus}:" in site.request()
    assert f"mem={memory}MB" in site.request()


@pytest.mark.parametrize("name", ["sge", "lsf"])
@pytest.mark.parametrize(("limit", "per_core"), [(None, 2001), (8004, 2001), (8001, 2000)])
def test_memory_per_core_is_not_rounded_above_the_cap(site, monkeypatch, limit, per_core):
    install(site.programs, "bparams", "echo RESOURCE_RESERVE_PER_TASK = Y")
    monkeypatch.setenv("PIPELINE_SCHEDULER_MAX_MEMORY_MB", str(limit))
    site.submit(mem_mb=8001)

    assert f"={per_core}M" in site.request()


@pytest.mark.parametrize("name", ["sge"])
@pytest.mark.parametrize("consumable", ["YES", "JOB"])
def test_a_grid_engine_that_counts_gpus_per_core_gets_a_warning(site, consumable):
    install(site.programs, "qconf", f"echo 'gpu g INT <= YES {consumable} 0 0'")
    site.submit()

    assert len(site.messages("*.warning")) == (consumable == "YES")


@pytest.mark.parametrize("name", ["lsf"])
def test_a_users_script_of_release_0_14_still_works(site, tmp_path):
    (tmp_path / "common.sh").symlink_to(REPOSITORY / "workflow/schedulers/common.sh")
    (tmp_path / "lsf.sh").write_text(
        'submit() { id=7; }\nhas_ended() { false; }\n. "$PIPELINE_SCHEDULERS/common.sh"'
    )
    os.environ[schedulers.FOLDER_VARIABLE] = str(tmp_path)
    site.submit()

    assert site.status("waiting", after_seconds=200) == "running"
    assert site.messages("*.warning")
