import os

import pytest

from pipelines.video.datasets.listing import Entry, merge_entries, nameable_files

ENTRY = Entry("a", "a.avi", "jump", "g1", {"split1": "train"}, "a.avi")


def kinds(listing):
    return [(problem.video_id, problem.kind) for problem in listing.problems]


@pytest.mark.parametrize(
    ("other", "detail"),
    [
        ({"label": "run"}, "different values of label: jump, run"),
        ({"group": "g2"}, "different values of group: g1, g2"),
        ({"path": "a.mp4"}, "different values of path: a.avi, a.mp4"),
        ({"roles": {"split1": "test"}}, "different roles in split1: test, train"),
        ({"fault": "stands in folder run"}, "stands in folder run"),
    ],
)
def test_contradicting_mentions_are_mislabelled(other, detail):
    listing = merge_entries([ENTRY, ENTRY._replace(**other)])

    assert listing.videos == []
    assert kinds(listing) == [("a", "mislabelled")]
    assert detail in listing.problems[0].detail


def test_a_row_without_split_is_an_unused_video_only_if_its_file_exists():
    rows = [Entry(key, path, "jump", None, {}, "") for key, path in (("a", "a.avi"), ("b", None))]

    assert kinds(merge_entries(rows)) == [("a", "unlisted")]


def test_one_file_under_two_labels_is_mislabelled():
    listing = merge_entries([ENTRY, ENTRY._replace(video_id="b", label="run")])

    assert listing.videos == []
    assert kinds(listing) == [("a", "mislabelled"), ("b", "mislabelled")]


def test_files_whose_names_are_no_text_are_unreadable(tmp_path):
    (tmp_path / "gööd.avi").touch()
    try:
        (tmp_path / os.fsdecode(b"bad\xff.avi")).touch()
    except OSError:
        pytest.skip("this file system takes UTF-8 names only")

    kept, problems = nameable_files(tmp_path)

    assert kept == ["gööd.avi"]
    assert [(problem.video_id, problem.kind) for problem in problems] == [
        ("bad\\xff", "unreadable")
    ]


def test_a_link_that_leads_to_nothing_is_a_missing_video_where_files_are_the_list(tmp_path):
    (tmp_path / "y.mp4").symlink_to(tmp_path / "unmounted/y.mp4")

    assert nameable_files(tmp_path) == ([], [])
    _, (problem,) = nameable_files(tmp_path, report_broken_links=True)
    assert (problem.video_id, problem.kind) == ("y", "missing")
