"""Hold `settings/usage.py` against the jobs: a setting is in use if it changes an output.

The jobs of a row run again in this process, with one value of their settings changed. The test
takes a seeded sample; `ALL_EFFECTS=1 python -m pytest tests/workflow/test_effects.py` takes all.
"""

import hashlib
import importlib
import json
import os
import random
import re
import shlex
import tempfile
from collections import defaultdict
from functools import cache
from pathlib import Path
from typing import NamedTuple, get_type_hints

import h5py
import msgspec
import numpy as np
import pandas as pd
import pytest
import torch

from pipelines.features.flow.raft import RaftNetwork
from pipelines.io.command import Output, read_arguments
from pipelines.io.errors import PipelineError
from pipelines.runner.plan.key_names import config_key, stages_behind
from pipelines.runner.plan.plan import Plan
from pipelines.runner.plan.stage import ADDRESS, Stage
from pipelines.runner.plan.table_rows import find_row, row_config
from pipelines.settings.load import read_settings
from pipelines.settings.sections import at_path, leaves, replaced
from pipelines.settings.usage import RGB_KEYS, Usage
from tests.encoders import write_image_network
from tests.workflow.workspace import REPOSITORY, Workspace

pytestmark = pytest.mark.slow

METHODS = (
    *("random", "motionfit", "appearance", "mers", "mars", "supervised", "stc", "distinit", "vcop"),
    *("mosi", "modist", "rgb_contrast", "video_ir", "video_la", "video_la_idt_fixed"),
    *("video_la_idt", "idt_labels", "vcop_labels", "idt_svm"),
)
RAW_FLOW = {"motion.edges": {"kind": "raw-flow", "flow": "raft", "frame_gap": 14}}
ROWS = {method: {"method": method} for method in METHODS} | {
    "raft": {"method": "modist", "changes": RAW_FLOW},
    "retrieval": {"method": "mosi", "measures": ["recall_1"]},
    "detection": {
        "method": "random",
        "measures": ["map"],
        "changes": {"backbones.appearance": "r2plus1d-tiny"},
    },
}
# These share no expensive stage, so that a sample is quick.
QUICK_ROWS = ("supervised", "vcop", "mosi", "rgb_contrast", "video_ir", "video_la", "vcop_labels")
# The fine-tuning and the test of other rows are like MotionFit's.
EVALUATED_ROWS = ("random", "motionfit", "mars", "idt_svm", "retrieval", "detection")
# All trainings share the code of optimiser and schedule. These rows get all of its keys.
OPTIMISED_ROWS = ("random", "modist", "detection")
VIDEOS = {"num_train_per_class": 2, "num_unlabelled": 2, "num_frames": 20}
PRESET = {
    "backbones": {"motion": "tiny3d", "appearance": "tiny3d"},
    "frames": {"target_fps": None},
    "image_teacher": {"network": "teacher", "side_px": 32},
    "trajectories": {"tracks": {"stride_px": 5}},
    "motion": {"raft": {"variant": "small", "num_updates": 1, "weights": "raft.pth"}},
    "training": {
        "common": {
            "optimizer": {"name": "sgd", "learning_rate": 0.01},
            "schedule": {"length": 3, "decay": "step", "drops": [2], "validate_every": 3},
        },
        "supervised": {"true_motions": True},
    },
    "pretraining": {
        "mosi": {"batch_size": 1},
        "modist": {"options": {"motion": {"backbone": "tiny3d"}}},
    },
}
CONFIG = {
    "datasets": {
        "demo_smoke": {"num_shards": 1, "demo_videos": VIDEOS | {"height": 64, "width": 80}},
        "action_demo_smoke": {"num_shards": 1, "scenes": {"num_train": 4, "num_test": 2}},
    },
    "presets": {"smoke": PRESET},
}
COLOUR = {"brightness": 0.3}
# Values to try, where doubling or negating will not do.
OTHER_VALUES = {
    "name": ["adam"], "rate_for_videos": [64], "dampening": [0.5], "unit": ["epochs", "clip"],
    "decay": ["cosine"], "drops": [[1]], "warmup_start": [0.9], "validate_every": [1],
    "dropout": [0.7], "checkpoint": ["best"], "clip_grad_norm": [1e-3], "fraction": [0.5],
    "per_class": [1], "choice": ["first"], "groups_per_class": [1], "crop_px": [24],
    "rgb_mean": [[0.1] * 3], "rgb_std": [[0.5] * 3], "colour_jitter": [COLOUR], "colour": [COLOUR],
    "crop_scales": [[0.6, 0.7]], "sampling": ["segments", "at_30_fps"], "adapter_rank": [2],
    "resized_crop": [{"area": [0.3, 0.6]}], "trainable": ["last_1"], "axes": ["x"],
    "frozen_statistics": ["updated"], "validation_score": ["loss"], "mask_ratio": [[0.2, 0.3]],
    "flip": ["relabel"], "terms": [["visual", "motion"]], "negatives": ["key_modality"],
    "crop_area": [[0.8, 1.0]], "crop_ratio": [[0.4, 0.5]], "px": [[1.0, 2.0]], "copies": [3],
    "threshold": [9.0], "pairing": ["synchronous"], "form": ["nce", "official"],
    "source_subset": [{"seed": 0, "fraction": 0.5}], "init": ["random", "k-means++"],
    "method": ["sklearn"], "num_iterations": [1], "num_restarts": [9], "start": ["init_from"],
    "queue_size": [4], "granularity": ["video", 3], "max_fit_units": [8], "max_fit_videos": [6],
    "placement": ["random"], "window": ["short_side"], "average": ["logits"], "pooling": ["gap"],
    "distance": ["l2"], "ranks": [[1, 2]], "median_filtering": [5], "bound_px": [0.5],
    "kind": ["frame-difference"], "num_scales": [1], "scale_step": [0.8], "inner_iterations": [1],
    "outer_iterations": [1], "grey_probability": [0.95], "probability": [0.05], "length": [4],
    "source_px": [44], "short_side_px": [136], "frame_gap": [15], "keypoints": ["sift"],
    "max_height_px": [48], "quality": [0.2], "tolerance": [1e3], "variance_floor": [0.1],
    "max_tracks": [2], "cost": [1e-3], "vectors": ["fisher"], "model": ["other"], "step": [1],
}  # fmt: skip
# These can have an effect, but need not in three steps on a few tiny videos.
SUBTLE_KEYS = ("validate_every", "num_iterations", "num_restarts", "features.batch_size")
READ_ELSEWHERE = {
    ("detection", "evaluation.detection.max_labels_per_frame"),  # by the table
    *(("idt_svm", f"validation.{key}") for key in ("fraction", "by_group")),  # for a report
    # The flow teacher ignores these, but the other stages inherit them.
    *((row, f"clips.{key}") for row in ("mars", "motionfit") for key in RGB_KEYS),
}


class Job(NamedTuple):
    module: str
    settings: Path
    options: tuple[str, ...]


def other_values(key, value):
    name = key.rpartition(".")[2]
    if name in OTHER_VALUES:
        return [other for other in OTHER_VALUES[name] if other != value]
    if isinstance(value, bool):
        return [not value]
    if isinstance(value, int):
        return [value * 2 or 1]
    return [value / 2 or 0.2] if isinstance(value, float) else []


def content(path):
    """Return the data of an output, without its record of the settings."""
    if path.suffix == ".parquet":
        return pd.read_parquet(path).to_json(double_precision=15).encode()
    if path.suffix == ".pt":
        state = torch.load(path, weights_only=True)["state"]
        return b"".join(tensor.numpy().tobytes() for tensor in state.values())
    if path.suffix != ".h5":
        return b""
    with h5py.File(path) as file:
        # The `means` of motion maps vary in their last bit from run to run.
        arrays = [np.asarray(file[name]) for name in file if name != "means"]
    return b"".join(str(x.tolist()).encode() if x.dtype == object else x.tobytes() for x in arrays)


@cache
def output_digest(job, settings_text):
    main = importlib.import_module(job.module).main
    with tempfile.TemporaryDirectory(dir=".") as folder:
        (settings := Path(folder, "settings.json")).write_text(settings_text)
        args = read_arguments(get_type_hints(main)["args"], [str(settings), *job.options])
        outputs = {
            field.name: Path(folder, field.name + getattr(args, field.name).suffix)
            for field in msgspec.structs.fields(args)
            if field.type == Output
        }
        main(msgspec.structs.replace(args, **outputs))
        data = [content(path) for name, path in outputs.items() if name != "history"]
    return hashlib.sha256(b"".join(data)).hexdigest()


def effect_of(places):
    """Return the last value that the jobs accepted, and whether it changed an output; or None."""
    outcome = None
    for job, path in places:
        stage = Stage.read(job.settings)
        is_on_flow = "flow" in (*stage.made_from, stage.settings.get("modality"))
        if is_on_flow and path.endswith(("crop_scales", "resized_crop")):
            continue  # Planning refuses to resize flow.
        before = output_digest(job, stage.text())
        for value in other_values(path, at_path(stage.settings, path)):
            stage.settings = replaced(stage.settings, path, value)
            try:
                outcome = value, output_digest(job, stage.text()) != before
            except PipelineError:
                continue
            if outcome[1]:
                return outcome
    return outcome


def plan_rows(names):
    """Return a plan, and the last file to make for each row."""
    Path("tables").mkdir(exist_ok=True)
    rows = [{"name": name, **ROWS[name]} for name in names]
    Path("tables/every.yaml").write_text(json.dumps({"title": "all", "rows": rows}))
    plan = Plan(read_settings(CONFIG, REPOSITORY / "workflow"), REPOSITORY / "workflow/tables")
    files = {}
    for name in names:
        target = "action_smoke" if name == "detection" else "smoke"
        row = row_config(plan, *find_row(plan, f"{target}_every", name), "every")
        (run,) = row["runs"]
        is_evaluated = name in EVALUATED_ROWS
        files[name] = (run.predictions or row["retrievals"][0]) if is_evaluated else run.initial
        plan.stages.save(ADDRESS.findall(files[name])[0])
    return plan, files


def make_jobs(work, files):
    """Run the workflow, and return the first job of each stage by its hash."""
    answer = work.snakemake(*files, "--cores", "1", "-p", "--verbose")
    assert answer.returncode == 0, answer.stdout
    jobs = {}
    for line in re.findall(r"-m (pipelines\.\S+ results/.*)", answer.stdout):
        module, settings, *options = shlex.split(line)
        jobs.setdefault(Path(settings).parent.name, Job(module, Path(settings), tuple(options)))
    return jobs


def settings_of_row(plan, jobs, name, file):
    """Return the jobs that get each key of the configuration, with its path in their settings."""
    places = defaultdict(list)
    for stage, method in stages_behind(plan.stages, file):
        job = jobs.get(Path(stage.folder).name)
        for path, _ in leaves(stage.settings):
            key = config_key(stage, path, method)
            is_shared = re.search(r"\.(optimizer|schedule)\.(?!learning_rate)", key)
            # Without the row's fine-tuning, the effect of `validation` is unknown.
            is_unknown = key.startswith("validation.") and name not in EVALUATED_ROWS
            if job and key and not is_unknown and (name in OPTIMISED_ROWS or not is_shared):
                places[key].append((job, path))
    return places


def is_in_use(row, key, value):
    usage = Usage(replaced(row.values, key, value), row.method, row.role)
    return usage.reads(key) and not usage.disabled_by(key)


def write_networks():
    write_image_network(Path("teacher"))
    torch.manual_seed(0)
    torch.save(RaftNetwork("small").module.state_dict(), "raft.pth")


def test_a_setting_is_in_use_if_and_only_if_it_changes_an_output(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    rng, is_complete = random.Random(0), "ALL_EFFECTS" in os.environ
    names = [*ROWS] if is_complete else ["random", *rng.sample(QUICK_ROWS, 3)]
    write_networks()
    plan, files = plan_rows(names)
    jobs = make_jobs(Workspace.create(tmp_path, CONFIG), files.values())

    wrong, effects = [], set()
    for name, file in files.items():
        places = settings_of_row(plan, jobs, name, file)
        for key in sorted(places) if is_complete else rng.sample(sorted(places), 15):
            if outcome := effect_of(places[key]):
                value, has_effect = outcome
                effects.add(has_effect)
                is_excused = not has_effect and key.endswith(SUBTLE_KEYS)
                row = plan.rows[f"every/{name}"]
                if is_in_use(row, key, value) != has_effect and not is_excused:
                    wrong.append((name, key, value, has_effect))

    assert [case for case in wrong if case[:2] not in READ_ELSEWHERE] == []
    assert effects == {True, False}
