"""The `folder` dataset adapter: the user's unlabelled videos, anywhere below the root."""

from pathlib import Path

from pipelines.data import listing
from pipelines.settings.datasets import FolderOptions
from pipelines.video.video_files import VideoFile

SPLIT = "all"

LAYOUT = """\
{root}/
  any/folders/first.mp4 ...     (any format that FFmpeg reads)"""
ORIGIN = "These are your own videos: check datasets.<name>.root."


def list_videos(root: Path, options: FolderOptions) -> listing.Listing:
    if options.files is None:
        files, problems = listing.nameable_files(root, report_broken_links=True)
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


ADAPTER = listing.Adapter(list_videos, LAYOUT, ORIGIN, has_labels=False, splits=(SPLIT,))
