"""Synthetic recordings of a wandering animal that draws in its nose, with DeepLabCut's tracks."""

import numpy as np
import pandas as pd

from tests.films import write_film

FPS, SIDE_PX = 10, 96
BODY = {"nose": (7, 0), "ear": (3, 3), "centre": (0, 0), "tail": (-7, 0)}
CORNERS = {f"corner{n}": (2 + 91 * (n % 2), 2 + 91 * (n // 2)) for n in range(4)}
SCORER = "DLC_resnet50_miceshuffle1_100"


def write_recording(
    stem,
    seed=0,
    body=BODY,
    fixed=(),
    unseen=(),
    has_video=True,
    seconds=24,
    travel=19,
    noise_px=0.15,
):
    """Write the files of a recording; return its events as (start, end).

    `fixed` maps keypoints to their constant position, and `unseen` to the time from which their
    likelihood is low.
    """
    stem.parent.mkdir(parents=True, exist_ok=True)
    rng, times = np.random.default_rng(seed), np.arange(seconds * FPS) / FPS
    starts = np.arange(1, seconds - 2, 4)
    events = [
        (start, round(start + 1.4, 1))
        for start in (starts + rng.random(len(starts))).round(1).tolist()
    ]
    centres = 48 + travel * np.column_stack(
        [np.sin(times / 2 + seed), np.cos(0.37 * times + 2 * seed)]
    )
    points = {name: centres + offset for name, offset in body.items()}
    points[next(iter(body))][:, 0] -= 5 * np.any([(times >= a) & (times < b) for a, b in events], 0)
    points |= {name: np.zeros_like(centres) + at for name, at in dict(fixed).items()}
    columns = {}
    for name, positions in points.items():
        likelihood = np.where(times >= dict(unseen).get(name, np.inf), 0.01, 0.99)
        values = *(positions + rng.normal(0, noise_px, centres.shape)).T, likelihood
        columns |= {
            (SCORER, name, axis): column.round(2)
            for axis, column in zip(("x", "y", "likelihood"), values, strict=True)
        }
    table = pd.DataFrame(columns).rename_axis(columns=["scorer", "bodyparts", "coords"])
    table.to_csv(tracks_of(stem))
    if has_video:
        frames = np.full((len(times), SIDE_PX, SIDE_PX, 3), 100, np.uint8)
        for frame, (x, y) in zip(frames, centres.round().astype(int), strict=True):
            frame[y - 4 : y + 4, x - 8 : x + 8] = 230
        write_film(stem.with_name(f"{stem.name}.mp4"), frames, fps=FPS)
    return events


def tracks_of(stem):
    return stem.with_name(f"{stem.name}{SCORER}.csv")


def write_annotated(root, *options):
    """Write a recording day0, day1 ... for each mapping of options, and annotations.csv."""
    rows = [
        f"day{number}.mp4,{start},{end},sniff\n"
        for number, option in enumerate(options)
        for start, end in write_recording(root / f"day{number}", number, **option)
    ]
    (root / "annotations.csv").write_text("video,start,end,label\n" + "".join(rows))


def write_simba_project(root, num_videos=0, seconds=24):
    """Write three recordings in all stages; day2 has only predictions. Return their events."""
    events = []
    for day in range(3):
        stem = root / f"videos/day{day}"
        events.append(write_recording(stem, day, has_video=day < num_videos, seconds=seconds))
        poses = pd.read_csv(tracks_of(stem), header=[1, 2], index_col=0).rename_axis(None)
        tracks_of(stem).unlink()
        poses.columns = [f"{part}_{axis.replace('likelihood', 'p')}" for part, axis in poses]
        times = poses.index / FPS
        sniff = np.any([(times >= a) & (times < b) for a, b in events[-1]], axis=0).astype(int)
        features = poses.assign(Movement=2.5, In_zone=poses.index % 2)
        stages = {"input_csv": poses, "input_csv/original": poses, "features_extracted": features}
        stages |= {"targets_inserted": features.assign(sniff=sniff)} if day < 2 else {}
        stages["machine_results"] = features.assign(Probability_sniff=0.9, sniff=1 - sniff)
        for stage, table in stages.items():
            (root / "csv" / stage).mkdir(parents=True, exist_ok=True)
            table.to_csv(root / f"csv/{stage}/day{day}.csv")
    for name, text in {
        "project_config.ini": "[SML settings]\nno_targets = 1\ntarget_name_1 = sniff\n",
        "logs/video_info.csv": "Video,fps\n" + "".join(f"day{n},{FPS}\n" for n in range(3)),
        "logs/bouts.csv": "Video,Event,Start_time,End_time\nday0,sniff,0,1\n",
        "frames/output/sklearn_results/day0.mp4": "",
    }.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return events
