"""Generate the tutorials' synthetic videos of a mouse that walks, grooms, rears and rests."""

import argparse
import csv
from collections.abc import Iterator, Sequence
from pathlib import Path

import av
import cv2
import numpy as np

FPS, WIDTH, HEIGHT = 15, 320, 240
SIZE = np.array([WIDTH, HEIGHT])
BEHAVIOURS = ("groom", "rear", "walk")
TREATED_MICE = (8, 10, 12)  # They groom more.
PINK = (225, 160, 160)

# A behaviour and its duration in seconds.
Bout = tuple[str, float]


def draw_mouse(
    frame: np.ndarray, position: np.ndarray, heading: float, fur: int, behaviour: str, time: float
) -> None:
    """Draw a mouse from above, `time` seconds into a behaviour. `fur` is a grey level."""
    forward = np.array([np.cos(heading), np.sin(heading)])
    right = np.array([-forward[1], forward[0]])

    def ellipse(ahead: float, aside: float, length: float, width: float, colour: tuple) -> None:
        centre = (position + ahead * forward + aside * right).tolist()
        cv2.ellipse(frame, (centre, (length, width), np.degrees(heading)), colour, -1, cv2.LINE_AA)

    lift = min(1, 3 * time) * (0.8 + 0.2 * np.sin(5 * time)) if behaviour == "rear" else 0.0
    swing = np.sin(22 * time) if behaviour == "groom" else 0.0
    neck, head_scale = 28 - 20 * lift, 1 + 0.4 * lift
    if behaviour == "groom":
        neck -= 5
    ellipse(-42, 0, 44, 4, PINK)
    ellipse(-8 * lift, 0, 56 - 18 * lift, 32 + 6 * lift, (fur,) * 3)
    ellipse(neck, 5 * swing, 26 * head_scale, 18 * head_scale, (fur + 25,) * 3)
    for side in (-1, 1):
        ellipse(neck - 6, 5 * swing + 10 * side * head_scale, 9, 9, PINK)
        if behaviour == "groom":
            ellipse(neck + 10 + 4 * side * swing, 7 * side, 7, 5, PINK)


def render(mouse: int, bouts: Sequence[Bout], rng: np.random.Generator) -> Iterator[np.ndarray]:
    """Yield RGB frames. Each mouse has its own fur colour and floor."""
    texture = np.random.default_rng(mouse).normal(0, 6, (24, 32, 1)) + np.array([205, 190, 160])
    floor = cv2.resize(texture, (WIDTH, HEIGHT), interpolation=cv2.INTER_CUBIC).astype(np.uint8)
    position, heading = rng.uniform(0.3, 0.7, 2) * SIZE, rng.uniform(0, 2 * np.pi)
    for behaviour, seconds in bouts:
        for index in range(round(seconds * FPS)):
            if behaviour == "walk":
                forward = np.array([np.cos(heading), np.sin(heading)])
                is_near_wall = (np.abs(position + 40 * forward - SIZE / 2) > SIZE / 2 - 40).any()
                heading += 0.25 if is_near_wall else rng.normal(0, 0.05)
                position = position + (1 if is_near_wall else 3.5) * forward
            frame = floor.copy()
            draw_mouse(
                frame, position, heading, 52 + 12 * ((mouse - 1) % 6), behaviour, index / FPS
            )
            yield frame


def write_video(path: Path, frames: Iterator[np.ndarray]) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", FPS, {"preset": "veryfast", "threads": "1"})
        stream.cctx.width, stream.cctx.height, stream.cctx.pix_fmt = WIDTH, HEIGHT, "yuv420p"
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, "rgb24")))
        container.mux(stream.encode())


def write_clips(folder: Path, rng: np.random.Generator) -> None:
    """Write 24 labelled clips of four mice, 9 unlabelled clips and 3 clips of a new mouse."""
    for behaviour in BEHAVIOURS:
        for index in range(8):
            mouse = 1 + index // 2
            path = folder / f"clips/{behaviour}/mouse{mouse}/{1 + index % 2}.mp4"
            write_video(path, render(mouse, [(behaviour, 2)], rng))
    for name, mouse, count in (("unlabelled", 5, 9), ("new_clips", 6, 3)):
        for index in range(count):
            bouts = [(BEHAVIOURS[index % len(BEHAVIOURS)], 2)]
            write_video(folder / f"{name}/clip{index + 1}.mp4", render(mouse, bouts, rng))


def write_test_clips(folder: Path, rng: np.random.Generator) -> None:
    """Write 12 labelled clips of four further mice."""
    for behaviour in BEHAVIOURS:
        for mouse in range(7, 11):
            path = folder / f"test_clips/{behaviour}/mouse{mouse}/1.mp4"
            write_video(path, render(mouse, [(behaviour, 2)], rng))


def write_recordings(folder: Path, rng: np.random.Generator) -> None:
    """Write annotated recordings of six mice, and those of an experiment with its ground truth."""
    for name, mice, table in (
        ("recordings", range(1, 7), "recordings/annotations.csv"),
        ("new_recordings", range(7, 13), "observer.csv"),
    ):
        rows: list[tuple] = [("video", "start", "end", "label")]
        for mouse in mice:
            video, bouts, time = f"mouse{mouse}.mp4", [], 0.0
            rows.append((video, "", "", "nothing"))
            counts = rng.integers(1, 4, len(BEHAVIOURS))
            if mouse in TREATED_MICE:
                counts[BEHAVIOURS.index("groom")] += 2
            for behaviour in rng.permutation(np.repeat(BEHAVIOURS, counts)).tolist():
                pause, seconds = rng.integers([3, 4], [12, 25]) / 5
                bouts += [("rest", pause), (behaviour, seconds)]
                start, time = time + pause, time + pause + seconds
                rows.append((video, round(start, 1), round(time, 1), behaviour))
            write_video(folder / name / video, render(mouse, [*bouts, ("rest", 2)], rng))
        with (folder / table).open("w", newline="", encoding="utf-8") as file:
            csv.writer(file).writerows(rows)
    lines = [f"mouse{mouse},{'drug' if mouse in TREATED_MICE else 'saline'}\n" for mouse in mice]
    (folder / "treatments.csv").write_text("video,treatment\n" + "".join(lines), encoding="utf-8")


def write_all(folder: Path) -> None:
    """Write the videos of both tutorials into a new folder."""
    folder.mkdir(parents=True)
    write_clips(folder, np.random.default_rng(0))
    write_recordings(folder, np.random.default_rng(1))
    write_test_clips(folder, np.random.default_rng(2))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="the folder to create")
    folder = parser.parse_args().folder
    if folder.exists():
        parser.error(f"{folder} already exists; name a new folder")
    write_all(folder)
