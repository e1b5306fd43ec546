"""Generate a small detection dataset: videos with boxes, in the form of AVA's official files.

It proves that the path of action detection holds together and can learn what moves how. Two
sprites share a scene, each in its own half, and move as their actions say; what they look like says
nothing. Frames are RGB uint8, row 0 at the top.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from pipelines.data.ava import demo_film
from pipelines.data.generate_demo import NUM_FAMILIES, draw_background, draw_sprite
from pipelines.io.atomic import atomic_path, write_text
from pipelines.io.command import Arguments, Output, run
from pipelines.io.progress import Progress
from pipelines.settings.datasets import ActionDemoConfig

Frames = NDArray[np.uint8]
Place = tuple[float, float]

NUM_PEOPLE = 2  # of a scene
CONTRAST = 0.5
# Side of a sprite, share of the frame's height.
SIDE = 0.4

# Action -> offset (right, down) from the start at a time in seconds, in shares of the freedom.
ACTIONS: dict[str, Callable[[float], Place]] = {
    "rest": lambda time: (0.0, 0.0),
    "slide": lambda time: (0.5 * float(np.sin(1.6 * np.pi * time)), 0.0),
    "bounce": lambda time: (0.0, 0.5 * float(np.sin(1.6 * np.pi * time))),
    "tremble": lambda time: (0.15 * float(np.sin(8.6 * np.pi * time)), 0.0),
}
NUMBERS = {name: number for number, name in enumerate(ACTIONS, start=1)}
NOT_EVALUATED = "tremble"
# As AVA's: annotated times are counted in a film of which the files show a part.
FIRST_SECOND = 900


class GenerateActionDemo(Arguments):
    scenes: ActionDemoConfig  # how many, and what they are like
    videos: Output  # root folder of the dataset to write
    report: Output  # Markdown to write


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
    """A sprite, RGBA with premultiplied colour, where its middle is at rest, and its action."""

    sprite: NDArray[np.float32]
    middle: Place
    action: str

    def corner(self, time: float, height: int, width: int) -> tuple[int, int]:
        """Column and row of the sprite's upper left px at a time; it stays in its half."""
        side = len(self.sprite)
        right, down = ACTIONS[self.action](time)
        freedom = (width / NUM_PEOPLE - side, height - side)
        column = self.middle[0] - side / 2 + right * freedom[0]
        row = self.middle[1] - side / 2 + down * freedom[1]
        return round(column), round(row)


def draw_frame(background: NDArray[np.float32], people: Iterable[Person], time: float) -> Frames:
    """The scene at a time in seconds, (H, W, 3)."""
    canvas = background.copy()
    for person in people:
        side = len(person.sprite)
        column, row = person.corner(time, *canvas.shape[:2])
        window = canvas[row : row + side, column : column + side]
        window *= 1 - person.sprite[..., 3:]
        window += person.sprite[..., :3]
    return np.clip(canvas, 0, 255).round().astype(np.uint8)


def _make_video(out: Path, part: str, number: int, config: ActionDemoConfig) -> list[list[str]]:
    """Write one video and return its rows; every pair of actions comes in turn.

    A row is video, timestamp, x1, y1, x2, y2 (0..1), action, person. Every whole second but the
    first and the last has one of each person.
    """
    rng = np.random.default_rng([config.seed, part == "val", number])
    names, size = list(ACTIONS), (config.height, config.width)
    actions = [names[(number // len(names) ** place) % len(names)] for place in range(NUM_PEOPLE)]
    background = draw_background(*size, CONTRAST, rng)
    side, people = max(4, round(SIDE * config.height)), []
    for place, action in enumerate(actions):
        sprite = draw_sprite(int(rng.integers(NUM_FAMILIES)), rng)
        small = cv2.resize(sprite, (side, side), interpolation=cv2.INTER_AREA)
        middle = (config.width / NUM_PEOPLE * (place + 0.5), config.height / 2)
        people.append(Person(np.asarray(small, np.float32), middle, action))
    times = [index / config.fps for index in range(config.num_seconds * config.fps)]
    film = demo_film(part, number)
    with atomic_path(out / film) as partial:
        _write_video(partial, [draw_frame(background, people, time) for time in times], config.fps)
    rows = []
    for second in range(1, config.num_seconds):
        for person_id, person in enumerate(people):
            column, row = person.corner(second, *size)
            right, below = column + len(person.sprite), row + len(person.sprite)
            corners = (column / size[1], row / size[0], right / size[1], below / size[0])
            box = [f"{round(value, 3):.3f}" for value in corners]
            timestamp = f"{FIRST_SECOND + second:04d}"
            rows.append([film.stem, timestamp, *box, str(NUMBERS[person.action]), str(person_id)])
    return rows


def _write_video(path: Path, frames: Sequence[Frames], fps: int) -> None:
    """Write RGB frames (H, W, 3) as MJPEG in AVI, not as `generate_demo`: results depend on it."""
    height, width = frames[0].shape[:2]
    form = cv2.VideoWriter.fourcc(*"MJPG")
    # The writer goes by the ending, which an unfinished file does not have.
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
