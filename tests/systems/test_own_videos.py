"""The README's commands for own videos, in a folder with spaces and umlauts, on any system.

The environment variable FOREIGN_PROJECT may name the temporary folder `portable_project` that these
tests made on another system. The tests of a copied project then use that one.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.request import urlopen

import av
import numpy as np
import pandas as pd
import psutil
import pytest

pytestmark = [pytest.mark.portable, pytest.mark.workflow, pytest.mark.slow]

MOTION = shutil.which("motion", path=sysconfig.get_path("scripts"))
FPS = 10
LAB = "Müller Lab"
# cmd.exe would split the first name and expand the second.
CLIPS, RECORDINGS = "Käfer & Co", "Mäuse %OS%"
TRAININGS = [("train", CLIPS, "--unlabelled", "pool"), ("train", RECORDINGS, "--name", "mice")]
# Each command's table is named by its last argument.
ANSWERS = [
    ("predict", "results/kafer_co_model", "pool", "-o", "predictions.csv"),
    ("find", "results/mice_model", "new", "-o", "events.csv"),
]


def write_video(path, seconds, moves=(0, 99), axis=0, seed=0):
    """Write a block that moves along an axis during the interval `moves`."""
    noise = np.random.default_rng(seed).integers(0, 90, (60, 80, 3), dtype=np.uint8)
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("wb") as file, av.open(file, "w", format="avi") as container:
        stream = container.add_stream("mpeg4", rate=FPS)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 60, 80, "yuv420p"
        for index in range(FPS * seconds):
            block = np.zeros_like(noise)
            block[15:30, 20:40] = 240
            shift = 2 * (index % 12) if moves[0] <= index / FPS < moves[1] else 0
            frame = np.maximum(noise, np.roll(block, shift, axis))
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


def start(folder, *arguments, stdout=subprocess.PIPE):
    # Python's default encoding stays that of the system, as for users.
    variables = os.environ | {"PYTHONUTF8": "0", "BROWSER": f'"{sys.executable}" -c "" %s'}
    return subprocess.Popen(
        [MOTION, *arguments],
        cwd=folder,
        env=variables,
        stdin=subprocess.DEVNULL,
        stdout=stdout,
        stderr=subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
    )


def motion(folder, *arguments, code=0):
    with start(folder, *arguments) as process:
        printed = process.stdout.read()
    assert process.returncode == code, printed
    assert "Traceback" not in printed
    return printed


def kill(process):
    """Kill only the `motion` process, and wait until those that it started have ended too."""
    children = psutil.Process(process.pid).children(recursive=True)
    process.kill()
    process.wait()
    _, alive = psutil.wait_procs(children, timeout=120)
    for child in alive:
        with suppress(psutil.NoSuchProcess):
            assert child.status() == psutil.STATUS_ZOMBIE, child.cmdline()


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    """A project with both kinds of model and their answers. Its first run was killed."""
    folder = tmp_path_factory.mktemp("portable_project", numbered=False) / LAB
    for seed in range(4):
        write_video(folder / CLIPS / "下" / f"{seed}.avi", 1, axis=0, seed=seed)
        write_video(folder / CLIPS / "seitwärts" / f"{seed}.avi", 1, axis=1, seed=seed + 4)
    for axis in range(2):
        write_video(folder / "pool" / f"übrig {axis}.avi", 1, axis=axis, seed=axis + 8)
    rows = ["video,start,end,label"]
    for begin in (2, 4, 6):
        write_video(folder / RECORDINGS / f"Käfig/{begin}.avi", 12, (begin, begin + 4))
        rows.append(f"Käfig\\{begin}.avi,{begin},{begin + 4},hüpfen")
    (folder / RECORDINGS / "annotations.csv").write_bytes("\r\n".join(rows).encode())
    (folder / "mice.yaml").write_bytes(
        f"datasets: {{mice: {{root: '{RECORDINGS}', fully_marked: true}}}}\n"
        "targets: {mice: {}}".encode()
    )
    write_video(folder / "new/Tag 9.avi", 12, (5, 9))

    with start(folder, *TRAININGS[0], stdout=subprocess.DEVNULL) as process:
        while process.poll() is None and not any(folder.glob("results/descriptors/*/*/.partial-*")):
            time.sleep(0.05)
        if process.poll() is None:
            kill(process)
    for arguments in (*TRAININGS, *ANSWERS):
        motion(folder, *arguments)
    return folder


def test_clips_are_classified(project):
    table = pd.read_csv(project / "predictions.csv")

    assert [*table["video"]] == ["pool/übrig 0.avi", "pool/übrig 1.avi"]
    assert [*table[["下", "seitwärts"]].idxmax(axis=1)] == ["下", "seitwärts"]
    # A legacy code page lacks the first class.
    assert "pool/" in motion(project, "predict", "results/kafer_co_model", "pool")


def test_events_are_found_summed_and_compared(project):
    (event,) = pd.read_csv(project / "events.csv").itertuples()
    assert (event.video, event.label) == ("new/Tag 9.avi", "hüpfen")
    assert (event.start, event.end) == pytest.approx((5, 9), abs=0.8)

    motion(project, "budget", RECORDINGS, "-o", "budget.csv")
    assert [*pd.read_csv(project / "budget.csv")["total"]] == [4, 4, 4]
    assert "hüpfen" in (project / "budget.html").read_text("utf-8")

    (project / "observer.csv").write_bytes("video,start,end,label\nTag 9,5,9,hüpfen".encode())
    motion(project, "compare", "events.csv", "observer.csv", "--videos", "new", "-o", "kappa.csv")
    assert pd.read_csv(project / "kappa.csv")["kappa"].min() > 0.6


def test_similar_clips_are_found(project):
    motion(project, "embed", "results/kafer_co_model", CLIPS, "-o", "clips.parquet")
    arguments = ["pool/übrig 1.avi", "--in", "clips.parquet", "--num", "1"]

    assert "/seitw" in motion(project, "search", "results/kafer_co_model", *arguments)


def test_features_grow_and_are_inspected(project):
    for videos in (CLIPS, "pool"):
        motion(project, "embed", "results/kafer_co_model", videos, "-o", "all.parquet")
        motion(project, "embed", "results/kafer_co_model", videos, "--every", "1", "-o", "arrays/")
    motion(project, "inspect", "all.parquet", "-o", "all.html")

    assert len(pd.read_parquet(project / "all.parquet")) == 10
    assert len([*project.glob("arrays/**/*.npy")]) == 10
    assert "übrig 1.avi" in (project / "all.html").read_text("utf-8")


def test_a_documented_path_has_the_result(project):
    (hashed,) = project.glob(f"results/evaluation/{'[0-9a-f]' * 12}/overlap.parquet")

    documented = project / "results/evaluation/kafer_co/overlap.parquet"
    assert documented.read_bytes() == hashed.read_bytes()


@pytest.fixture
def copy(request, tmp_path):
    """The project as a file manager copies it: without links, and with new times in any order."""
    foreign = os.environ.get("FOREIGN_PROJECT")
    source = Path(foreign, LAB) if foreign else request.getfixturevalue("project")
    folder = shutil.copytree(source, tmp_path / "USB drive", copy_function=shutil.copy)
    files = sorted(path for path in folder.rglob("*") if path.is_file())
    for path, tick in zip(files, np.random.default_rng(0).permutation(len(files)), strict=True):
        os.utime(path, (1_600_000_000 + 2 * int(tick),) * 2)  # FAT stores even seconds.
    return folder


def test_a_copied_project_repeats_nothing_and_gives_the_same_answers(copy):
    # Snakemake compares no checksums of the large files of real projects.
    targets = ["results/kafer_co.html", "results/kafer_co_label_next.html", "results/mice.html"]
    options = ["--max-checksum-file-size", "1", "--configfile", "kafer_co.yaml"]
    for arguments in (["make", *targets[:2], *options], TRAININGS[1]):
        assert "Nothing to be done" in motion(copy, *arguments)
    motion(copy, "clean", "--remove")

    for *arguments, table in ANSWERS:
        motion(copy, *arguments, f"new_{table}")
        old, new = pd.read_csv(copy / table), pd.read_csv(copy / f"new_{table}")
        pd.testing.assert_frame_equal(old, new, atol=2e-3, rtol=0)


@contextmanager
def served(folder, *arguments):
    """Start a labelling interface, and yield a function that gets or posts to it."""
    with start(folder, *arguments) as process:
        try:
            lines = (re.match(r"http://127\.0\.0\.1\S+", line) for line in process.stdout)
            url = next(filter(None, lines))[0]

            def request(path, **sent):
                with urlopen(url + path, json.dumps(sent).encode() if sent else None) as response:
                    return response.read()

            assert b"<script" in request("")
            yield request
        finally:
            kill(process)


def test_a_copied_project_saves_labels_and_answers(copy):
    with served(copy, "label", CLIPS) as request:
        request("label", clip=0, label="跳")
    assert "跳" in {*pd.read_csv(copy / CLIPS / "annotations.csv")["label"]}

    (copy / "observer.csv").unlink(missing_ok=True)  # It names the video, so we would be asked.
    with served(copy, "label", "new/Tag 9.avi") as request:
        request("edit/0", removed=[], added=[{"start": 5, "end": 9, "label": "hüpfen"}])
        assert request("sheet/0/0/0/0")
    assert [*pd.read_csv(copy / "new/annotations.csv")["label"]] == ["hüpfen"]

    shutil.copy(copy / "new/Tag 9.avi", copy / RECORDINGS / "Käfig")
    with served(copy, "ask", "results/mice_model", RECORDINGS) as request:
        while not json.loads(request("state"))["questions"]:
            time.sleep(0.2)
        request("answer", number=0, answer="yes")
    assert [*pd.read_csv(copy / RECORDINGS / "answers.csv")["video"]] == ["Käfig/Tag 9.avi"]
