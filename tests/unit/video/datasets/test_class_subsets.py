import pytest
import yaml

from pipelines.io.errors import ConfigError
from pipelines.runner.datasets.catalog import list_videos
from pipelines.video.datasets.class_subsets import subset_advice


@pytest.fixture
def listing_with(tmp_path):
    """Four annotated classes, of which `Hop` has no file, and one unlabelled video."""
    rows = ["video,label,split1", "free.mp4,,unlabelled"]
    (tmp_path / "free.mp4").write_text("1")
    for label in ("bow", "7", "Hop", "wave"):
        for role in ("train", "test"):
            rows.append(f"{label}_{role}.mp4,{label},{role}")
            if label != "Hop":
                (tmp_path / f"{label}_{role}.mp4").write_text("1")
    (tmp_path / "annotations.csv").write_text("\n".join(rows))
    return lambda **keys: list_videos("mine", {"adapter": "csv", "root": str(tmp_path), **keys})


@pytest.mark.parametrize(
    ("keys", "labels", "num_missing"),
    [
        ({"classes": 2}, {"7", "bow"}, 0),
        ({"classes": 3}, {"7", "bow"}, 2),
        ({"classes": ["WAVE", 7]}, {"7", "wave"}, 0),
        ({"classes": 3, "exclude_classes": ["hop", "7"]}, {"bow"}, 0),
    ],
)
def test_only_selected_classes_are_listed_or_missed(listing_with, keys, labels, num_missing):
    listing = listing_with(**keys)

    assert {video.label for video in listing.videos} == {*labels, None}
    assert len(listing.problems) == num_missing
    assert len(listing.videos) + len(listing.omitted) == 9


@pytest.mark.parametrize(
    "keys",
    [
        {"classes": 5},
        {"classes": 0},
        {"classes": []},
        {"classes": ["wav"]},
        {"classes": 1, "exclude_classes": [7]},
        {"classes": 1, "adapter": "folder"},
    ],
)
def test_an_impossible_selection_is_refused(listing_with, keys):
    with pytest.raises(ConfigError, match=r"datasets\.mine"):
        listing_with(**keys)


@pytest.mark.parametrize("keys", [{}, {"classes": 3}])
def test_the_advised_setting_leaves_nothing_missing(listing_with, keys):
    before = listing_with(**keys)

    advised = yaml.safe_load(subset_advice(before, "mine").splitlines()[-1])
    after = listing_with(**advised["datasets"]["mine"])

    assert (after.videos, after.problems) == (before.videos, [])
    assert not subset_advice(after, "mine")
