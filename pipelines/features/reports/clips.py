"""Animated clip previews for reports, and template rendering."""

import base64
import math
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import cache
from itertools import islice, pairwise
from pathlib import Path
from statistics import median

import cv2
import jinja2
import msgspec
import numpy as np
from markupsafe import Markup, escape

from pipelines.features.reports.motion_rows import draw_trails, flow_colours, flow_limit
from pipelines.features.reports.short_paths import SharedPaths
from pipelines.io.errors import UnreadableVideoError
from pipelines.io.provenance import written_by
from pipelines.io.scores import score_text
from pipelines.io.system import command_line
from pipelines.settings.target_names import plain_name
from pipelines.video.datasets.manifest import ProbedVideo, read_manifest
from pipelines.video.decoding import FlowArray, VideoReader
from pipelines.video.film_strip import NUM_FRAMES, encode_strip, film_strip, first_frames, spread

# Length of the point tracks in frames: 1.2 seconds.
TRACK_STEPS = 15
# Spacing of the grid of points whose trajectories are drawn.
GRID_PX = 6


def motion_strips(path: Path, size: tuple[int, int]) -> dict[str, bytes]:
    """Return animation strips of frames, flow and tracks; {} if unreadable or too short."""
    frames = first_frames(path, min(size))
    if len(frames) < 2:
        return {}
    method = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    # A finer scale and extra refinement make DIS flow look as good as with the slower medium
    # preset.
    method.setFinestScale(1)
    method.setVariationalRefinementIterations(2)
    greys = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames]
    steps = [
        np.asarray(method.calc(before, after, np.empty(0)), np.float32)
        for before, after in pairwise(greys)
    ]
    indices = [max(1, position) for position in spread(len(frames))]
    images = [frames[index] for index in indices]
    fields = [steps[index - 1].transpose(2, 0, 1) for index in indices]
    # Saturate at half the maximum speed, so that slow motion is visible too.
    limit = flow_limit(fields) / 2
    rows = {
        "frames": images,
        "flow": [flow_colours(field, limit * field.shape[2]) for field in fields],
        "tracks": [
            draw_trails(image, trails(steps[max(0, index - TRACK_STEPS) : index]))
            for image, index in zip(images, indices, strict=True)
        ],
    }
    return {name: encode_strip(row, size) for name, row in rows.items()}


def trails(steps: Sequence[FlowArray]) -> list[FlowArray]:
    """Advect a grid of points along flow fields (H, W, 2); return each point's (x, y) path."""
    height, width = steps[0].shape[:2]
    grid = np.mgrid[GRID_PX // 2 : width : GRID_PX, GRID_PX // 2 : height : GRID_PX]
    points = [grid.reshape(2, 1, -1).astype(np.float32)]
    for step in steps:
        x, y = points[-1]
        moved = cv2.remap(step, x, y, cv2.INTER_LINEAR)
        points.append(points[-1] + moved.transpose(2, 0, 1))
    return list(np.concatenate(points, axis=1).T)


# Area of a preview frame in px; the aspect ratio follows the videos.
FRAME_AREA = 192 * 144
WIDEST = 16 / 9


class DatasetConfig(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    name: str
    root: str
    manifest: str
    problems: tuple[str, ...]  # Tables of skipped videos.
    # The model's predictions and embeddings, one file per shard.
    embeddings: tuple[str, ...] = ()


class Clips:
    """The videos of a report's datasets, with previews in the test clips' median aspect ratio.

    Attributes:
        size: Height and width of a preview frame.
        by_dataset: Videos by dataset name.
        repeated: Ids of source videos that are copies of a labelled video of the first dataset.
        videos: Videos by id.
    """

    def __init__(
        self, datasets: Iterable[DatasetConfig], tested: Collection[str] | None = None
    ) -> None:
        self.by_dataset: dict[str, list[ProbedVideo]] = {}
        self.videos: dict[str, ProbedVideo] = {}
        self._roots: dict[str, Path] = {}
        self._film = cache(lambda key: encoded(film_strip(self.path(key), self.size)))
        for dataset in datasets:
            videos = read_manifest(Path(dataset.manifest))
            self.by_dataset[dataset.name] = videos
            self.videos |= {video.video_id: video for video in videos}
            self._roots |= {video.video_id: Path(dataset.root) for video in videos}
        self._paths = SharedPaths(video.path for video in self.videos.values())
        first, *sources = self.by_dataset.values()
        labelled = {video.checksum for video in first if video.label}
        self.repeated = {v.video_id for videos in sources for v in videos if v.checksum in labelled}
        shape = median(
            self.videos[key].width / self.videos[key].height for key in tested or self.videos
        )
        shape = min(max(shape, 1 / WIDEST), WIDEST)
        self.size = round(math.sqrt(FRAME_AREA / shape)), round(math.sqrt(FRAME_AREA * shape))

    def shown(self, video_id: str, **more: object) -> dict[str, object]:
        video, film = self.videos[video_id], self._film(video_id)
        return {"film": film, "name": self._name(video), "label": video.label, **more}

    def still(self, video_id: str) -> dict[str, str]:
        """Return a clip's name and its middle frame, which is "" if it can't be read."""
        video, image = self.videos[video_id], b""
        with (
            suppress(UnreadableVideoError),
            VideoReader(self.path(video_id), min(self.size)) as reader,
        ):
            reader.start_at(video.duration_seconds / 2)
            for frame in islice(reader, 1):
                image = encode_strip([frame], self.size)
        return {"name": self._name(video), "image": encoded(image)}

    def motion(self, video_id: str) -> dict[str, object] | None:
        """Return a clip's previews of frames, flow and tracks; None if it can't be read."""
        video = self.videos[video_id]
        strips = motion_strips(self.path(video_id), self.size)
        films = {name: encoded(strip) for name, strip in strips.items()}
        return {"name": self._name(video), "label": video.label, **films} if films else None

    def path(self, video_id: str) -> Path:
        return self._roots[video_id] / self.videos[video_id].path

    def _name(self, video: ProbedVideo) -> str:
        return Path(self._paths.name(video.path)).with_suffix("").as_posix()


def run_again(config_files: Sequence[str], target: str, root: str, *pages: str) -> str:
    """Return the shell command that rebuilds the reports; `root` is the labelled clips' folder."""
    if list(config_files) == [f"{target}.yaml"]:
        # The project was created by `motion train`.
        usual = plain_name(Path(root).resolve().name)
        named = [] if target in (usual, f"my_{usual}") else ["--name", target]
        return command_line(["motion", "train", root, *named])
    return make_again(config_files, *pages)


def make_again(config_files: Sequence[str], *pages: str) -> str:
    """Return the `motion make` command that rebuilds reports; it accepts Snakemake's options."""
    given = ["--configfile", *config_files] if config_files else []
    return command_line(["motion", "make", *(f"results/{page}.html" for page in pages), *given])


def percent(value: float) -> str:
    return f"{score_text(value)}\u00a0%"


def with_code(message: str) -> Markup:
    """Escape a message, and set what is between backticks as code."""
    return Markup(re.sub("`([^`]+)`", r"<code>\1</code>", escape(message)))


def encoded(image: bytes) -> str:
    """Encode an image as base64 for a data: URL."""
    return base64.b64encode(image).decode()


def rendered(template: str | Path, content: Mapping[str, object]) -> str:
    """Render a template, given by its path or by its name in this folder.

    All values are escaped: a class or a file may be named "<b>".
    """
    path = Path(__file__).parent / template
    loader = jinja2.FileSystemLoader([path.parent, Path(__file__).parent])
    environment = jinja2.Environment(
        autoescape=True, undefined=jinja2.StrictUndefined, loader=loader
    )
    environment.filters |= {"percent": percent, "score": score_text, "base64": encoded}
    environment.filters["with_code"] = with_code
    environment.globals |= {"num_frames": NUM_FRAMES, "written_by": written_by}
    return environment.get_template(path.name).render(content)
