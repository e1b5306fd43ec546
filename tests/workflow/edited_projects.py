"""Tiny projects of clips, recordings and Table 5, with the edits that users make to their data.

A project's `edits` name its methods. Each returns patterns of the trainings that it may repeat.
"""

import json
import shutil
from contextlib import chdir, contextmanager

import cv2
import numpy as np
import pandas as pd
import yaml

from pipelines.labs.datasets.random_splits import update_annotations
from tests.films import write_film
from tests.pose_recordings import FPS, tracks_of, write_recording
from tests.workflow.workspace import REPOSITORY, Workspace


class Project:
    edits = ()
    inputs = ()  # What a fresh project gets.
    command = ()  # Arguments of `motion`.
    trainings = ()  # Patterns of trained weights.
    extractions = ()  # Patterns of other expensive files.

    @property
    def forcible(self):
        """Return the options that force jobs, each with patterns of the files that it may renew."""
        return {(): (), ("--force",): self.trainings + self.extractions}

    def __init__(self, folder, rng):
        self.folder, self.rng = folder, rng
        folder.mkdir(exist_ok=True)

    def configure(self, **settings):
        (self.folder / "config.yaml").write_text(yaml.safe_dump(settings))

    def motion(self, *arguments):
        return Workspace(self.folder, REPOSITORY, {}).execute(["pipelines.cli.main", *arguments])

    def make(self):
        answer = self.motion(*self.command)
        assert answer.returncode == 0, answer.stdout

    @contextmanager
    def adding(self, *options):
        command = self.command
        self.command += options
        yield
        self.command = command

    def fresh(self, folder):
        project = type(self)(folder, self.rng)
        shutil.copy(self.folder / "config.yaml", folder)
        for name in self.inputs:
            shutil.copytree(self.folder / name, folder / name)
        return project

    def files(self, *patterns):
        return sorted(path for pattern in patterns for path in self.folder.glob(pattern))

    def any_file(self, pattern):
        return self.rng.choice(self.files(pattern))

    def write_clip(self, name, axis=0):
        path, rng = self.folder / name, np.random.default_rng(self.rng.getrandbits(32))
        path.parent.mkdir(parents=True, exist_ok=True)
        image = cv2.resize(rng.integers(0, 256, (6, 8, 3), np.uint8), (80, 60))
        write_film(path, [np.roll(image, shift, axis) for shift in range(20)], fps=25)

    def touch_all(self):
        for path in self.files(*(f"{name}/**/*.*" for name in self.inputs)):
            path.touch()
        return []

    def clean(self):
        assert self.motion("clean", "--remove").returncode == 0
        return []


class Lab(Project):
    inputs = ("mine",)
    command = ("train", "mine")

    def results(self):
        model = self.folder / "results/mine_model"
        config = json.loads((model / "config.json").read_bytes())
        config.pop("training_date", None)
        return {"config": config, "weights": (model / "model.safetensors").read_bytes()}

    def deploy_model(self):
        shutil.rmtree(self.folder / "results/mine_model", ignore_errors=True)
        return []


class Clips(Lab):
    edits = (
        *("swap_classes", "rename_class", "rename_clip", "replace_clip", "add_clip"),
        *("rename_with_table", "refile_with_table", "renumber_with_table"),
        *("deploy_model", "touch_all", "clean"),
    )
    extractions = ("scratch/**/*.npz",)

    def create(self):
        self.configure(presets={"cpu": {"looks": ""}})
        for axis, label in enumerate(("down", "right")):
            for day in range(3):
                self.write_clip(f"mine/{label}/day{day}/{label}.avi", axis)

    def results(self):
        return super().results() | {"scores": (self.folder / "results/mine.csv").read_text()}

    def swap_classes(self):
        first, second = self.files("mine/[!.]*/")
        aside = first.rename(self.folder / "aside")
        second.rename(first)
        aside.rename(second)
        return []

    def rename_class(self):
        folder = self.any_file("mine/[!.]*/")
        folder.rename(f"{folder}s")
        return []

    def rename_clip(self):
        clip = self.any_file("mine/**/*.avi")
        clip.rename(clip.with_stem(f"a{clip.stem}"))
        return []

    def replace_clip(self):
        self.write_clip(self.any_file("mine/**/*.avi"))
        return []

    def add_clip(self):
        self.write_clip(self.any_file("mine/**/*.avi").with_stem(str(self.rng.getrandbits(20))))
        return []

    def rename_with_table(self):
        return self.move_with_table(lambda paths: [path[:-4] + "b.avi" for path in paths])

    def refile_with_table(self):
        def by_camera(paths):
            tag = self.rng.getrandbits(20)
            return [f"camera{n % 2}_{tag}/{n}.avi" for n in range(len(paths))]

        return self.move_with_table(by_camera)

    def renumber_with_table(self):
        return self.move_with_table(lambda paths: paths[1:] + paths[:1])

    def move_with_table(self, new_paths):
        """Move all clips, save a correct new table, and check that its entries stay."""

        def updated_entries():
            with chdir(self.folder):
                update_annotations("mine", {"adapter": "csv", "root": "mine"})
            return pd.read_csv(root / "annotations.csv")[["video", "label", "group"]]

        root = self.folder / "mine"
        table = updated_entries().fillna({"group": "added"})
        contents = [(root / path).read_bytes() for path in table["video"]]
        for folder in self.files("mine/[!.]*/"):
            shutil.rmtree(folder)
        table["video"] = new_paths([*table["video"]])
        for path, content in zip(table["video"], contents, strict=True):
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_bytes(content)
        table.to_csv(root / "annotations.csv", index=False)
        assert updated_entries().equals(table)
        return []


class Recordings(Lab):
    edits = (
        *("swap_keypoints", "rename_class", "delete_event", "add_recording"),
        *("deploy_model", "touch_all", "clean"),
    )
    trainings = ("results/events/mine/model.safetensors",)
    extractions = ("results/step_features/*/*.h5",)

    @property
    def table(self):
        return self.folder / "mine/annotations.csv"

    def create(self):
        self.configure(presets={"cpu": {"looks": ""}})
        self.table.parent.mkdir()
        self.table.write_text("video,start,end,label\n")
        (self.folder / "mine/track_settings.csv").write_text("video,fps\n")
        self.add_recording()
        self.add_recording()

    def results(self):
        tested = pd.read_parquet(self.folder / "results/events/mine/tested.parquet")
        return super().results() | {"tested": tested.to_json()}

    def add_recording(self):
        number = len(self.files("mine/day*"))
        events = write_recording(self.folder / f"mine/day{number}", number, has_video=False)
        label = pd.read_csv(self.table)["label"].get(0, "sniff")
        with self.table.open("a") as file:
            file.writelines(f"day{number}.mp4,{start},{end},{label}\n" for start, end in events)
        with (self.folder / "mine/track_settings.csv").open("a") as file:
            file.write(f"day{number}.mp4,{FPS}\n")
        return self.trainings

    def swap_keypoints(self):
        """Swap nose and ear in one frame, which keeps the file's size."""
        path = tracks_of(self.folder / "mine/day0")
        rows = [line.split(",") for line in path.read_text().splitlines()]
        row = self.rng.choice(rows[3:])
        row[1:7] = row[4:7] + row[1:4]
        path.write_text("".join(",".join(row) + "\n" for row in rows))
        return self.trainings

    def rename_class(self):
        self.table.write_text(self.table.read_text().replace("sniff", "sniffs"))
        return self.trainings

    def delete_event(self):
        events = pd.read_csv(self.table)
        events.drop(self.rng.randrange(len(events))).to_csv(self.table, index=False)
        return self.trainings


HASH = "[0-9a-f]" * 12
TEACHER = f"results/training/teacher/{HASH}/*/model.pt"
STUDENT = f"results/training/self_training/{HASH}/*/*/model.pt"
FINETUNED = f"results/evaluation/{HASH}/motionfit/*/*/model.pt"


class Table5(Project):
    edits = (
        *("unlist_test_video", "replace_test_video", "replace_training_video"),
        *("replace_source_video", "toggle_corrupt_video", "touch_all", "clean"),
    )
    inputs = ("data",)
    command = ("make", "results/ucf101_table5.csv", "--cores", "2")
    trainings = (TEACHER, STUDENT, FINETUNED)
    extractions = (
        f"results/frames/{HASH}/*/*.h5",
        f"results/motion/flow/{HASH}/*/*.h5",
        f"results/clustering/features/{HASH}/*/*/*.h5",
    )

    @property
    def forcible(self):
        _, flow, features = self.extractions
        return {
            (): (),
            ("--forcerun", "probe_videos", "build_manifest"): (),
            ("--forcerun", "decode_frames"): self.trainings + self.extractions,
            ("--forcerun", "extract_flow"): (TEACHER, flow, features),
            ("--forcerun", "extract_features"): (features,),
            ("--forcerun", "self_train"): (STUDENT,),
        }

    def create(self, **compute):
        target = {"preset": "smoke", "splits": ["split1"], "methods": ["motionfit"]}
        limits = {"max_skipped_fraction": 0.3}
        self.configure(targets={"ucf101": target}, limits=limits, compute=compute)
        lines = {"train": "", "test": ""}
        for axis, label in enumerate(("Archery", "Biking")):
            for group, role in enumerate(("train", "train", "test", "test", "test"), 1):
                name = f"{label}/v_{label}_g{group:02}_c01.avi"
                lines[role] += f"{name}\n"
                self.write_clip(f"data/ucf101/UCF-101/{name}", axis)
                self.write_clip(f"data/kinetics400/train/{label}/{axis}{group:010}.mp4", axis)
        lists = self.folder / "data/ucf101/ucfTrainTestlist"
        lists.mkdir()
        (lists / "classInd.txt").write_text("1 Archery\n2 Biking\n")
        for role, text in lines.items():
            for split in "123":
                (lists / f"{role}list0{split}.txt").write_text(text)
        self.toggle_corrupt_video()

    def results(self):
        paths = self.files("results/ucf101_table5*.csv", *self.trainings)
        return {str(path.relative_to(self.folder)): path.read_bytes() for path in paths}

    def unlist_test_video(self):
        path = self.folder / "data/ucf101/ucfTrainTestlist/testlist01.txt"
        lines = path.read_text().splitlines(keepends=True)
        lines.remove(self.rng.choice(lines))
        path.write_text("".join(lines))
        return []

    def replace_test_video(self):
        self.write_clip(self.any_file("data/ucf101/*/*/*_g0[345]_*"))
        return []

    def replace_training_video(self):
        self.write_clip(self.any_file("data/ucf101/*/*/*_g0[12]_*"))
        return self.trainings

    def replace_source_video(self):
        self.write_clip(self.any_file("data/kinetics400/*/*/[01]*.mp4"))
        return STUDENT, FINETUNED

    def toggle_corrupt_video(self):
        path = self.folder / "data/kinetics400/train/Archery/corrupt0000.mp4"
        if path.exists():
            path.unlink()
        else:
            path.write_bytes(b"no video")
        return []
