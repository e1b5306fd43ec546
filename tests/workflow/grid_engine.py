"""A real Grid Engine from Debian's packages: one node with a nominal GPU, in its own folder."""

import os
import re
import shutil
import socket
import subprocess
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from tests.workflow.slurm_cluster import free_ports, wait_until

INSTALLED, SHARE = Path("/var/lib/gridengine"), Path("/usr/share/gridengine")
PROGRAMS = Path("/usr/lib/gridengine")


def obstacle():
    """Return why no cluster can run here, or None."""
    if not all((PROGRAMS / name).exists() for name in ("sge_qmaster", "sge_execd")):
        return "no Grid Engine; Debian has it in gridengine-master, -exec and -client"
    return "Grid Engine's daemons need root" if os.geteuid() else None


def with_values(text, **values):
    """Replace values in one of Grid Engine's files of `name value` lines."""
    for name, value in values.items():
        text = re.sub(rf"(?m)^{name}\s.*$", f"{name} {value}", text.replace("\\\n", ""))
    return text


@contextmanager
def running_grid_engine(root):
    """Yield the environment variables with which Grid Engine's programs find the cluster."""
    common = root / "default/common"
    for folder in (common, root / "db", root / "qmaster/job_scripts", root / "execd"):
        folder.mkdir(parents=True)
    for name in ("bin", "lib", "util", "utilbin"):
        (root / name).symlink_to(INSTALLED / name)
    ports = dict(zip(["SGE_QMASTER_PORT", "SGE_EXECD_PORT"], map(str, free_ports(2)), strict=True))
    variables = {"SGE_ROOT": str(root), "SGE_CELL": "default", **ports}

    def run(*command, check=True):
        options = {"env": os.environ | variables, "text": True, "timeout": 60}
        answer = subprocess.run(command, capture_output=True, check=False, **options)
        assert not (check and answer.returncode), answer.stdout + answer.stderr
        return answer.stdout

    def write(name, text):
        (root / name).write_text(text)
        return root / name

    # Debian's /etc/hosts may give this machine's address the name localhost.
    host = socket.gethostbyaddr(socket.gethostbyname(socket.gethostname()))[0]
    names = dict.fromkeys([host, socket.gethostname(), "localhost"])
    (common / "host_aliases").write_text(" ".join(names) + "\n")
    (common / "act_qmaster").write_text(f"{host}\n")
    folders = {"spooling_params": root / "db", "qmaster_spool_dir": root / "qmaster"}
    bootstrap = (SHARE / "default-bootstrap").read_text()
    (common / "bootstrap").write_text(with_values(bootstrap, admin_user="none", **folders))
    configuration = with_values(
        (SHARE / "default-configuration").read_text(),
        **{"execd_spool_dir": root / "execd", "min_uid": 0, "min_gid": 0, "mailer": "/bin/true"},
        **{"load_report_time": "00:00:02", "login_shells": "none"},
        reporting_params="accounting=false reporting=false",
    )
    run(PROGRAMS / "spoolinit", "berkeleydb", "libspoolb", root / "db", "init")
    run(PROGRAMS / "spooldefaults", "configuration", write("configuration", configuration))
    run(PROGRAMS / "spooldefaults", "complexes", SHARE / "util/resources/centry")
    run(PROGRAMS / "spooldefaults", "usersets", SHARE / "util/resources/usersets")
    run(PROGRAMS / "spooldefaults", "managers", "root")
    try:
        run(PROGRAMS / "sge_qmaster")
        wait_until(lambda: run("qconf", "-sm", check=False).strip() == "root", "the master")
        run("qconf", "-as", host)
        scheduler = with_values(run("qconf", "-ssconf"), schedule_interval="0:0:1")
        run("qconf", "-Msconf", write("scheduler", scheduler))
        run(
            "qconf", "-Mc", write("complexes", run("qconf", "-sc") + "gpu gpu INT <= YES JOB 0 0\n")
        )
        run("qconf", "-Ap", write("pe", PARALLEL_ENVIRONMENT))
        values = {"qname": "all.q", "hostlist": host, "slots": 4, "pe_list": "smp"}
        values |= {"load_thresholds": "NONE", "complex_values": "gpu=1,mem_free=64G"}
        run("qconf", "-Aq", write("queue", with_values(run("qconf", "-sq"), **values)))
        run(PROGRAMS / "sge_execd")
        yield variables
    finally:
        for process in psutil.process_iter():
            with suppress(psutil.Error):
                is_ours = process.environ().get("SGE_ROOT") == str(root)
                if is_ours and process.pid != os.getpid():
                    process.kill()
        shutil.rmtree(root / "db")


PARALLEL_ENVIRONMENT = """\
pe_name smp
slots 99
user_lists NONE
xuser_lists NONE
start_proc_args NONE
stop_proc_args NONE
allocation_rule $pe_slots
control_slaves FALSE
job_is_first_task TRUE
urgency_slots min
accounting_summary FALSE
qsort_args NONE
"""
