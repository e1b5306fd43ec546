import os

import pytest

from pipelines.io import file_identity


@pytest.fixture
def video(tmp_path):
    path = tmp_path / "video.mp4"
    path.write_bytes(bytes(range(251)) * 40_000)
    os.utime(path, (1e9, 1e9))
    return path


def test_stored_values_are_those_of_release_0_12(video):
    ctime_ns = video.stat().st_ctime_ns

    assert file_identity.file_digest(video)[:16] == "67132c7357fa21d2"
    assert file_identity.sampled_digest(video) == "d81e2a7bcee8333b"
    assert file_identity.header_digest(video)[:16] == "73d3c23ce7a13f29"
    assert file_identity.size_and_time(video) == [10_040_000, 10**18]
    assert file_identity.file_state(video.stat()) == f"10040000 {10**18} {ctime_ns}"
    assert file_identity.change_times(video) == f"{10**18}/{ctime_ns}"


def test_a_key_is_shared_by_links_but_not_by_a_file_of_equal_size_and_time(video):
    link, other = video.with_stem("link"), video.with_stem("other")
    link.hardlink_to(video)
    other.write_bytes(video.read_bytes()[::-1])
    os.utime(other, (1e9, 1e9))

    assert file_identity.file_key(link) == file_identity.file_key(video)
    assert file_identity.file_key(other) != file_identity.file_key(video)
    assert file_identity.file_key(video.with_stem("missing")) is None
