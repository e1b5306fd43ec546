import os
import sys

import pytest

from pipelines.io import cpu_quota, threads

V1 = "5:memory:/other\n4:cpu,cpuacct:/{}\n3:cpuset:/other\n0::/\n"
USER = "user.slice/user-1000.slice"
PERIOD = {"cpu/cpu.cfs_period_us": "100000\n"}


@pytest.mark.parametrize(
    ("memberships", "files", "expected"),
    [
        ("0::/\n", {"cpu.max": "800000 100000\n"}, 8),
        ("0::/\n", {"cpu.max": "765000 100000\n"}, 8),
        ("0::/\n", {"cpu.max": "5000 100000\n"}, 1),
        ("0::/\n", {"cpu.max": "max 100000\n"}, None),
        ("0::/\n", {"cpu.max": ""}, None),
        # Without a cgroup namespace, the limit is that of the own group or of a parent.
        ("0::/pod/box\n", {"pod/cpu.max": "400000 100000", "pod/box/cpu.max": "max 100000"}, 4),
        ("0::/pod/box\n", {"pod/other/cpu.max": "100000 100000"}, None),
        # systemd limits a user of a login node. joblib reads only the root's cpu.max, so misses it.
        (f"0::/{USER}/session-3.scope\n", {f"{USER}/cpu.max": "400000 100000"}, 4),
        (V1.format("docker/a1"), PERIOD | {"cpu/cpu.cfs_quota_us": "1600000\n"}, 16),
        (V1.format(""), PERIOD | {"cpu/cpu.cfs_quota_us": "-1\n"}, None),
        (V1.format("a"), {"cpu/a/cpu.cfs_quota_us": "1000", "cpu/a/cpu.cfs_period_us": "500"}, 2),
        (None, {}, None),
    ],
)
def test_the_quota_limits_the_processors(monkeypatch, tmp_path, memberships, files, expected):
    for name, text in (files | ({"self": memberships} if memberships else {})).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setattr(cpu_quota, "MOUNT", tmp_path)
    monkeypatch.setattr(cpu_quota, "MEMBERSHIPS", tmp_path / "self")
    monkeypatch.setattr(threads, "cpu_quota", cpu_quota.cpu_quota.__wrapped__)
    monkeypatch.setattr(os, "sched_getaffinity", lambda pid: range(96), raising=False)
    monkeypatch.delenv(threads.CORE_LIMIT, raising=False)

    assert threads.cpu_quota() == (expected or sys.maxsize)
    assert threads.num_processors() == (expected or 96)
