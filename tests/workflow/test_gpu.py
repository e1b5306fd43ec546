"""The real jobs with the profile `1_gpu`: on a simulated GPU, and with `-m gpu` on a real one."""

import json
import re
import shutil
from dataclasses import replace
from statistics import mean

import pandas as pd
import pytest
import torch
import yaml

from pipelines.features.flow.raft import RaftNetwork
from pipelines.models.onnx_runtime import PROVIDER_VARIABLE
from pipelines.papers.action_boxes.detection_store import average_precisions, read_detections
from pipelines.papers.training.history_store import read_history
from tests.encoders import write_encoder, write_image_network
from tests.own_code import OBJECTIVE
from tests.simulated_cuda.device import REPORT
from tests.simulated_cuda.machines import with_gpus
from tests.workflow.conftest import once
from tests.workflow.test_recordings import write_days
from tests.workflow.workspace import REPOSITORY, Workspace, environment

pytestmark = pytest.mark.slow

PROFILE = "--workflow-profile", str(REPOSITORY / "workflow/profiles/1_gpu"), "--cores", "2"
PROTOCOLS = yaml.safe_load((REPOSITORY / "workflow/protocols.yaml").read_text())
RECIPES = [*yaml.safe_load((REPOSITORY / "workflow/presets/paper.yaml").read_text())["pretraining"]]
SHORT_CLIPS = {"evaluation.clips.num_frames": 16, "evaluation.clips.stride": 1}
TABLE5 = ["random", "appearance", "mers", "mars", "motionfit"]
DETECTIONS = "results/evaluation/action_smoke/random/split1/seed0/detections.parquet"
SUPERVISED = "results/training/supervised/smoke/demo_smoke.split1/seed0/model.pt"
RANDOM = "results/evaluation/smoke/random/split1/seed0/model.pt"
GPU_RULES = {
    *("train_teacher", "extract_features", "self_train", "distill_motion", "train_supervised"),
    *("pretrain", "encode_frames", "finetune", "test_model", "retrieve", "extract_edges"),
    *("finetune_detector", "detect_actions", "encode_videos", "train_network"),
}


def pretrained(recipe, seed=0):
    return f"results/pretraining/smoke/{recipe}/demo_smoke.split1/seed{seed}/model.pt"


def write_project(folder):
    """Write the inputs of a project with every kind of network, and return its configuration."""
    (folder / "tables").mkdir(parents=True)
    (folder / "own.py").write_text(OBJECTIVE)
    torch.manual_seed(0)
    torch.save(RaftNetwork("small").module.state_dict(), folder / "raft.pth")
    rows = [
        {"name": name, "method": "random", "protocol": name}
        | ({"measures": ["recall_1"]} if protocol.get("measures") == "retrieval" else {})
        | {"changes": SHORT_CLIPS}
        for name, protocol in PROTOCOLS.items()
    ]
    few_shot = next(row for row in rows if row["name"] == "mosi_few_shot")
    few_shot["changes"] = SHORT_CLIPS | {"evaluation.labels.per_class": 2}
    rows.append({"name": "frozen_encoder", "method": "encoder_attentive"})
    (folder / "tables/protocols.yaml").write_text(yaml.safe_dump({"title": "all", "rows": rows}))
    config = write_days(folder)
    network = {"num_folds": 2, "precision": "bfloat16", "schedule": {"length": 4}}
    config["presets"]["cpu"]["video_network"] = network
    raft = {"variant": "small", "num_updates": 1, "weights": "raft.pth", "short_side_px": 128}
    config["presets"]["smoke"] = {
        "looks": "",
        "validation": {"fraction": 0.5},
        "image_teacher": {"network": str(write_image_network(folder / "tiny-images"))},
        "motion": {"edges": {"flow": "raft"}, "raft": raft},
        "pretraining": {
            "own": {"objective": "own.py:Flow", "reads": ["rgb", "flow"]},
            "vcop": {"neighbour_score": {"dataset": "demo_smoke", "split": "split1"}},
        },
    }
    videos = {"num_unlabelled": 4, "num_frames": 16}
    config["datasets"] |= {
        "demo_smoke": {"num_shards": 1, "demo_videos": videos},
        "action_demo_smoke": {"num_shards": 1},
    }
    smoke = {"methods": [*TABLE5, "rgb_student"], "encoder": str(write_encoder(folder / "encoder"))}
    return config | {"targets": {"smoke": smoke, "days": {"network": True}}}


def on_gpus(work, name="RTX 4090", num_gpus=1):
    return replace(work, variables=with_gpus(environment(work.code), name, num_gpus))


def make(work, *files, **overlay):
    answer = work.snakemake(*files, *PROFILE, overlay=overlay)
    assert answer.returncode == 0, answer.stdout
    return answer.stdout


def logs_of(work, rule):
    return [path.read_text() for path in work.folder.glob(f"logs/*/{rule}/*.log")]


def reports_of(log):
    return [json.loads(text) for text in re.findall(f"{REPORT}(.*)", log)]


def finish(factory, is_simulated):
    def work_in(folder):
        config = yaml.safe_load((folder / "base.yaml").read_text())
        work = Workspace(folder / "work", REPOSITORY, config)
        return on_gpus(work) if is_simulated else work

    def run_all(folder):
        Workspace.create(folder / "work", {})
        (folder / "base.yaml").write_text(yaml.safe_dump(write_project(folder / "work")))
        tables = "results/smoke_table5.csv", "results/smoke_protocols.csv"
        models = (
            *map(pretrained, [*RECIPES, "own"]),
            "results/events/days/model.safetensors",
            SUPERVISED,
        )
        make(work_in(folder), *tables, *models, DETECTIONS)

    return work_in(once(factory, "simulated_gpu" if is_simulated else "real_gpu", run_all))


@pytest.fixture(scope="module")
def simulated(tmp_path_factory):
    return finish(tmp_path_factory, is_simulated=True)


@pytest.fixture(scope="module", params=["simulated", pytest.param("real", marks=pytest.mark.gpu)])
def finished(request, tmp_path_factory):
    if request.param == "real" and not torch.cuda.is_available():
        pytest.skip("no CUDA GPU in this machine")
    return finish(tmp_path_factory, is_simulated=request.param == "simulated")


def test_every_recipe_and_protocol_gives_a_result(finished):
    results = finished.folder / "results"
    table5 = pd.read_csv(results / "smoke_table5.csv", index_col="method")
    protocols = pd.read_csv(results / "smoke_protocols.csv")

    assert table5.loc[[*TABLE5, "rgb_student"], "top1_mean"].between(0, 100).all()
    assert len(protocols) == len(PROTOCOLS) + 1
    is_duplicate = protocols["reason"].str.contains("equals the row")
    assert protocols["mean"][~is_duplicate].between(0, 100).all()
    for recipe in [*RECIPES, "own"]:
        model = finished.folder / pretrained(recipe)
        assert read_history(model.with_name("history.parquet"))["loss"].between(0, 1e3).all()
        assert model.with_name("batch.png").exists()


def test_actions_are_detected_and_only_another_recipe_trains_again(finished):
    def rules_after(**detection):
        overlay = {"presets": {"smoke": {"evaluation": {"detection": detection}}}}
        return sorted(rule for rule, _ in finished.plan(DETECTIONS, *PROFILE, overlay=overlay))

    precisions = average_precisions(read_detections(finished.folder / DETECTIONS))

    assert {*precisions} == {"bounce", "rest", "slide"}  # "tremble" is not evaluated.
    assert 0 < mean(precisions.values()) <= 1
    assert rules_after() == []
    assert rules_after(max_labels_per_frame=None) == ["detect_actions"]
    assert rules_after(recipe={"dropout": 0.1}) == ["detect_actions", "finetune_detector"]


@pytest.mark.parametrize("rule", sorted(GPU_RULES))
def test_each_job_that_holds_the_gpu_computes_on_it(simulated, rule):
    reports = [reports_of(log) for log in logs_of(simulated, rule)]

    assert any(reports)
    if "shard" in next(simulated.folder.glob(f"logs/*/{rule}/*.log")).name:
        reports = filter(None, reports)  # A shared process reports in its last shard's log.
    assert all(len(report) == 1 and report[0]["convolutions"] for report in reports)


def test_no_other_job_starts_cuda(simulated):
    rules = {path.name for path in simulated.folder.glob("logs/*/*/")} - GPU_RULES

    assert {"train_student", "fit_clusters", "cluster_vectors", "classify_videos"} <= rules
    assert [rule for rule in rules if any(map(reports_of, logs_of(simulated, rule)))] == []


@pytest.mark.parametrize("provider", ["", "CPU"])
def test_a_training_on_the_cpu_does_not_start_cuda(smoke, tmp_path, provider):
    """If a provider is chosen for onnxruntime, the job can still see the GPU."""
    work = on_gpus(smoke.copy(tmp_path / "work"))
    work.variables[PROVIDER_VARIABLE] = provider

    answer = work.snakemake(
        pretrained("vcop"), "--cores", "1", overlay={"compute": {"device": "cpu"}}
    )

    assert answer.returncode == 0, answer.stdout
    logs = logs_of(work, "pretrain")
    assert logs
    assert not any(map(reports_of, logs))


@pytest.mark.parametrize("rule", ["finetune", "test_model", "extract_features", "retrieve"])
def test_clips_travel_as_integers(simulated, rule):
    reports = [report for log in logs_of(simulated, rule) for report in reports_of(log)]
    dtypes = {name for report in reports for name in report if name.startswith("clips as")}

    assert dtypes - {"clips as torch.int16"} == {"clips as torch.uint8"}


@pytest.mark.parametrize("num_processes", [1, 2])
@pytest.mark.release
def test_trainings_fit_a_small_memory(finished, tmp_path, num_processes):
    work = finished.copy(tmp_path / "work")
    if work.variables:
        work = on_gpus(work, num_gpus=num_processes)
    elif torch.cuda.device_count() < num_processes:
        pytest.skip("this machine has one GPU")
    shutil.rmtree(work.folder / "logs")
    recipes = ["video_la"] if num_processes == 2 else ["video_la", "modist"]
    # The warm-up of seed 0 stays. Two processes take long to start, so they train only once.
    batch_sizes = {"video_la": 64, "modist": 48}
    changes = {
        name: {"batch_size": batch_sizes[name], "clips": {"num_frames": 16}} for name in recipes
    }
    # MoDist's whole batch is augmented before it is split, and takes most of this budget.
    budget_gb = 0.042 if num_processes == 1 else 0.018
    make(
        work,
        *map(pretrained, recipes),
        compute={"device_memory_gb": budget_gb, "num_processes": num_processes},
        presets={"smoke": {"pretraining": changes}},
    )

    logs = logs_of(work, "pretrain")
    assert len(logs) == len(recipes)
    for log in logs:
        assert "activation checkpointing and" in log
        assert ("synchronised over 2" in log) == (num_processes == 2)


def test_a_mistake_that_a_cpu_hides_fails_its_job(simulated, tmp_path):
    work = simulated.copy(tmp_path / "work")
    (work.folder / "own.py").write_text(OBJECTIVE.replace("torch.rand(())", "torch.rand(2)"))

    answer = work.snakemake(pretrained("own"), *PROFILE)

    assert answer.returncode != 0
    assert "same device" in answer.stdout


@pytest.mark.parametrize(
    ("gpu", "settings", "facts"),
    [
        ("Tesla V100", "", ("Tesla V100", "sm_70", "docs/gpu.md")),
        ("RTX 3090", "", ("RTX 3090", "535.183.01", "580")),
        ("Tesla T4", "", ("Tesla T4", "training.common.precision=float16")),
        ("RTX 4090", "set=compute.num_processes=2", ("compute.num_processes",)),
        (None, "set=training.common.precision=float32", ("CUDA_VISIBLE_DEVICES",)),
    ],
)
def test_an_unusable_gpu_stops_the_run_before_its_first_job(workspace, gpu, settings, facts):
    work = workspace()
    work = on_gpus(work, gpu) if gpu else replace(work, variables={"CUDA_VISIBLE_DEVICES": ""})

    answer = work.snakemake(RANDOM, *PROFILE, *(["--config", settings] if settings else []))

    assert answer.returncode != 0
    assert [fact for fact in facts if fact not in answer.stdout] == []
    assert not (work.folder / "logs").exists()


def test_a_t4_trains_in_float16(simulated, tmp_path):
    work = on_gpus(simulated.copy(tmp_path / "work"), "Tesla T4")

    make(work, RANDOM, pretrained("modist"), set="training.common.precision=float16")

    for model in (RANDOM, pretrained("modist")):
        stamp = json.loads(torch.load(work.folder / model, weights_only=True)["stamp"])
        assert json.loads(stamp["config"])["recipe"]["precision"] == "float16"


def test_without_the_profile_an_unusable_gpu_is_named_before_the_cpu_trains(smoke, tmp_path):
    work = on_gpus(smoke.copy(tmp_path / "work"), "Tesla V100")

    answer = work.snakemake(pretrained("vcop"), "--cores", "1")

    assert answer.returncode == 0, answer.stdout
    assert answer.stdout.index("Tesla V100") < answer.stdout.index("jobs done")


@pytest.mark.parametrize(("gpu", "precision"), [("RTX 4090", "bfloat16"), ("Tesla T4", "float32")])
def test_the_job_chooses_and_records_its_precision(workspace, gpu, precision):
    work = on_gpus(login_node := workspace(), gpu)
    overlay = {"set": "training.common.precision=auto"}

    answer = work.snakemake(RANDOM, "--cores", "2", overlay=overlay)

    assert answer.returncode == 0, answer.stdout
    stamp = json.loads(torch.load(work.folder / RANDOM, weights_only=True)["stamp"])
    assert stamp["precision"] == precision
    assert not login_node.plan(RANDOM, overlay=overlay)
