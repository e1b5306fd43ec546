from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipelines.video.datasets.manifest import Video
from pipelines.video.datasets.splits import hold_out, source_split, videos_in_share


def video(number, label="jump", group=None, **roles):
    return Video(f"v{number:04d}", f"{number}.avi", label, group, roles)


labelled = st.builds(
    lambda number, label, group: video(number, label, group),
    st.integers(0, 9999),
    st.sampled_from(["a", "b", "c", None]),
    st.sampled_from(["g1", "g2", "g3", "g4", "g5", None]),
)
datasets = st.lists(labelled, max_size=60, unique_by=lambda item: item.video_id)


def ids(videos):
    return [item.video_id for item in videos]


def test_source_split_prefers_the_named_then_the_same_then_the_only_one():
    assert source_split(["few1", "split1"], "split1", "few1") == "few1"
    assert source_split(["few1", "split1"], "few1", "") == "few1"
    assert source_split(["all"], "split3", "") == "all"
    assert source_split(["few1", "split1"], "split3", "") == ""


@pytest.mark.slow
@settings(max_examples=150)
@given(datasets, st.floats(0, 0.99), st.integers(0, 3))
def test_hold_out_divides_whole_groups_and_keeps_every_class(videos, fraction, seed):
    train, validation = hold_out(videos, fraction, seed)

    assert not set(ids(train)) & set(ids(validation))
    assert sorted(ids(train + validation)) == sorted(ids(videos))
    assert ids(train) == [item for item in ids(videos) if item in set(ids(train))]
    groups = {item.group for item in train} & {item.group for item in validation}
    assert groups <= {None}
    assert {item.label for item in train} == {item.label for item in videos}
    assert bool(validation) == (fraction > 0 and bool(hold_out(videos, 0.5, 0)[1]))


@pytest.mark.slow
@settings(max_examples=50)
@given(datasets, st.randoms(use_true_random=False))
def test_hold_out_ignores_the_order_of_the_videos(videos, random):
    shuffled = random.sample(videos, len(videos))

    assert set(ids(hold_out(videos, 0.3, 1)[1])) == set(ids(hold_out(shuffled, 0.3, 1)[1]))


def test_hold_out_of_many_small_classes_takes_a_tenth_of_all():
    # Three videos a class: a tenth of one rounds to nothing, a tenth of all is 30.
    videos = [video(index, label=f"class{index // 3}") for index in range(300)]

    validation = hold_out(videos, 0.1, 0)[1]

    assert len(validation) == 30
    assert max(Counter(item.label for item in validation).values()) == 1


def test_hold_out_takes_whole_balanced_groups():
    # As UCF101's training lists: 18 groups, each with four videos of each of five classes.
    videos = [
        video(index, label=f"class{index % 5}", group=f"g{index // 20:02d}") for index in range(360)
    ]

    validation = hold_out(videos, 0.1, 0)[1]

    assert len({item.group for item in validation}) == 2
    assert set(Counter(item.label for item in validation).values()) == {8}


EVERYONE = [video(number) for number in range(4000)]


@pytest.mark.slow
@given(st.integers(1, 100), st.integers(1, 100))
def test_a_larger_share_holds_the_smaller_one_in_order(first, second):
    smaller, larger = (
        ids(videos_in_share(EVERYONE[:500], percent)) for percent in sorted([first, second])
    )
    held = set(smaller)

    assert [video_id for video_id in larger if video_id in held] == smaller


def test_drawing_single_videos_leaves_every_recording_in_training():
    videos = [video(number, group=f"g{number // 10}") for number in range(100)]

    train, held = hold_out(videos, 0.1, 0, by_group=False)

    assert len(held) == len({item.group for item in train}) == 10
