"""Make a release's finished project with that release's own code, and store it in this folder.

    python -m tests.releases.make_project 0.4 a2a3027 /tmp/release

The last argument is a folder to work in. The videos are synthetic, with a plain background so that
their features compress well, and the appearance encoder has random weights.
"""

import io
import json
import lzma
import os
import subprocess
import sys
import tarfile
import tomllib
from pathlib import Path

import numpy as np
import yaml
from safetensors.numpy import save_file

from tests.films import write_film
from tests.hub import PATCH_PX, random_weights

HERE = Path(__file__).parent
FPS = 10
COLOURS = {"rise": (250, 60, 60), "slide": (60, 250, 250)}
EVENTS = ((1, 3, "rise"), (5, 7, "slide"))
# The commands whose output is stored in answers/.
ANSWERS = {
    "predictions.csv": ("predict", "results/mine_model", "new_clips"),
    "embeddings.parquet": ("embed", "results/mine_model", "new_clips"),
    "events.csv": ("find", "results/days_model", "new_days"),
}
# Since release 0.12, a network and its shards record the digests by which they are reused.
TEACHER = "results/training/teacher/smoke/mine.split1.flow.seed0/model.pt"
PACKED = "mine.yaml clips new_clips days new_days looks answers results scratch .snakemake/metadata"


def frames(events, seconds, left):
    """Yield a grey block that takes the colour and motion of a class during its events."""
    for number in range(FPS * seconds):
        label = next((label for start, end, label in events if start <= number / FPS < end), "")
        x, y = left + number % 5 * (label == "slide"), 8 - number % 5 * (label == "rise")
        frame = np.zeros((96, 128, 3), np.uint8)
        frame[y : y + 8, x : x + 8] = COLOURS.get(label, 128)
        yield frame


def write_clips(folder):
    rows = ["video,label,split1"]
    for label in COLOURS:
        for left, role in enumerate(("train", "train", "test")):
            write_film(folder / f"clips/{label}{left}.avi", frames([(0, 1, label)], 1, left))
            rows.append(f"{label}{left}.avi,{label},{role}")
        write_film(folder / f"new_clips/{label}.avi", frames([(0, 1, label)], 1, 3))
    (folder / "clips/annotations.csv").write_text("\n".join(rows) + "\n")


def write_recordings(folder):
    rows = ["video,start,end,label"]
    for left in range(2):
        write_film(folder / f"days/{left}.avi", frames(EVENTS, 8, left))
        rows += [f"{left}.avi,{start},{end},{label}" for start, end, label in EVENTS]
    (folder / "days/annotations.csv").write_text("\n".join(rows) + "\n")
    write_film(folder / "new_days/2.avi", frames(EVENTS, 8, 1))


def write_encoder(folder):
    config = {"model_type": "dinov2", "num_attention_heads": 2, "patch_size": PATCH_PX}
    (folder / "config.json").write_text(json.dumps(config))
    # Few distinct values compress well.
    weights = {name: np.round(64 * array) / 64 for name, array in random_weights(size=8).items()}
    save_file(weights, folder / "model.safetensors")


def write_inputs(folder, has_recordings):
    """Write videos, annotations and mine.yaml, and return the targets."""
    names = {"mine": "clips", "days": "days"} if has_recordings else {"mine": "clips"}
    config = {
        "datasets": {name: {"root": root} for name, root in names.items()},
        "targets": {name: {"final_labels": "all"} for name in names},
    }
    for name in ("clips", "new_clips", *("days", "new_days", "looks") * has_recordings):
        (folder / name).mkdir()
    write_clips(folder)
    if has_recordings:
        write_recordings(folder)
        write_encoder(folder / "looks")
        config["presets"] = {"cpu": {"looks": "looks"}}
    (folder / "mine.yaml").write_text(yaml.safe_dump(config))
    return [*names]


def reports_and_models(targets):
    return [f"results/{name}{end}" for name in targets for end in (".html", "_model/config.json")]


def has_digests(release):
    return tuple(map(int, release.split("."))) >= (0, 12)


def pack(folder, path):
    def anonymous(member):
        member.uid = member.gid = 0
        member.uname = member.gname = ""
        return member

    with tarfile.open(path, "w:xz", preset=8 | lzma.PRESET_EXTREME) as archive:
        for name in PACKED.split():
            if (folder / name).exists():
                archive.add(folder / name, name, filter=anonymous)


def main(release, commit, folder):
    folder = Path(folder).resolve()
    # Release 0.1 works only in its clone.
    code = subprocess.check_output(["git", "archive", commit], cwd=HERE.parents[1])
    with tarfile.open(fileobj=io.BytesIO(code)) as archive:
        archive.extractall(folder)
    programs = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    variables = os.environ | {"PYTHONPATH": str(folder), "PATH": programs}

    def python(*arguments):
        subprocess.run([sys.executable, *arguments], cwd=folder, env=variables, check=True)

    files = reports_and_models(write_inputs(folder, has_recordings=release != "0.1"))
    python("-m", "snakemake", *files, "--cores", "1", "--configfile", "mine.yaml")
    if has_digests(release):
        python("-m", "snakemake", TEACHER, "--cores", "1", "--configfile", "mine.yaml")
    project = tomllib.loads((folder / "pyproject.toml").read_text())["project"]
    motion = "from {} import {} as main; main()".format(*project["scripts"]["motion"].split(":"))
    (folder / "answers").mkdir()
    for name, (command, model, videos) in ANSWERS.items():
        if (folder / model).exists():
            python("-c", motion, command, model, videos, "-o", f"answers/{name}")
    pack(folder, HERE / f"{release}.tar.xz")


if __name__ == "__main__":
    main(*sys.argv[1:])
