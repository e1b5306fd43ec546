"""A real Slurm of three nodes on loopback, two with fake GPUs, torn down by its own process ids.

Several slurmd of one machine are told apart by name and port. Slurm's programs find the
configuration in /etc/slurm, so only one such cluster stands at a time, and none where a
Slurm is configured already.
"""

import hashlib
import os
import re
import shutil
import socket
import stat
import subprocess
import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import psutil

ETC = Path("/etc/slurm")
LINKS = ("slurm.conf", "gres.conf")
PROGRAMS = ("slurmctld", "slurmd", "munged", "sbatch", "squeue", "srun", "sinfo")
NUM_NODES = 3
GPUS_PER_NODE = 2
LIMIT_SECONDS = 60
NULL_DEVICE = os.makedev(1, 3)

# Accounting is off: status comes from squeue, which keeps ended jobs for MinJobAge. A requeued
# job waits for cred_expire. A job in `urgent` preempts those in `accel`, which Slurm then cancels.
SLURM_CONF = """\
ClusterName=toy
SlurmctldHost={host}(127.0.0.1)
SlurmctldPort={port}
CommunicationParameters=NoInAddrAny
SlurmUser=root
SlurmdUser=root
AuthType=auth/munge
AuthInfo=socket={root}/run/munge.sock,cred_expire=10
CryptoType=crypto/munge
StateSaveLocation={root}/spool/ctld
SlurmdSpoolDir={root}/spool/%n
SlurmctldPidFile={root}/run/slurmctld.pid
SlurmdPidFile={root}/run/slurmd.%n.pid
SlurmctldLogFile={root}/log/slurmctld.log
SlurmdLogFile={root}/log/slurmd.%n.log
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
JobAcctGatherType=jobacct_gather/none
AccountingStorageType=accounting_storage/none
MpiDefault=none
SwitchType=switch/none
SchedulerType=sched/backfill
SchedulerParameters=sched_interval=2,bf_interval=2
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
ReturnToService=2
MinJobAge=86400
SlurmdTimeout=5
SlurmctldTimeout=30
KillWait=3
InactiveLimit=0
JobRequeue=0
GresTypes=gpu
SlurmdParameters=config_overrides
MailProg=/bin/true
PreemptType=preempt/partition_prio
PreemptMode=CANCEL
PartitionName=batch Nodes={cpu_node} Default=YES MaxTime=4:00:00 State=UP
PartitionName=accel Nodes={gpu_nodes} MaxTime=1-0 State=UP
PartitionName=urgent Nodes={gpu_nodes} PriorityTier=9 State=DOWN
"""
# More cores and memory than there may be: config_overrides lets jobs queue by these numbers.
# Jobs can use four cores, while sinfo shows six.
NODE = (
    "NodeName={node} NodeHostname={host} NodeAddr=127.0.0.1 Port={port} RealMemory=64000"
    " Sockets=1 CoresPerSocket=6 CoreSpecCount=2{gres} State=UNKNOWN\n"
)
GRES = "NodeName={node} Name=gpu Type=h200 File={root}/dev/{node}-gpu[0-{last}]\n"


def obstacle() -> str | None:
    """Why no cluster can stand here, or None."""
    missing = [name for name in PROGRAMS if shutil.which(name) is None]
    if missing:
        return f"no {', '.join(missing)}; Debian has them in slurm-wlm and munge"
    if os.geteuid() != 0:
        return "slurmd of a test runs as root only"
    if any((ETC / name).exists() for name in LINKS):
        return f"a Slurm is configured in {ETC}"
    return None


@dataclass(frozen=True)
class Cluster:
    """A running cluster; its files stand in `root`."""

    root: Path

    @property
    def nodes(self) -> list[str]:
        """Names that no other cluster has: processes are known as this one's by them."""
        tag = hashlib.sha256(str(self.root).encode()).hexdigest()[:8]
        return [f"n{number}-{tag}" for number in range(1, NUM_NODES + 1)]

    def ask(self, *command: str) -> str:
        """What a program of Slurm says; one that hangs is an error."""
        answer = subprocess.run(command, capture_output=True, text=True, timeout=30, check=True)
        return answer.stdout

    def running(self, rule: str) -> list[tuple[str, str]]:
        """(job id, node) of the running jobs of a rule."""
        lines = self.ask("squeue", "-h", "-t", "RUNNING", "-o", "%A|%N|%k").splitlines()
        jobs = [line.split("|", 2) for line in lines]
        return [(job, node) for job, node, comment in jobs if rule in comment]

    def states(self) -> dict[str, str]:
        """State of each node."""
        lines = self.ask("sinfo", "-h", "-N", "-p", "batch,accel", "-o", "%N %T").splitlines()
        return dict(line.split() for line in lines)

    def processes(self, node: str, module: str) -> list[psutil.Process]:
        """The processes that run a Python module on a node."""
        processes = []
        for process in psutil.process_iter():
            with suppress(psutil.Error):
                if process.environ().get("SLURMD_NODENAME") == node and module in process.cmdline():
                    processes.append(process)
        return processes

    def suspend(self, node: str, module: str) -> None:
        for process in self.processes(node, module):
            process.suspend()

    def preempt(self, node: str) -> None:
        """Preempt the jobs on a node. This opens a second partition with GPUs."""
        self.ask("scontrol", "update", "PartitionName=urgent", "State=UP")
        options = "--partition=urgent", f"--nodelist={node}", "--exclusive", "--output=/dev/null"
        self.ask("sbatch", *options, "--wrap=true")

    def end_time(self, job: str) -> None:
        """Move a job's time limit to now, and wait for Slurm, which checks twice a minute."""
        self.ask("scontrol", "update", f"JobId={job}", "EndTime=now+2")
        state = "squeue", "-h", "-t", "all", "-j", job, "-o", "%T"
        wait_until(lambda: "TIMEOUT" in self.ask(*state), "the time limit", 120)

    def trainings(self) -> list[list[str]]:
        """[state, memory, nodes, GPUs per node] of all fine-tuning jobs so far, in order."""
        text = self.ask("squeue", "-h", "-t", "all", "-S", "i", "-o", "%T|%m|%D|%b|%k")
        return [line.split("|")[:4] for line in text.splitlines() if "rule_finetune" in line]

    def jobs(self) -> list[dict[str, str]]:
        """Slurm's records of all jobs of workflows so far, each with its `rule`."""
        lines = self.ask("scontrol", "--oneliner", "show", "job").splitlines()
        return [
            dict(re.findall(r"(\S+?)=(\S*)", line), rule=rule[1])
            for line in lines
            if (rule := re.search(r"Comment=rule_(\w+?)_wildcards", line))
        ]

    def kill_node(self, node: str) -> None:
        """SIGKILL a slurmd and all that runs below it, as a power cut would."""
        self.kill_daemon(f"slurmd.{node}")
        kill_jobs([node])

    def kill_daemon(self, name: str) -> None:
        path = self.root / f"run/{name}.pid"
        if path.exists():
            with suppress(psutil.NoSuchProcess):
                psutil.Process(int(path.read_text())).kill()


@contextmanager
def running_cluster(root: Path) -> Iterator[Cluster]:
    """A cluster below an empty folder, ended with everything that it started.

    Raises:
        FileExistsError: If another cluster stands on this machine, which is left alone.
    """
    cluster = Cluster(root)
    claim(root)
    try:
        set_up(cluster)
        start(cluster)
        wait_until(lambda: set(cluster.states().values()) == {"idle"}, "nodes that are idle")
        yield cluster
    finally:
        tear_down(cluster)


def claim(root: Path) -> None:
    """Make this the machine's cluster; the links are the lock, and only their maker goes on."""
    ETC.mkdir(exist_ok=True)
    root.mkdir(parents=True, exist_ok=True)
    for name in LINKS:
        if is_left_behind(ETC / name):
            (ETC / name).unlink()
    (ETC / "slurm.conf").symlink_to(root / "etc/slurm.conf")


def is_left_behind(link: Path) -> bool:
    """Whether a link is that of a cluster whose session was killed, and whose folder is gone."""
    if not link.is_symlink():
        return False
    target = link.readlink()
    return target.is_absolute() and target.parent.name == "etc" and not target.parents[1].exists()


def set_up(cluster: Cluster) -> None:
    """Configuration, key and fake devices."""
    root, names = cluster.root, cluster.nodes
    for name in ("etc", "log", "run", "dev", "spool/ctld", *(f"spool/{node}" for node in names)):
        (root / name).mkdir(parents=True)
    host, ports = socket.gethostname(), free_ports(NUM_NODES + 1)
    cpu_node, *gpu_nodes = names
    gpus = f" Gres=gpu:h200:{GPUS_PER_NODE}"
    nodes = "".join(
        NODE.format(node=node, host=host, port=port, gres=gpus * (node in gpu_nodes))
        for node, port in zip(names, ports[1:], strict=True)
    )
    # Nodes are declared before the partitions that name them.
    text = SLURM_CONF.format(
        root=root, host=host, port=ports[0], cpu_node=cpu_node, gpu_nodes=",".join(gpu_nodes)
    )
    text, partitions = text.split("Partition", 1)
    (root / "etc/slurm.conf").write_text(f"{text}{nodes}Partition{partitions}")
    gres = (GRES.format(node=node, root=root, last=GPUS_PER_NODE - 1) for node in gpu_nodes)
    (root / "etc/gres.conf").write_text("AutoDetect=off\n" + "".join(gres))
    for node in gpu_nodes:
        for number in range(GPUS_PER_NODE):
            os.mknod(root / f"dev/{node}-gpu{number}", stat.S_IFCHR | 0o666, NULL_DEVICE)
    key = root / "etc/munge.key"
    key.write_bytes(os.urandom(1024))
    key.chmod(0o600)
    (ETC / "gres.conf").symlink_to(root / "etc/gres.conf")


def start(cluster: Cluster) -> None:
    """The four daemons; each goes to the background by itself."""
    root = cluster.root
    munge = [f"--key-file={root}/etc/munge.key", f"--socket={root}/run/munge.sock"]
    munge += [f"--pid-file={root}/run/munged.pid", f"--log-file={root}/log/munged.log"]
    commands = [["munged", "--force", *munge, f"--seed-file={root}/run/munge.seed"]]
    conf = str(root / "etc/slurm.conf")
    commands += [["slurmctld", "-f", conf, "-c"]]
    commands += [["slurmd", "-f", conf, "-N", node] for node in cluster.nodes]
    for command in commands:
        subprocess.run(command, check=True, timeout=30, stdout=subprocess.DEVNULL)


def tear_down(cluster: Cluster) -> None:
    """End this cluster's jobs, then its daemons; take its links out of /etc/slurm."""
    kill_jobs(cluster.nodes)
    for name in (*(f"slurmd.{node}" for node in cluster.nodes), "slurmctld", "munged"):
        cluster.kill_daemon(name)
    # A step whose processes have gone keeps its own daemon, which works in the cluster's folder.
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if is_step_daemon(process) and Path(process.cwd()).is_relative_to(cluster.root):
                process.kill()
    for name in LINKS:
        link = ETC / name
        if link.is_symlink() and link.readlink() == cluster.root / "etc" / name:
            link.unlink()


def kill_jobs(nodes: Collection[str]) -> None:
    """SIGKILL what runs on some nodes, and the daemons of its steps."""
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if process.environ().get("SLURMD_NODENAME") in nodes:
                for part_of_job in (process, *filter(is_step_daemon, process.parents())):
                    part_of_job.kill()


def is_step_daemon(process: psutil.Process) -> bool:
    return process.name().startswith("slurmstepd")


def free_ports(count: int) -> list[int]:
    """Ports of loopback that nobody listens on now."""
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [int(listener.getsockname()[1]) for listener in sockets]
    for listener in sockets:
        listener.close()
    return ports


def wait_until(condition, what: str, limit: float = LIMIT_SECONDS) -> None:
    """Wait for a condition; an error names what never came."""
    end = time.monotonic() + limit
    while not condition():
        assert time.monotonic() < end, f"waited {limit} s for {what}"
        time.sleep(0.5)
