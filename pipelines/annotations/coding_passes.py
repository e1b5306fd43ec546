"""Recognise the files of one coding pass, such as groom/day1.csv and groom/day2.csv."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable
from pathlib import Path

from pipelines.annotations.observation import Observation
from pipelines.annotations.recording_table import recording_name
from pipelines.video.video_names import simplified


def pass_names(observations: Iterable[Observation], root: Path) -> dict[Path, str]:
    """Return each file's path without the parts that name its video, which is below `root`.

    Only what belongs to one video can name it. So `study3/` does not name `3.mp4` if it has files
    of other videos, nor does `1/pass1.csv` name `1.mp4` twice if there is a `2/pass1.csv`.
    """
    pairs = {(one.file, (root / one.video).absolute()) for one in observations}
    videos_below, stems = defaultdict(set), defaultdict(set)
    for file, video in pairs:
        for path in (file, *file.parents):
            videos_below[path].add(video)
            stems[path.name, len(path.parts)].add(video.stem)

    def part(path: Path, name: str, video: Path) -> str:
        if len(videos_below[path]) > 1:
            return name
        if video.parent.is_relative_to(path.absolute()):  # the video's own folder
            return ""
        is_reused = len(stems[path.name, len(path.parts)]) > 1
        return name if is_reused else _without_video(name, video)

    names = {}
    for file, video in pairs:
        folders = [part(folder, folder.name, video) for folder in reversed(file.parents)]
        names[file] = "/".join([*folders, part(file, file.stem, video) + file.suffix.lower()])
    return names


def _without_video(name: str, video: Path) -> str:
    """Remove a video's name in any spelling, and sort the remaining words.

    >>> _without_video("pass1 Day 01", Path("day_1.mp4"))
    '1 pass'
    """
    words, of_video = _words(name), _words(video.stem)
    recording = _words(recording_name(Path(f"{name}.csv")))
    if of_video <= words:
        words -= of_video
    elif recording <= of_video:  # day1_labels for the track file day1DLC_resnet50
        words -= recording
    else:  # mouseAgroom for mouseA
        words = _words(name.replace(video.stem, " ", 1))
    return " ".join(sorted(words.elements()))


def _words(name: str) -> Counter[str]:
    words = re.findall(r"\d+|[^\W\d_]+", simplified(name.replace(".", " ")))
    return Counter(word.lstrip("0") or "0" for word in words)
