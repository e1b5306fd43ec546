import pytest

from pipelines.runner.datasets.catalog import list_videos, listing_digest


def stanza_of(adapter, root, **others):
    return {"adapter": adapter, "root": str(root), "num_shards": 2, **others}


@pytest.fixture
def table(tmp_path):
    (tmp_path / "x.mp4").write_text("1")
    (tmp_path / "annotations.csv").write_text("video,label,group,split1\nx.mp4,a,,train\n")
    return stanza_of("csv", tmp_path)


def test_listing_goes_through_the_adapter_and_ids_begin_with_the_dataset(table, tmp_path):
    (tmp_path / "new.mp4").write_text("1")

    listing = list_videos("mine", table)

    assert [(video.video_id, video.path) for video in listing.videos] == [("mine/x", "x.mp4")]
    assert [(item.video_id, item.kind) for item in listing.problems] == [("mine/new", "unlisted")]


def test_demo_videos_are_listed_before_they_are_generated(tmp_path):
    demo = stanza_of("demo", tmp_path / "nowhere", demo_videos={"num_unlabelled": 2})

    listing = list_videos("few", demo)

    # Trainings draw by their place in the list.
    ids = [video.video_id for video in listing.videos]
    assert ids == sorted(ids)
    assert listing.problems == []
    assert [video.path for video in listing.videos][-2:] == [
        "unlabelled/u00001.avi",
        "unlabelled/u00002.avi",
    ]
    assert all(video.video_id.startswith("few/") for video in listing.videos)


@pytest.mark.parametrize(
    ("old", "new"),
    [("x.mp4,a", "x.mp4,b"), (",,train", ",g1,train"), ("train", "test")],
    ids=["label", "group", "role"],
)
def test_all_that_annotations_say_is_in_the_digest(table, tmp_path, old, new):
    before = listing_digest(list_videos("mine", table))
    path = tmp_path / "annotations.csv"
    path.write_text(path.read_text().replace(old, new))

    assert listing_digest(list_videos("mine", table)) != before
