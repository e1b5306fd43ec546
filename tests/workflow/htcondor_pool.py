"""A real HTCondor of one machine, in its own folder and on the loopback interface."""

import os
import signal
import subprocess
import sys
import sysconfig
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.workflow.slurm_cluster import free_ports, wait_until
from tests.workflow.workspace import REPOSITORY

NOBODY = 65534
MEMORY_MB = 9000
DAEMONS = "MASTER COLLECTOR NEGOTIATOR SCHEDD STARTD"  # codespell:ignore
CONFIGURATION = """\
RELEASE_DIR = {programs}/usr
LIBEXEC = $(RELEASE_DIR)/libexec/condor
LOCAL_DIR = {pool}
ETC = {pool}/etc
RUN = {pool}/log
LOCAL_CONFIG_FILE =
LOCAL_CONFIG_DIR =
CREATE_LOCKS_ON_LOCAL_DISK = false
DAEMON_LIST = {daemons}
# Loopback only, for this account only.
NETWORK_INTERFACE = 127.0.0.1
BIND_ALL_INTERFACES = false
ENABLE_IPV6 = false
NO_DNS = true
DEFAULT_DOMAIN_NAME = test
CONDOR_HOST = 127.0.0.1
COLLECTOR_HOST = 127.0.0.1:{port}
USE_SHARED_PORT = false
UID_DOMAIN = test
TRUST_UID_DOMAIN = true
FILESYSTEM_DOMAIN = test
SEC_DEFAULT_AUTHENTICATION = REQUIRED
SEC_DEFAULT_AUTHENTICATION_METHODS = FS
FS_LOCAL_DIR = {pool}/etc
ALLOW_READ = $(USERNAME)@*/127.0.0.1, condor@*/127.0.0.1
ALLOW_WRITE = $(ALLOW_READ)
ALLOW_DAEMON = $(ALLOW_READ)
ALLOW_NEGOTIATOR = $(ALLOW_READ)
ALLOW_ADMINISTRATOR = $(ALLOW_READ)
# No reports, mail, downloads, containers, probes or changes to the machine.
CONDOR_DEVELOPERS = NONE
CONDOR_DEVELOPERS_COLLECTOR = NONE
MAIL = /bin/true
SENDMAIL = /bin/true
ENABLE_URL_TRANSFERS = false
FILETRANSFER_PLUGINS =
DOCKER =
DOCKER_PERFORM_TEST = false
SINGULARITY =
JAVA =
PREEN =
RUNBENCHMARKS = false
HIBERNATE_CHECK_INTERVAL = 0
ENABLE_KERNEL_TUNING = false
DISCARD_SESSION_KEYRING_ON_STARTUP = false
BASE_CGROUP =
MOUNT_UNDER_SCRATCH =
STARTD_DETECT_GPUS =
# One machine of nominal size, which answers within seconds.
NUM_CPUS = 2
MEMORY = {memory_mb}
use FEATURE : PartitionableSlot
NEGOTIATOR_INTERVAL = 3
NEGOTIATOR_CYCLE_DELAY = 1
NEGOTIATOR_MIN_INTERVAL = 1
SCHEDD_MIN_INTERVAL = 1
SCHEDD_INTERVAL = 5
UPDATE_INTERVAL = 5
PERIODIC_EXPR_INTERVAL = 5
"""


@dataclass(frozen=True)
class Account:
    """The account that owns the pool: this one, or nobody, since HTCondor runs no jobs of root."""

    home: Path
    variables: dict[str, str]

    def start(self, *command, **options):
        if os.geteuid() == 0:
            options |= {"user": NOBODY, "group": NOBODY, "extra_groups": []}
        return subprocess.Popen(
            command,
            env=self.variables,
            text=True,
            # A test's worker may ignore SIGINT, and its children would inherit that.
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.default_int_handler),
            **{"cwd": self.home, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT} | options,
        )

    def run(self, *command, check=True, **options):
        process = self.start(*command, **options)
        output = process.communicate()[0]
        assert not (check and process.returncode), output
        return output


def _add_python(account):
    """Give the account a Python with our packages. Root's own may be in a private folder."""
    python, venv = Path(sys.executable).resolve(), account.home / "venv"
    try:
        account.run(python, "-m", "venv", "--without-pip", venv)
    except PermissionError:
        pytest.skip(f"the account nobody can't run {python}")
    (packages,) = venv.glob("lib/*/site-packages")
    (packages / "project.pth").write_text(f"{REPOSITORY}\n{sysconfig.get_path('purelib')}\n")
    if "Error" in account.run("python", "-c", "import pipelines.runner, snakemake", check=False):
        pytest.skip(f"the account nobody can't read {REPOSITORY}")


@contextmanager
def running_pool(home):
    """Install and start HTCondor in an empty folder, and yield the account that can use it."""
    programs, pool = home / "condor", home / "pool"
    installation = subprocess.run([REPOSITORY / ".ci/install_htcondor", programs], check=False)
    if installation.returncode == 77:
        pytest.skip("HTCondor needs Debian on x86-64")
    installation.check_returncode()
    if os.geteuid() == 0:
        os.chown(home, NOBODY, NOBODY)
    path = f"{home}/venv/bin:{programs}/bin:{os.defpath}"
    variables = {"HOME": str(home), "PATH": path, "CONDOR_CONFIG": str(pool / "config")}
    account = Account(home, variables | {"PIPELINE_SCHEDULER_GRACE_SECONDS": "2"})
    _add_python(account)
    account.run("mkdir", "-p", *(pool / name for name in ("log", "spool", "execute", "etc")))
    values = {"programs": programs, "pool": pool, "port": free_ports(1)[0], "memory_mb": MEMORY_MB}
    (pool / "config").write_text(CONFIGURATION.format(daemons=DAEMONS, **values))
    master = account.start("condor_master", "-foreground", stdout=subprocess.DEVNULL)
    try:
        wait_until(lambda: "slot" in account.run("condor_status", check=False), "the machine", 120)
        wait_until(lambda: "Total" in account.run("condor_q", check=False), "the queue")
        yield account
    finally:
        master.send_signal(signal.SIGQUIT)  # It ends its daemons and their jobs.
        master.wait(60)
