"""Short paths of videos for reports, which get shared: a full path may reveal a user name."""

import os
import re
from collections import Counter
from collections.abc import Iterable
from pathlib import Path, PureWindowsPath


def shorten_names(videos: Iterable[str]) -> dict[str, str]:
    """Map each path to its shortest unique suffix.

    >>> [*shorten_names(["C:/anna/week1/m1.mp4", "C:/anna/week2/m1.mp4", "new/m2.mp4"]).values()]
    ['week1/m1.mp4', 'week2/m1.mp4', 'm2.mp4']
    """
    parts = {video: video.replace("\\", "/").split("/") for video in videos}
    endings = {
        video: ["/".join(names[start:]) for start in reversed(range(len(names)))]
        for video, names in parts.items()
    }
    counts = Counter(ending for of_video in endings.values() for ending in of_video)
    return {
        video: next((ending for ending in of_video if counts[ending] == 1), video)
        for video, of_video in endings.items()
    }


class SharedPaths:
    """Hides private folders in a report's paths.

    Paths in the working folder become relative; other absolute paths go through `shorten_names`.
    """

    def __init__(self, paths: Iterable[str]) -> None:
        folder = Path.cwd()
        self._prefixes = (f"{folder.as_posix()}/", f"{folder}{os.sep}") if folder.name else ()
        self._outside = {
            path: name
            for path, name in shorten_names(paths).items()
            if PureWindowsPath(path).root and not path.startswith(self._prefixes)
        }

    def name(self, path: str) -> str:
        return self._outside.get(path) or self._strip_folder(path)

    def rewrite(self, sentence: str) -> str:
        for path, name in self._outside.items():
            sentence = sentence.replace(path, name)
        return self._strip_folder(sentence)

    def _strip_folder(self, text: str) -> str:
        for prefix in self._prefixes:
            text = re.sub(rf"(?<![\w.]){re.escape(prefix)}", "", text)
        return text
