from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from pipelines.runner.costs import loader_memory
from pipelines.runner.costs.schedule import Demand, Resources


@pytest.mark.parametrize(
    ("num_cores", "free_mb", "has_warning"), [(9, 64, True), (9, 400, False), (1, 64, False)]
)
def test_the_buffers_of_all_workers_must_fit_shared_memory(
    monkeypatch, tmp_path, num_cores, free_mb, has_warning
):
    recipe, clips = {"batch_size": 64, "clips_per_video": 1}, {"num_frames": 32, "crop_px": 224}
    stage = SimpleNamespace(settings={"recipe": recipe, "clips": clips}, made_from={"frames": ""})
    compute = {"num_nodes": 1, "num_processes": 1, "num_threads": 1, "num_workers": None}
    plan = SimpleNamespace(stages={"hash": stage}, settings=SimpleNamespace(compute=compute))
    job = Mock(stage=stage, wildcards={"stage": "hash"})
    job.name = "finetune"
    monkeypatch.setattr(loader_memory, "SHARED_MEMORY", tmp_path)
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(free=free_mb * 10**6))

    warning = loader_memory.shared_memory_warning(plan, {job: Demand(Resources(num_cores), 1, [])})

    assert "347 MB" in warning if has_warning else not warning  # 24 parts of 3 clips
