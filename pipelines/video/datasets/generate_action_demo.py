"""Command: generate a small synthetic action detection dataset in AVA's format.

It tests the detection pipeline end to end. Each scene has two sprites, one in each half, whose
motion determines their action; their appearance is uninformative. Frames are uint8 RGB.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.io.atomic import atomic_path, write_text
from pipelines.io.command import Arguments, Output, run
from pipelines.io.progress import Progress
from pipelines.settings.datasets import ActionDemoConfig
from pipelines.video.datasets.ava import demo_video_path
from pipelines.video.datasets.generate_demo import NUM_FAMILIES, draw_background, draw_sprite

Frames = NDArray[np.uint8]
Position = tuple[float, float]

NUM_PEOPLE = 2  # per scene
CONTRAST = 0.5
# Side of a sprite as a fraction of the frame height.
SIDE = 0.4

# Action -> (right, down) offset at a time in seconds, as a fraction of the available range.
ACTIONS: dict[str, Callable[[float], Position]] = {
    "rest": lambda time: (0.0, 0.0),
    "slide": lambda time: (0.5 * float(np.sin(1.6 * np.pi * time)), 0.0),
    "bounce": lambda time: (0.0, 0.5 * float(np.sin(1.6 * np.pi * time))),
    "tremble": lambda time: (0.15 * float(np.sin(8.6 * np.pi * time)), 0.0),
}
NUMBERS = {name: number for number, name in enumerate(ACTIONS, start=1)}
NOT_EVALUATED = "tremble"
# As in AVA, timestamps refer to a full movie, of which each file is an excerpt.
FIRST_SECOND = 900


class GenerateActionDemo(Arguments):
    scenes: ActionDemoConfig  # Number and properties of the scenes.
    videos: Output  # Root folder of the dataset.
    report: Output  # Markdown report.


def main(args: GenerateActionDemo) -> None:
    config, annotations = args.scenes, args.videos / "annotations"
    lines = [
        "# Generated action boxes",
        "",
        "| part | videos | boxes | actions |",
        "|---|---|---|---|",
    ]
    with Progress("scenes", config.num_train + config.num_test, "videos") as progress:
        for part, count in (("train", config.num_train), ("val", config.num_test)):
            rows = []
            for number in range(count):
                rows += _make_video(args.videos, part, number, config)
                progress.advance()
            text = "".join(f"{','.join(row)}\n" for row in rows)
            write_text(annotations / f"ava_{part}_v2.2.csv", text)
            write_text(annotations / f"ava_{part}_excluded_timestamps_v2.2.csv", "")
            counts = Counter([*ACTIONS][int(row[6]) - 1] for row in rows)
            actions = ", ".join(f"{number} {name}" for name, number in sorted(counts.items()))
            lines.append(f"| {part} | {count} | {len(rows)} | {actions} |")
    entries = [
        f'item {{\n  name: "{name}"\n  id: {number}\n}}\n'
        for name, number in NUMBERS.items()
        if name != NOT_EVALUATED
    ]
    write_text(annotations / "ava_action_list_v2.2_for_activitynet_2019.pbtxt", "".join(entries))
    write_text(args.report, "\n".join(lines) + "\n")


class Person(NamedTuple):
    """A sprite (premultiplied RGBA), its centre at rest, and its action."""

    sprite: NDArray[np.float32]
    middle: Position
    action: str

    def corner(self, time: float, height: int, width: int) -> tuple[int, int]:
        """Return the (column, row) of the sprite's top left pixel at a time in seconds."""
        side = len(self.sprite)
        right, down = ACTIONS[self.action](time)
        free_range = (width / NUM_PEOPLE - side, height - side)
        column = self.middle[0] - side / 2 + right * free_range[0]
        row = self.middle[1] - side / 2 + down * free_range[1]
        return round(column), round(row)


def draw_frame(background: NDArray[np.float32], people: Iterable[Person], time: float) -> Frames:
    """Render the scene at a time in seconds, shape (H, W, 3)."""
    canvas = background.copy()
    for person in people:
        side = len(person.sprite)
        column, row = person.corner(time, *canvas.shape[:2])
        window = canvas[row : row + side, column : column + side]
        window *= 1 - person.sprite[..., 3:]
        window += person.sprite[..., :3]
    return np.clip(canvas, 0, 255).round().astype(np.uint8)


def _make_video(out: Path, part: str, number: int, config: ActionDemoConfig) -> list[list[str]]:
    """Write one video and return its annotation rows. Videos cycle through all action pairs.

    The columns are video, timestamp, x1, y1, x2, y2 (0..1), action and person. Each person has a
    row for every whole second except the start and the end.
    """
    rng = np.random.default_rng([config.seed, part == "val", number])
    names, size = list(ACTIONS), (config.height, config.width)
    actions = [
        names[(number // len(names) ** person_index) % len(names)]
        for person_index in range(NUM_PEOPLE)
    ]
    background = draw_background(*size, CONTRAST, rng)
    side, people = max(4, round(SIDE * config.height)), []
    for person_index, action in enumerate(actions):
        sprite = draw_sprite(int(rng.integers(NUM_FAMILIES)), rng)
        small = cv2.resize(sprite, (side, side), interpolation=cv2.INTER_AREA)
        middle = (config.width / NUM_PEOPLE * (person_index + 0.5), config.height / 2)
        people.append(Person(np.asarray(small, np.float32), middle, action))
    times = [index / config.fps for index in range(config.num_seconds * config.fps)]
    video_path = demo_video_path(part, number)
    with atomic_path(out / video_path) as partial:
        _write_video(partial, [draw_frame(background, people, time) for time in times], config.fps)
    rows = []
    for second in range(1, config.num_seconds):
        for person_id, person in enumerate(people):
            column, row = person.corner(second, *size)
            right, below = column + len(person.sprite), row + len(person.sprite)
            corners = (column / size[1], row / size[0], right / size[1], below / size[0])
            box = [f"{round(value, 3):.3f}" for value in corners]
            timestamp = f"{FIRST_SECOND + second:04d}"
            rows.append(
                [video_path.stem, timestamp, *box, str(NUMBERS[person.action]), str(person_id)]
            )
    return rows


def _write_video(path: Path, frames: Sequence[Frames], fps: int) -> None:
    """Write RGB frames as MJPEG in AVI. Using `generate_demo`'s writer would change results."""
    height, width = frames[0].shape[:2]
    form = cv2.VideoWriter.fourcc(*"MJPG")
    # OpenCV selects the container by the file extension.
    named = path.with_name(f"{path.name}.avi")
    writer = cv2.VideoWriter(str(named), form, fps, (width, height))
    if not writer.isOpened():
        raise OSError(f"OpenCV cannot write {named} as MJPEG in AVI")
    for frame in frames:
        writer.write(cv2.cvtColor(frame, cv2.COLOR_RGB2BGR))
    writer.release()
    named.replace(path)


if __name__ == "__main__":
    run(main, GenerateActionDemo)
