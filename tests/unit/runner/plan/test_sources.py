"""Where a target's unlabelled videos come from, and which jobs see them."""

import pytest

from pipelines.runner.plan import data, training


@pytest.fixture
def make_source(make_plan, tmp_path):
    """Factory `make_source(*entries)` of a plan, and the name of a target's source."""
    (tmp_path / "few").mkdir()
    for name in "abc":
        (tmp_path / f"few/{name}.avi").touch()
    rows = ["video,label,group,one,two", "a.avi,jump,,train,test", "b.avi,jump,,test,train"]
    (tmp_path / "few/annotations.csv").write_text("\n".join([*rows, "c.avi,,,unlabelled,"]) + "\n")
    few = {"root": "few", "num_shards": 2, "splits": ["one", "two"]}
    view = {"dataset": "few", "exclude_classes": ["jump"]}

    def make(*entries):
        target = {"preset": "smoke", "dataset": "few", "source": entries}
        plan = make_plan(datasets={"few": few}, views={"part": view}, targets={"mine": target})
        return plan, plan.datasets.source("mine", "one")

    return make


def test_two_splits_of_a_dataset_are_a_source_and_list_each_shard_once(make_source):
    plan, source = make_source("few:one", "few:two")

    student = plan.stages[training.self_train(plan, "smoke", "few.one.flow.seed0", source)]

    assert student.made_from["dataset"] == ["few"]
    assert data.select_source(plan, source).made_from["splits"] == [
        "few/splits/one",
        "few/splits/two",
    ]
