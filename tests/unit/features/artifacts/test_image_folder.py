"""A folder of images has no stale file of ours, and all files of others."""

import json
import shutil
from unittest.mock import patch

import pytest

from pipelines.features.artifacts.image_folder import ImageFolder
from pipelines.features.artifacts.image_store import ImageStore
from pipelines.io.errors import ConfigError
from pipelines.io.file_identity import file_digest


def contents(folder):
    files = (path for path in folder.rglob("*") if path.is_file() and ".motion" not in path.parts)
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in files}


def unpack(shard, out):
    store = ImageStore([shard])
    videos = out.with_name("videos")
    files = {path.relative_to(videos).as_posix()[:-4]: path for path in videos.rglob("*.*")}
    digests = {name: file_digest(path) for name, path in files.items()}
    ImageFolder(out, "mine", videos, store.kind).update(store, None, {}, digests)
    return contents(out)


@pytest.fixture
def out(tmp_path, extract, make_video):
    for name in ("a/b", "a/c", "d/e"):
        make_video(tmp_path / f"videos/{name}.avi", num_frames=4)
    unpack(extract(), tmp_path / "out")
    return tmp_path / "out"


@pytest.mark.slow
@pytest.mark.parametrize("images", [{}, {"format": "png"}, {"size": 12}])
def test_an_interrupted_update_ends_as_a_fresh_folder(tmp_path, out, extract, make_video, images):
    users = {"a/c/notes.txt": b"notes", "a/c/img_00002.jpg": b"edit", "a/b/img_00009.jpg": b"more"}
    for name, content in users.items():
        (out / name).write_bytes(content)
    shutil.rmtree(tmp_path / "videos")
    make_video(tmp_path / "videos/a/b.avi", num_frames=3, seed=1)
    shard = extract(images=images)

    interruption = patch(
        "pipelines.features.artifacts.image_folder.rename", side_effect=KeyboardInterrupt
    )
    with interruption, pytest.raises(KeyboardInterrupt):
        unpack(shard, out)
    assert not (out / "rgb_list.txt").exists()

    assert unpack(shard, out) == unpack(shard, tmp_path / "fresh") | users
    assert not (out / "d").exists()


@pytest.mark.slow
@pytest.mark.parametrize("name", ["rgb_list.txt", "new/img_00001.jpg", "new"])
def test_a_users_file_is_refused_before_any_work(out, name):
    (out / name).parent.mkdir(exist_ok=True)
    (out / name).write_text("mine")

    with pytest.raises(ConfigError, match="overwritten"):
        ImageFolder(out, "mine", out.with_name("videos"), "frame_images").claim(["a/b", "new"])


def test_an_edited_image_is_not_replaced(out, extract):
    (out / "a/b/img_00002.jpg").write_text("mine")

    with pytest.raises(ConfigError, match="img_00002"):
        unpack(extract(images={"size": 12}), out)

    assert (out / "a/b/img_00002.jpg").read_text() == "mine"


def test_other_videos_need_another_folder_even_if_the_first_are_gone(tmp_path, out):
    folder = ImageFolder(
        out, "mine", shutil.copytree(tmp_path / "videos", tmp_path / "new"), "frame_images"
    )
    with pytest.raises(ConfigError, match="root"):
        folder.claim(["x"])

    shutil.rmtree(tmp_path / "videos")
    with pytest.raises(ConfigError, match="delete"):
        folder.claim(["x"])

    (out / ".motion/images/videos.txt").unlink()
    folder.claim(["x"])


@pytest.mark.parametrize("has_sources", [True, False], ids=["current", "0.17"])
def test_a_replaced_video_loses_its_images_of_other_kinds(
    tmp_path, out, extract, make_video, has_sources
):
    unpack(extract("edge_images", edges={"kind": "frame-difference", "frame_gap": 3}), out)
    for record in () if has_sources else out.glob(".motion/images/*/*.json"):
        record.write_text(json.dumps(json.loads(record.read_text())[:2]))
    make_video(tmp_path / "videos/a/c.avi", num_frames=5, seed=1)

    after = unpack(extract(), out)

    assert after["edges_list.txt"] == b"a/b 1\nd/e 1\n"
    assert {name for name in after if "/edges" in name} == {
        "a/b/edges_00004.jpg",
        "d/e/edges_00004.jpg",
    }


def test_another_kind_is_added_and_lists_omit_spaces(tmp_path, out, extract, make_video, caplog):
    make_video(tmp_path / "videos/my clip.avi", num_frames=4)
    before = contents(out)

    after = unpack(extract("edge_images", edges={"kind": "frame-difference", "frame_gap": 3}), out)

    assert before.items() < after.items()
    assert "my clip/edges_00004.jpg" in after
    assert after["edges_list.txt"] == b"a/b 1\na/c 1\nd/e 1\n"
    assert "my clip" in caplog.text
