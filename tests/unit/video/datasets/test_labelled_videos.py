from types import SimpleNamespace

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from pipelines.io.errors import DatasetError
from pipelines.settings.training import LabelsConfig
from pipelines.video.datasets.labelled_videos import group_subset, label_subset

# Four runs, two jumps.
LABEL = {"a": "run", "b": "run", "c": "run", "d": "run", "x": "jump", "y": "jump"}


def subset(ids="abcdxy", split="split1", label=LABEL, **changes):
    return label_subset(list(ids), label, split, LabelsConfig(**changes))


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({"per_class": 1}, "ax"),
        ({"per_class": 2}, "abxy"),
        # 0.5 of 4 and of 2.
        ({"fraction": 0.5}, "abx"),
        # 0.4 of 4 is 1.6, of 2 is 0.8.
        ({"fraction": 0.4}, "abx"),
        # 0.125 of 4 is a half, rounded up; every class keeps one.
        ({"fraction": 0.125}, "ax"),
        ({"fraction": 0.01}, "ax"),
    ],
)
def test_first_takes_the_beginning_of_each_class(changes, expected):
    assert subset("yxdcba", choice="first", **changes) == list(reversed(expected))


@pytest.mark.slow
@given(
    counts=st.lists(st.integers(3, 9), min_size=1, max_size=4),
    small=st.integers(1, 3),
    fractions=st.tuples(st.floats(0.01, 1), st.floats(0.01, 1)),
    draw=st.integers(0, 3),
    choice=st.sampled_from(["random", "first"]),
)
def test_subsets_are_stratified_nested_and_independent_of_order(
    counts, small, fractions, draw, choice
):
    label = {f"{kind}-{n}": str(kind) for kind, count in enumerate(counts) for n in range(count)}
    same = {"draw": draw, "choice": choice}
    few = subset(label, label=label, per_class=small, **same)
    low, high = (subset(label, label=label, fraction=f, **same) for f in sorted(fractions))

    assert [sum(label[key] == str(kind) for key in few) for kind in range(len(counts))] == [
        small
    ] * len(counts)
    assert set(low) <= set(high) <= set(label)
    assert set(few) <= set(subset(label, label=label, per_class=3, **same))
    assert {label[key] for key in low} == set(label.values())
    mixed = list(np.random.default_rng(0).permutation(list(label)))
    assert set(subset(mixed, label=label, per_class=small, **same)) == set(few)
    alone = [key for key in label if label[key] == "0"]
    assert set(subset(alone, label=label, per_class=small, **same)) == set(few) & set(alone)


def test_a_class_with_too_few_videos_is_named():
    with pytest.raises(DatasetError, match=r"expected 3 training videos .* split1.*: jump \(2\)"):
        subset(per_class=3)


def recorded(num_groups, labels=("jump", "run"), has_groups=True):
    """Three clips of each class from each recording."""
    return [
        SimpleNamespace(
            video_id=f"{label}{group}-{clip}",
            label=label,
            group=f"g{group}" if has_groups else None,
        )
        for label in labels
        for group in range(num_groups)
        for clip in range(3)
    ]


def groups_of(videos, count, seed=0, **changes):
    selected = group_subset(videos, LabelsConfig(groups_per_class=count, **changes), seed)
    return [(video.label, video.group) for video in selected]


@given(seed=st.integers(0, 99), count=st.integers(1, 5))
def test_whole_recordings_are_labelled_nested_and_independent_of_order(seed, count):
    videos = recorded(6)
    few = groups_of(videos, count, seed)

    assert len(few) == 2 * count * 3
    # Both classes come from the same recordings.
    assert len({group for _, group in few}) == count
    assert set(few) < set(groups_of(videos, count + 1, seed))
    assert groups_of(videos[::-1], count, seed) == few[::-1]


def test_seeds_and_draws_choose_other_recordings_unless_the_first_are_asked_for():
    videos = recorded(18)

    drawn = {
        frozenset(groups_of(videos, 4, seed, draw=draw)) for seed in range(3) for draw in (0, 1)
    }

    assert len(drawn) == 6
    assert {group for _, group in groups_of(videos, 2, seed=5, choice="first")} == {"g0", "g1"}


def test_a_clip_without_a_group_counts_as_one_and_a_small_class_keeps_all():
    assert len(groups_of(recorded(6, has_groups=False), 4)) == 2 * 4
    assert len(groups_of(recorded(6, ["jump"]) + recorded(1, ["run"]), 4)) == (4 + 1) * 3
