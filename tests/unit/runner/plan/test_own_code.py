"""Which stages depend on a user's code, and what a trial of them reports."""

import json
import sys
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

from pipelines.io.errors import ConfigError
from pipelines.papers.evaluation import try_stages
from pipelines.papers.evaluation.prediction_store import PredictionRow, write_predictions
from pipelines.papers.training.history_remarks import COLLAPSED
from pipelines.papers.training.history_store import write_history
from pipelines.runner import trials
from pipelines.runner.plan import evaluation, figures
from pipelines.runner.plan.links import link_all
from pipelines.runner.plan.pretraining import pretrain
from pipelines.runner.plan.table_names import build_latex_table
from pipelines.runner.plan.tables import build_table
from pipelines.runner.stored_runs import list_runs
from tests.commands import run_command
from tests.own_code import NET, OBJECTIVE, folder, write  # noqa: F401 - a fixture

pytestmark = pytest.mark.slow

SOURCE = "demo_smoke.split1"


@pytest.fixture
def planned(make_plan):
    write("flow.py", f"{OBJECTIVE}import losses")
    write("losses.py", "")
    write("net.py", NET)

    def plan(changes=""):
        recipe = {"objective": "flow.py:Flow", "reads": ["rgb", "flow"]}
        preset = {"pretraining": {"mine": recipe}, "backbones": {"appearance": "net.py:build"}}
        return make_plan(presets={"smoke": preset}, set=changes)

    return plan


def test_the_pretext_figure_calls_an_own_backbone_as_built(planned, make_plan):
    own, built_in = (
        figures.draw_pretext(plan, "smoke", "mosi", SOURCE, 0).settings
        for plan in (planned(), make_plan())
    )

    assert own["baseline"] == "as built"
    assert "baseline" not in built_in


def stages(plan):
    for method in ("mine", "random", "motionfit"):
        evaluation.test_model(plan, "smoke", method, "split1", 0, "test")
    return plan.stages


@pytest.mark.parametrize(
    ("file", "repeated"),
    [
        ("notes.py", []),
        ("flow.py", ["finetune", "pretrain_own", "test_model"]),
        ("losses.py", ["finetune", "pretrain_own", "test_model"]),
        ("net.py", [*["finetune", "test_model"] * 3, "pretrain_own", "self_train"]),
    ],
)
def test_an_edit_changes_exactly_the_stages_that_depend_on_it(planned, tmp_path, file, repeated):
    before = stages(planned())
    with (tmp_path / file).open("a") as text:
        text.write("\nEDITED = True")

    after = stages(planned())

    assert sorted(after[key].command for key in after.keys() - before) == sorted(repeated)


def test_a_title_names_the_row_and_repeats_no_job(planned):
    plan = planned("pretraining.mine.title=FlowNCE")

    assert stages(plan).keys() == stages(planned()).keys()
    assert build_latex_table(plan, "smoke", "table5").settings["names"]["mine"] == "FlowNCE"


def test_stored_runs_are_listed_with_their_differences_code_and_failures(planned):
    for weight, predicted, rank in [(1, "a", 9.0), (2, "b", 1.0)]:
        plan = planned(f"pretraining.mine.options.weight={weight}")
        tested = plan.stages[evaluation.test_model(plan, "smoke", "mine", "split1", 0, "test")]
        trained = plan.stages[pretrain(plan, "smoke", "mine", SOURCE, 0)]
        for stage in plan.stages.values():
            write(stage.path, stage.text())
        trained.copy_code()
        answers = [PredictionRow("v", "a", predicted, [1.0])]
        write_predictions(Path(tested.folder, "mine/split1/seed0/test.parquet"), answers, {})
        history = [{"step": 99, "feature_rank": rank}]
        write_history(Path(trained.folder, "mine/history.parquet"), history, {})

    _, first, second = "\n".join(list_runs([])).split(" pretraining.mine.options.weight: ")

    assert (first.split()[:2], second.split()[:2]) == (["1", "100.0"], ["2", "0.0"])
    assert (COLLAPSED in first, COLLAPSED in second) == (False, True)
    assert f"{trained.folder}/code" in second


def test_options_that_only_the_code_knows_can_be_set(planned):
    plan = planned("pretraining.mine.options.weight=1e-3")
    variant = plan.settings.presets.variant("smoke", {"pretraining.mine.options.frame_size": 2})

    stage = plan.stages[pretrain(plan, variant, "mine", SOURCE, 0)]

    assert stage.settings["recipe"]["options"] == {"weight": 0.001, "frame_size": 2}


@pytest.mark.parametrize(
    ("file", "text", "changes", "cause"),
    [
        ("flow.py", OBJECTIVE, "pretraining.mine.options.weighs=2", 'flow.py", line 6.*weight'),
        ("flow.py", OBJECTIVE, "pretraining.mine.reads=[rgb]", '(?s)flow.py", line 13.*`reads`'),
        ("flow.py", OBJECTIVE.replace("().mean()", "()"), "", r'flow.py", line 11.*\(4, 2\)'),
        ("flow.py", OBJECTIVE.replace(".mean()", ".mean().item()"), "", "gradient"),
        ("flow.py", OBJECTIVE.replace("features, 2", "features, 3"), "", 'flow.py", line 14'),
        (
            "flow.py",
            OBJECTIVE.replace('["rgb"].flatten(0, 1)', '["rgb"]'),
            "backbones.appearance=tiny3d",
            r'(?s)flow.py", line 14.*\(N, C, T, H, W\)',
        ),
        ("losses.py", "import not_installed", "", '(?s)losses.py", line 1.*not_installed'),
        (
            "net.py",
            NET.replace("*layers, nn.Ada", "nn.Flatten(2)) #"),
            "",
            r'net.py", line 3.*\(2, 3, 3136\)',
        ),
    ],
    ids=["option", "key", "loss", "item", "shape", "clips", "import", "features"],
)
def test_a_trial_names_the_users_line(planned, file, text, changes, cause):
    write(file, text)
    plan = planned(changes)
    stage = plan.stages[pretrain(plan, "smoke", "mine", SOURCE, 0)]

    with pytest.raises(ConfigError, match=cause):
        run_command(try_stages, trials=[{"settings": stage.settings, "code": stage.code}])


@pytest.mark.parametrize("is_removed", [False, True])
def test_a_forgotten_classifier_gets_a_warning(planned, caplog, is_removed):
    removal = "network.fc = nn.Identity(); " * is_removed
    imports = "from torch import nn\nfrom torchvision.models.video import mc3_18\n"
    write("net.py", f"{imports}def build(): network = mc3_18(); {removal}return network")
    plan = planned()
    stage = plan.stages[pretrain(plan, "smoke", "mine", SOURCE, 0)]

    run_command(try_stages, trials=[{"settings": stage.settings, "code": stage.code}])

    assert ("nn.Identity" in caplog.text) != is_removed


def test_a_loss_that_is_not_finite_gets_a_warning(planned, caplog):
    write("flow.py", OBJECTIVE.replace("weight=1.0", "weight=np.nan"))
    plan = planned()
    stage = plan.stages[pretrain(plan, "smoke", "mine", SOURCE, 0)]

    run_command(try_stages, trials=[{"settings": stage.settings, "code": stage.code}])

    assert "is nan" in caplog.text


@pytest.mark.parametrize(("pooling", "is_refused"), [("max_2x2x2", True), ("gap", False)])
def test_retrieval_without_a_map_is_refused_with_advice_that_works(planned, pooling, is_refused):
    tokens = "nn.Flatten(2), nn.Conv1d(8, 8, 1), nn.AdaptiveAvgPool1d(1)"
    write("net.py", NET.replace("nn.AdaptiveAvgPool3d(1)", tokens))
    plan = planned(f"evaluation.retrieval.pooling={pooling}")
    stage = plan.stages[evaluation.retrieve(plan, "smoke", "random", "split1", 0)]

    with pytest.raises(ConfigError, match="pooling: gap") if is_refused else nullcontext():
        run_command(try_stages, trials=[{"settings": stage.settings, "code": stage.code}])


CONTRASTIVE = """import torch
class Flow(torch.nn.Module):
    def __init__(self, backbone):
        super().__init__()
        self.backbone = backbone
    def forward(self, batch):
        first, second = (self.backbone(clips) for clips in batch["rgb"].unbind(1))
        return -(first @ second.T).log_softmax(1).diag().mean()
"""


def test_a_split_that_leaves_no_negatives_is_refused(planned, monkeypatch):
    write("flow.py", CONTRASTIVE)
    plan = planned(["pretraining.mine.clips_per_video=2", "pretraining.mine.batch_size=2"])
    stage = plan.stages[pretrain(plan, "smoke", "mine", SOURCE, 0)]
    trials = [{"settings": stage.settings, "code": stage.code}]
    run_command(try_stages, trials=trials)
    monkeypatch.setattr("pipelines.papers.training.distributed.num_processes", lambda: 2)

    with pytest.raises(ConfigError, match="negatives"):
        run_command(try_stages, trials=trials)


@pytest.mark.parametrize(
    ("statement", "fact", "is_refused"),
    [
        ("backbone.network[11] = torch.nn.Linear(8, 6)", "11.bias", True),
        ("backbone.network[2] = torch.nn.Tanh()", "network.2", True),
        ("backbone.network[2] = torch.nn.Identity()", "network.2", False),
        ("dict(backbone.named_parameters())", "backbone.network", False),
    ],
)
def test_a_change_of_the_backbone_is_named(planned, caplog, statement, fact, is_refused):
    write("flow.py", OBJECTIVE.replace("self.weight = weight", f"self.weight = 1; {statement}"))
    plan = planned()
    stage = plan.stages[pretrain(plan, "smoke", "mine", SOURCE, 0)]

    with pytest.raises(ConfigError, match=fact) if is_refused else nullcontext():
        run_command(try_stages, trials=[{"settings": stage.settings, "code": stage.code}])

    assert is_refused or fact in caplog.text


def test_a_row_names_the_changes_that_miss_its_pretraining(planned):
    changes = {"clips.num_frames": 8, "clips.stride": 2, "pretraining.mine.dropout": 0.3}
    row = {"name": "changed", "method": "mine", "changes": changes}
    write("tables/rows.yaml", json.dumps({"title": "rows", "rows": [row]}))

    table = build_table(planned("pretraining.mine.clips.num_frames=6"), "smoke", "rows")

    note = table.settings["rows"][0]["note"]
    assert [path in note for path in changes] == [True, False, True]


@pytest.mark.parametrize(
    "statement", ["import hidden_loss", "__import__('hidden' + '_loss')", "import hidden_parent"]
)
def test_an_edit_of_a_module_on_sys_path_repeats_only_its_jobs(planned, monkeypatch, statement):
    monkeypatch.setattr("sys.path", [*sys.path])
    write("lib/hidden_loss.py", "WEIGHT = 1")
    write("lib/hidden_parent.py", "import hidden_loss")
    write("losses.py", f"import os, sys\nsys.path.append(os.path.abspath('lib'))\n{statement}")

    def hashes():
        plan = planned()
        scratch = evaluation.finetune(plan, "smoke", "random", "split1", 0)
        return pretrain(plan, "smoke", "mine", SOURCE, 0), scratch

    def try_pretraining():
        stage = (plan := planned()).stages[pretrain(plan, "smoke", "mine", SOURCE, 0)]
        run_command(try_stages, trials=[{"settings": stage.settings, "code": stage.code}])

    original = hashes()
    try:
        try_pretraining()
        assert hashes() == original
        write("lib/hidden_loss.py", "WEIGHT = 2")
        edited = hashes()
        try_pretraining()
    finally:
        for name in ("hidden_loss", "hidden_parent"):
            sys.modules.pop(name, None)

    assert edited[0] != original[0]
    # A module with a computed name counts for the trial's backbone too.
    assert (edited[1] != original[1]) == ("+" in statement)
    assert hashes() == edited
    write("lib/hidden_loss.py", "WEIGHT = 1")
    assert hashes() == original


def test_two_objectives_may_each_have_a_module_of_the_same_name(make_plan):
    for name in ("old", "new"):
        write(f"lib_{name}/_losses.py", "")
        write(f"{name}.py", f"{OBJECTIVE}import sys\nsys.path.append('lib_{name}')\nimport _losses")
    reads = {"reads": ["rgb", "flow"]}
    recipes = {name: {"objective": f"{name}.py:Flow", **reads} for name in ("old", "new")}

    def planned():
        plan = make_plan(presets={"smoke": {"pretraining": recipes}})
        return plan, [pretrain(plan, "smoke", name, SOURCE, 0) for name in recipes]

    plan, before = planned()
    jobs = [SimpleNamespace(wildcards={"stage": address}) for address in before]
    compute = {"num_nodes": 1, "num_processes": 1}
    trials.try_stages(plan.stages, jobs, compute, {}, is_dry=True, is_for_other_gpu=False)
    write("lib_new/_losses.py", "WEIGHT = 2")

    _, after = planned()
    assert after[0] == before[0]
    assert after[1] != before[1]


def test_a_named_run_has_only_the_tensorboard_events_of_its_latest_training(planned, tmp_path):
    for weight in (1, 2):
        plan = planned(f"pretraining.mine.options.weight={weight}")
        address = pretrain(plan, "smoke", "mine", SOURCE, 0)
        for name in ("steps.csv", f"tensorboard/events.out.tfevents.{weight}"):
            write(f"{plan.stages[address].folder}/mine/{name}", "")
        link_all(plan.stages, [address])

    links = (tmp_path / "results/pretraining/smoke/mine/tensorboard").iterdir()
    assert [link.suffix for link in links] == [".2"]


FEATURES = 'self.backbone(batch["rgb"].flatten(0, 1))'
DETACHED = OBJECTIVE.replace(FEATURES, f"{FEATURES}.detach()")
COPIED = "import copy\n" + OBJECTIVE.replace("self.backbone(", "self.student(").replace(
    "self.weight = weight", "self.weight = weight; self.student = copy.deepcopy(backbone)"
)
MOVING_AVERAGE = f"""{COPIED.replace("noise = ", "self.average(); noise = ")}
    def average(self):
        for average, weight in zip(self.backbone.parameters(), self.student.parameters()):
            average.data.lerp_(weight.data, 0.001)
"""


def detached(start, step="pass"):
    """Return the detached objective with a statement in its constructor, and one in `forward`."""
    text = DETACHED.replace("self.weight = weight", f"self.weight = weight; {start}")
    return text.replace("noise = ", f"{step}; noise = ")


COUNTER = detached("self.n = 0", "self.n += 1")


@pytest.mark.parametrize(
    ("text", "max_frozen_steps", "is_refused"),
    [
        pytest.param(OBJECTIVE, 0, False, id="connected"),
        pytest.param(DETACHED, 0, True, id="detached"),
        pytest.param(detached("backbone.requires_grad_(False)"), 0, False, id="frozen"),
        pytest.param(COUNTER, 0, True, id="counter"),
        pytest.param(COUNTER, 100, False, id="declared"),
        pytest.param(COPIED, 0, True, id="copy"),
        pytest.param(MOVING_AVERAGE, 0, False, id="moving_average"),
        pytest.param(f"{DETACHED}    def before_step(self, step): pass\n", 0, False, id="hook"),
    ],
)
def test_an_objective_must_reach_the_backbone_unless_it_declares_a_warm_up(
    planned, monkeypatch, text, max_frozen_steps, is_refused
):
    monkeypatch.setenv("PIPELINE_MAX_FROZEN_STEPS", str(max_frozen_steps))
    write("flow.py", text)
    plan = planned()
    stage = plan.stages[pretrain(plan, "smoke", "mine", SOURCE, 0)]
    refusal = pytest.raises(ConfigError, match="max_frozen_steps")

    with refusal if is_refused else nullcontext():
        run_command(try_stages, trials=[{"settings": stage.settings, "code": stage.code}])
