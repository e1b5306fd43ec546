"""The `folder` dataset adapter: the user's unlabelled videos, anywhere below the root."""

from dataclasses import replace
from pathlib import Path

from pipelines.settings.datasets import FolderOptions
from pipelines.video.datasets import listing
from pipelines.video.frame_folders import frames_in
from pipelines.video.video_files import IMAGES, VIDEOS, VideoFile

SPLIT = "all"

LAYOUT = """\
{root}/
  any/folders/first.mp4 ...     (any format that FFmpeg reads)"""
ORIGIN = "These are your own videos: check datasets.<name>.root."


def list_videos(root: Path, options: FolderOptions) -> listing.Listing:
    if options.files is None:
        medium = IMAGES if options.photos else VIDEOS
        files, problems = listing.nameable_files(root, medium, report_broken_links=True)
        if not files and is_one_video(root):
            files = ["."]
    else:
        named = (VideoFile(path, (root / path).exists()) for path in options.files)
        usable, problems = listing.nameable(named)
        files = [file.path for file in usable]
    paths, duplicates = listing.one_per_id(files)
    entries = [
        listing.Entry(key, path, None, None, {SPLIT: "unlabelled"}, path)
        for key, path in paths.items()
    ]
    return listing.merge_entries(entries, [*problems, *duplicates])


def is_one_video(root: Path) -> bool:
    """Return whether the root itself is a folder of frames, and has no other video."""
    return bool(frames_in(root, with_png=True)) and not listing.nameable_files(root, VIDEOS)[0]


ADAPTER = listing.Adapter(list_videos, LAYOUT, ORIGIN, has_labels=False, splits=(SPLIT,))
PHOTO_ADAPTER = replace(ADAPTER, medium=IMAGES)
