import pytest
import yaml
from msgspec.structs import replace

from pipelines.io.errors import ConfigError
from pipelines.papers.tables.scope import NOT_COMPARABLE, ONE_SEED, Coverage, Scope, qualify
from pipelines.runner.plan.runs import check_target
from pipelines.runner.plan.scope import PAPER_SIZES, table_scope
from pipelines.runner.plan.tables import build_table
from pipelines.video.datasets.manifest import ProbedVideo, write_manifest
from tests.papers import papers_plan
from tests.workflow.workspace import REPOSITORY, write_ucf101

WHOLE = Coverage(2, 2, 2)
HALF_BATCHES = {"batch_size": 4, "grad_accum_steps": 2}


def row(**changes):
    cells = {"source": "", "published": 58.9, "status": "measured", "reason": "", "num_seeds": 3}
    return cells | changes


@pytest.fixture
def scope_of(make_plan, tmp_path):
    write_ucf101(tmp_path / "data/ucf101")

    def scope(target=(), **config):
        plan = make_plan(targets={"ucf101": {"source": ["ucf101"], **dict(target)}}, **config)
        for method in "motionfit", "mosi":
            plan.add_row(method, "ucf101", method)
        return table_scope(plan, "ucf101", plan.preset("ucf101"), plan.rows.values())

    return scope


def test_shortened_lists_and_subsets_count_against_the_official_size(scope_of):
    listed = scope_of({"splits": ["split1"]})
    subset = scope_of({"splits": ["split1"]}, datasets={"ucf101": {"classes": 1}})

    assert listed.complete == subset.complete == (101, 9537, 3783)
    assert subset.listed.num_classes == 1 < listed.listed.num_classes
    assert "1 of 101" in subset.caveats()[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("target", "config", "word"),
    [
        ({}, {}, ""),
        ({"preset": "copy"}, {"presets": {"copy": {"base": "paper", "compare": ["random"]}}}, ""),
        ({"preset": "cpu"}, {}, "cpu"),
        ({}, {"set": "clustering.kmeans.num_clusters=7"}, "num_clusters"),
        ({}, {"set": "pretraining.mosi.batch_size=7"}, "batch_size"),
        ({}, {"presets": {"paper": {"evaluation": {"finetuning": HALF_BATCHES}}}}, "batch_size"),
        ({}, {"set": "pretraining.modist.batch_size=7"}, ""),
        ({}, {"set": "pretraining.mosi.neighbour_score={dataset: ucf101, split: split1}"}, ""),
        ({"splits": ["split2"]}, {}, "split2"),
    ],
)
def test_other_settings_than_the_papers_are_named(scope_of, target, config, word):
    scope = scope_of(target, **config)

    assert [word in text for text in scope.differences] == [True] * bool(word)
    assert "kinetics400" in scope.source_differences[0]


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["1_gpu", "8_gpus"])
def test_a_profile_keeps_the_published_values(scope_of, profile):
    config = yaml.safe_load((REPOSITORY / f"workflow/profiles/{profile}/settings.yaml").read_text())
    scope = scope_of(**config)

    (qualified,) = qualify([row()], replace(scope, listed=scope.complete))

    assert qualified["published"] == 58.9
    assert qualified["reason"].count("bfloat16") == 1


@pytest.mark.parametrize("preset", ["paper", "laptop"])
def test_without_data_a_full_size_target_names_the_laptops_configuration(make_plan, preset):
    with pytest.raises(ConfigError, match="motion download") as error:
        check_target(make_plan(targets={"ucf101": {"preset": preset}}), "ucf101")

    assert ("ucf101_few_labels.yaml" in str(error.value)) == (preset == "paper")


def test_a_published_value_stays_only_beside_a_comparable_one():
    scope = Scope(complete=WHOLE, listed=WHOLE, source_differences=("another source",))

    same, single, other = qualify([row(), row(num_seeds=1), row(source="a")], scope)

    assert same == row()
    assert (single["published"], single["reason"]) == (58.9, ONE_SEED)
    assert other["published"] == ""
    assert all(part in other["reason"] for part in ("another source", "58.9"))


def test_unreadable_videos_count_as_missing(tmp_path):
    videos = [
        ProbedVideo(f"{label}{role}", "", label, None, {"s": role}, 0, 1.0, 1.0, 1, 1, 1, 1, "")
        for label, role in [("a", "train"), ("b", "train"), ("a", "test")]
    ]
    write_manifest(tmp_path / "manifest.parquet", videos, {})
    scope = Scope(("s",), WHOLE, WHOLE, str(tmp_path / "manifest.parquet"))

    (qualified,) = qualify([row()], scope)

    assert qualified["published"] == ""
    assert "1 of 2 test" in qualified["reason"]


@pytest.mark.parametrize(
    ("size", "is_papers"), [(2, False), (4, True), (4.4, True), (5, False), (240_000, False)]
)
def test_a_source_counts_only_if_it_has_the_papers_size(tmp_path, monkeypatch, size, is_papers):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setitem(PAPER_SIZES, "kinetics400", size)  # It has four training videos.

    table = build_table(papers_plan(tmp_path), "ucf101", "mosi_table5").settings

    assert [*table["scope"]["source_sizes"]] == ([] if is_papers else ["kinetics400"])


@pytest.mark.parametrize(
    ("target", "changes", "differs"),
    [
        ("hmdb51", {}, False),
        ("hmdb51", {"datasets": {"ucf101": {"classes": 1}}}, True),
        ("ucf101", {"targets": {"ucf101": {"teacher_labels": {"dataset": "hmdb51"}}}}, True),
    ],
)
def test_another_teacher_is_not_the_papers(tmp_path, monkeypatch, target, changes, differs):
    monkeypatch.chdir(tmp_path)

    table = build_table(papers_plan(tmp_path, **changes), target, "table5").settings

    assert any("teacher" in text for text in table["scope"]["differences"]) == differs


def test_a_source_of_another_size_concerns_its_rows_and_the_quoted_ones():
    scope = Scope(source_sizes={"small": "it is small"})
    quoted = row(status="published")

    small, whole, beside = qualify([row(source="small"), row(source="whole"), quoted], scope)

    assert (small["published"], whole["published"]) == ("", 58.9)
    assert "it is small" in small["reason"]
    assert NOT_COMPARABLE in beside["reason"]
    assert qualify([row(source="whole"), quoted], scope)[1] == quoted
