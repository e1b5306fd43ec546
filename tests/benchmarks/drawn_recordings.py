"""Command: draw recordings of the cases that the real ones at hand don't cover.

    python -m tests.benchmarks.drawn_recordings FOLDER

FOLDER gets these sets, each with an events.csv as `event_finders` reads it:

- dish: two flies, 4 % of the picture's width long, walk, rest or sing with one wing. The table says
  what either of them does.
- dish_tracked: the same film, with a table of their places and with subjects in the events.
- gym: repetitions marked by one moment each. Two exercises move alike and differ in the equipment.
- rare_song, with --rare: 90 minutes of three flies, which sing for 2 % of the time.
"""

import argparse
import csv
import shutil
from collections.abc import Iterable, Iterator
from pathlib import Path

import av
import cv2
import numpy as np

from pipelines.labs.annotations.intervals import merged
from pipelines.labs.annotations.timed_events import Event

FPS, HEIGHT, WIDTH = 15, 240, 320
SIZE = np.array([WIDTH, HEIGHT])


def write_video(path: Path, frames: Iterable[np.ndarray]) -> None:
    """Frames with the noise of a camera."""
    noise = np.random.default_rng(0).normal(0, 2, (HEIGHT + 64, WIDTH + 64, 1)).astype(np.int16)
    offsets = np.random.default_rng(1)
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", FPS, {"preset": "veryfast", "threads": "1"})
        stream.cctx.width, stream.cctx.height, stream.cctx.pix_fmt = WIDTH, HEIGHT, "yuv420p"
        for frame in frames:
            top, left = offsets.integers(64, size=2)
            noisy = (frame + noise[top : top + HEIGHT, left : left + WIDTH]).clip(0, 255)
            container.mux(stream.encode(av.VideoFrame.from_ndarray(noisy.astype("u1"), "rgb24")))
        container.mux(stream.encode())


def write_table(path: Path, header: str, rows: Iterable[Iterable[object]]) -> None:
    with path.open("w", newline="") as file:
        csv.writer(file).writerows([header.split(","), *rows])


def backdrop(rng: np.random.Generator, brightness: int, contrast: int) -> np.ndarray:
    coarse = rng.normal(brightness, contrast, (12, 16, 1)) + rng.normal(0, 12, 3)
    return (
        cv2.resize(coarse, (WIDTH, HEIGHT), interpolation=cv2.INTER_CUBIC).clip(0, 255).astype("u1")
    )


def oval(frame: np.ndarray, centre: np.ndarray, axes: tuple, angle: float, colour: tuple) -> None:
    box = (float(centre[0]), float(centre[1])), axes, float(np.degrees(angle))
    cv2.ellipse(frame, box, colour, -1, cv2.LINE_AA)


def bouts(rng: np.random.Generator, seconds: float, lengths: dict[str, tuple]) -> list[Event]:
    """Events without a gap, each of another class than the one before."""
    events = [Event(0.0, 0.0, "")]
    while events[-1].end < seconds:
        label = str(rng.choice([name for name in lengths if name != events[-1].label]))
        end = min(seconds, round(events[-1].end + rng.uniform(*lengths[label]), 1))
        events.append(Event(events[-1].end, end, label))
    return events[1:]


def label_by_frame(events: Iterable[Event]) -> list[str]:
    return [e.label for e in events for _ in range(round(e.start * FPS), round(e.end * FPS))]


def fly_path(rng: np.random.Generator, labels: list[str]) -> np.ndarray:
    """Right, down and heading in each frame."""
    place, heading, path = rng.uniform(0.3, 0.7, 2) * SIZE, rng.uniform(0, 7), []
    for label in labels:
        speed = {"walk": 1.6, "rest": 0.0, "song": 0.6}[label] * rng.uniform(0.3, 1.7)
        heading += rng.normal(0, 0.1) * speed
        ahead = place + speed * np.array([np.cos(heading), np.sin(heading)])
        if (ahead < 15).any() or (ahead > SIZE - 15).any():
            heading += 0.5
        else:
            place = ahead
        path.append([*place, heading])
    return np.array(path)


def flies(rng: np.random.Generator, paths: list, labels: list) -> Iterator[np.ndarray]:
    floor = backdrop(rng, 185, 8)
    for number in range(len(labels[0])):
        frame = floor.copy()
        for path, of_fly in zip(paths, labels, strict=True):
            place, heading = path[number, :2], path[number, 2]
            wing = heading + (1.8 + rng.normal(0, 0.3) if of_fly[number] == "song" else np.pi)
            tip = place + 5 * np.array([np.cos(wing), np.sin(wing)])
            oval(frame, tip, (9, 4), wing, (125, 125, 125))
            oval(frame, place, (12, 5), heading, (45, 35, 30))
        yield frame


def draw_dish(
    folder: Path, tracked: Path, num_recordings: int = 5, seconds: float = 70, seed: int = 0
) -> None:
    rows, rows_of_flies, names = [], [], ("male", "female")
    tracked.mkdir(parents=True, exist_ok=True)
    for number in range(num_recordings):
        rng, name = np.random.default_rng(1000 * seed + 100 + number), f"pair{number}.mp4"
        lengths = {"walk": (5, 14), "rest": (3, 8), "song": (2, 5)}
        events = [bouts(rng, seconds, lengths) for _ in names]
        labels = [*map(label_by_frame, events)]
        paths = [fly_path(rng, of_fly) for of_fly in labels]
        write_video(folder / name, flies(rng, paths, labels))
        shutil.copy(folder / name, tracked / name)
        boxes = []
        for fly, path, of_fly in zip(names, paths, events, strict=True):
            rows_of_flies += [(name, *e[:3], fly) for e in of_fly if e.label != "walk"]
            places = (path[:, :2] + rng.normal(0, 0.7, (len(path), 2))).round(1)
            boxes += [(n, fly, x - 8, y - 8, x + 8, y + 8) for n, (x, y) in enumerate(places)]
        header = "frame,subject,left,top,right,bottom"
        write_table(tracked / f"pair{number}_boxes.csv", header, boxes)
        for label in ("rest", "song"):
            spans = merged(e for of_fly in events for e in of_fly if e.label == label)
            rows += [(name, *span, label) for span in spans]
    write_table(folder / "events.csv", "video,start,end,label", rows)
    write_table(tracked / "events.csv", "video,start,end,label,subject", rows_of_flies)


def draw_rare_song(folder: Path, seed: int) -> None:
    rows = []
    for number in range(18):
        rng, name = np.random.default_rng(1000 * seed + 300 + number), f"trio{number}.mp4"
        lengths = {"walk": (5, 14), "rest": (3, 8)}
        labels = [label_by_frame(bouts(rng, 300, lengths)) for _ in range(3)]
        for start in (150 * np.arange(2) + rng.integers(5, 140, 2)).tolist():
            end = start + int(rng.integers(2, 5))
            labels[rng.integers(3)][start * FPS : end * FPS] = ["song"] * (end - start) * FPS
            rows.append((name, start, end, "song"))
        write_video(folder / name, flies(rng, [fly_path(rng, fly) for fly in labels], labels))
    write_table(folder / "events.csv", "video,start,end,label", rows)


def athlete(rng: np.random.Generator, exercise: str, times: list[float]) -> Iterator[np.ndarray]:
    room, shirt = backdrop(rng, 150, 20), tuple(rng.integers(0, 120, 3).tolist())
    x, scale, steel = rng.uniform(110, 210), rng.uniform(0.8, 1.15), (50, 50, 55)
    bars = {
        "pull_up": [(-60, -95, 60, -95), (-60, -95, -60, 110), (60, -95, 60, 110)],
        "dip": [(-32, 15, -32, 110), (32, 15, 32, 110), (-45, 15, -20, 15), (20, 15, 45, 15)],
        "sway": [],
    }[exercise]
    hands = {"pull_up": -95, "dip": 15, "sway": 40}[exercise]

    def at(right: float, down: float) -> tuple[int, int]:
        return round(x + scale * right), round(125 + scale * down)

    for number in range(20 * FPS):
        lift = max(0.0, 1 - min(abs(number / FPS - time) for time in times) / 0.6)
        shift = 28 * (1 - np.cos(np.pi * lift)) / 2
        right, down = (shift, 0.0) if exercise == "sway" else (0.0, -shift)
        right += 3 * np.sin(number / 7)
        frame = room.copy()
        for bar in bars:
            cv2.line(frame, at(*bar[:2]), at(*bar[2:]), steel, 4, cv2.LINE_AA)
        oval(frame, np.array(at(right, down)), (34 * scale, 70 * scale), 0, shirt)
        cv2.circle(frame, at(right, down - 47), round(12 * scale), (200, 150, 120), -1)
        for side in (-1, 1):
            cv2.line(frame, at(right + 14 * side, down - 25), at(32 * side, hands), shirt, 6)
            cv2.line(
                frame, at(right + 8 * side, down + 30), at(right + 12 * side, down + 85), shirt, 8
            )
        yield frame


def draw_gym(folder: Path, seed: int) -> None:
    rows = []
    for number in range(15):
        rng, name = (
            np.random.default_rng(1000 * seed + 200 + number),
            f"person{number // 3}_{number}.mp4",
        )
        exercise, pace = ("pull_up", "dip", "sway")[number % 3], rng.uniform(1.3, 2.2)
        times = (rng.uniform(2, 5) + np.cumsum(rng.normal(pace, 0.1, 6))).round(1).tolist()
        write_video(folder / name, athlete(rng, exercise, times))
        rows += [(name, time, time, exercise) for time in times]
    write_table(folder / "events.csv", "video,start,end,label", rows)


def draw_all(root: Path, seed: int = 0) -> None:
    draw_dish(root / "dish", root / "dish_tracked", seed=seed)
    draw_gym(root / "gym", seed)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--seed", type=int, default=0, help="the finder was designed with 0")
    parser.add_argument("--rare", action="store_true", help="draw only rare_song")
    args = parser.parse_args()
    if args.rare:
        draw_rare_song(args.folder / "rare_song", args.seed)
    else:
        draw_all(args.folder, args.seed)
