import numpy as np
import pytest

from pipelines.features.clustering.assign_pseudolabels import (
    DIAGNOSTICS_SCHEMA,
    LabelledUnits,
    PseudoLabels,
    write_pseudolabels,
)
from pipelines.io.errors import ContractError
from pipelines.io.parquet import read_table

THIRDS = {"granularity": "segment-thirds", "percentile": 50.0}


def test_videos_at_the_same_corner_share_a_label(workspace):
    workspace.fit()
    labels = PseudoLabels(workspace.assign())

    # Videos n and n + 4 lie at the same corners; the second half of n is the first of n + 1.
    found = [labels.lookup(f"v{n:02d}", 0, 23) for n in range(8)]
    assert sorted(found[:4]) == [0, 1, 2, 3]
    assert found[4:] == found[:4]
    assert [labels.lookup(f"v{n:02d}", 24, 47) for n in range(7)] == found[1:]


def test_units_span_their_clips(workspace):
    # Four corners and three middles between them (two coincide): every third is its own place.
    workspace.fit(units=THIRDS, num_clusters=7)
    labels = PseudoLabels(workspace.assign(units=THIRDS))

    found = [labels.lookup("v00", first, first + 7) for first in range(0, 48, 8)]

    assert found[0::2] == found[1::2]
    assert len(set(found)) == 3


def test_diagnostics_count_every_unit_once(workspace):
    workspace.fit(max_fit_units=20)
    workspace.assign()

    found = read_table(workspace.folder / "diagnostics.parquet", DIAGNOSTICS_SCHEMA, "a rule")

    totals = found[found["cluster"] == -1].set_index("measure")["value"]
    sizes = found[(found["measure"] == "size") & (found["cluster"] >= 0)]["value"]
    assert (totals["num_units"], totals["num_videos"], totals["num_empty"]) == (48, 8, 0)
    assert sizes.tolist() == [12, 12, 12, 12]
    assert totals["entropy_bits"] == pytest.approx(2)


def test_clusters_of_other_units_are_refused(workspace):
    workspace.fit()

    with pytest.raises(ContractError, match="was fitted to"):
        workspace.assign(units=THIRDS)


STAMP = {"module": "test"}


def write(path, videos, num_clusters=10):
    """`videos`: id -> list of (first frame, last frame, label)."""
    units = [
        LabelledUnits(video_id, *np.array(rows).T, np.full(len(rows), 0.5, np.float32))
        for video_id, rows in videos
    ]
    write_pseudolabels(path, units, num_clusters, STAMP)
    return path


@pytest.fixture
def labels(tmp_path):
    path = tmp_path / "pseudolabels.parquet"
    videos = [
        ("b", [(0, 15, 3), (16, 31, 5), (32, 47, 3)]),
        ("a", [(0, 9, 7)]),
        ("overlapping", [(0, 15, 1), (8, 23, 2), (16, 31, 4)]),
    ]
    return PseudoLabels(write(path, videos))


@pytest.mark.parametrize(
    ("video_id", "first", "last", "expected"),
    [
        ("b", 0, 15, 3),
        ("b", 16, 31, 5),
        ("b", 9, 24, 5),  # 7 frames of the first unit, 9 of the second
        ("b", 7, 22, 3),  # 9 and 7
        ("b", 8, 23, 3),  # 8 and 8: the earlier unit
        ("b", 24, 39, 5),  # 8 and 8 again
        ("b", 0, 47, 5),  # all three: the one in the middle
        ("b", 20, 20, 5),
        ("a", 0, 15, 7),
        ("overlapping", 8, 23, 2),
        ("overlapping", 10, 13, 1),  # inside two units
        ("overlapping", 13, 28, 4),  # 3, 11 and 13 frames
    ],
)
def test_the_unit_that_shares_most_frames_wins(labels, video_id, first, last, expected):
    assert labels.lookup(video_id, first, last) == expected


@pytest.mark.parametrize(("first", "last", "expected"), [(48, 63, 3), (60, 60, 3)])
def test_a_clip_beyond_all_units_gets_the_nearest(labels, first, last, expected):
    assert labels.lookup("b", first, last) == expected
