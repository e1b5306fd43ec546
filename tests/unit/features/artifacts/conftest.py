"""Image shards of a folder, without the workflow."""

from dataclasses import replace

import pytest

from pipelines.features.artifacts import extract_images
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import write_probed
from tests.commands import run_command


@pytest.fixture
def extract(tmp_path):
    """Factory of the shard of the videos in `tmp_path / "videos"`: all, or these `names`."""

    def make(kind="frame_images", names=(), **settings):
        root, probed = tmp_path / "videos", []
        for path in [root / name for name in names] or sorted(root.rglob("*.*")):
            name = path.relative_to(root).as_posix()
            probed.append(replace(probe_file(path), video_id=f"mine/{name[:-4]}", path=name))
        write_probed(tmp_path / "probed.parquet", probed, {})
        run_command(
            extract_images,
            kind=kind,
            **{"images": {}, "target_fps": None, "max_frames": None} | settings,
            root=root,
            videos=tmp_path / "probed.parquet",
            out=tmp_path / "images.h5",
            skipped=tmp_path / "skipped.parquet",
        )
        return tmp_path / "images.h5"

    return make
