"""Made-up files in the layouts of the papers' datasets: plans open no video."""

import json
from pathlib import Path

from pipelines.runner.plan.plan import Plan
from pipelines.settings.load import read_settings
from tests.workflow.workspace import write_ucf101

ROOT = Path(__file__).resolve().parents[1]
NUM_PER_CLASS = 30
SYNSETS = ("n01440764", "n01443537")
# Table -> the target whose dataset it is about, where that is not UCF101.
TARGETS = {
    "modist_table4": "ssv2",
    "modist_table5": "ava",
    "mosi_table2a": "hmdb51",
    "mosi_table2c": "hmdb51",
    "mosi_table3": "hmdb51",
}


def write_papers_datasets(root: Path) -> None:
    """All datasets of `workflow/datasets.yaml` that a paper uses, with a few empty files each."""
    write_ucf101(root / "ucf101")
    texts = _hmdb51() | _ssv2() | _ava()
    for name, text in texts.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    for name in ("kinetics400", "kinetics600"):
        for part in ("train", "val"):
            for label in ("archery", "waving hand"):
                for number in range(2):
                    _touch(root / name / part / label / f"{part}{label[:3]:_<6}_{number:011d}.mp4")
    for synset in SYNSETS:
        for number in range(NUM_PER_CLASS):
            _touch(root / f"imagenet/train/{synset}/{synset}_{number}.JPEG")
    _touch(root / "weights/resnet50.pth")


def papers_plan(folder: Path, **config) -> Plan:
    """The plan of the shipped configuration in a folder whose `data` has these datasets."""
    write_papers_datasets(folder / "data")
    few = {name: {"num_shards": 1} for name in ("ucf101", "hmdb51", "kinetics400", "ssv2", "ava")}
    return Plan(
        read_settings({"datasets": few} | config, ROOT / "workflow"), ROOT / "workflow/tables"
    )


def _hmdb51() -> dict[str, str]:
    folder = "hmdb51/testTrainMulti_7030_splits"
    texts = {}
    for label in ("clap", "wave"):
        names = [f"film{number}_{label}_u_nm_np1_fr_goo_{number}" for number in range(30)]
        texts |= {f"hmdb51/{label}/{name}.avi": "" for name in names}
        for split in (1, 2, 3):
            lines = [f"{name}.avi {1 + (row % 5 == split)} " for row, name in enumerate(names)]
            texts[f"{folder}/{label}_test_split{split}.txt"] = "\n".join(lines)
    return texts


def _ssv2() -> dict[str, str]:
    records = [{"id": str(key), "template": f"Moving [something] {key % 2}"} for key in range(8)]
    labels = {f"Moving something {number}": str(number) for number in range(2)}
    texts = {"labels": labels, "train": records[:4], "validation": records[4:]}
    found = {f"ssv2/labels/{name}.json": json.dumps(text) for name, text in texts.items()}
    return found | {f"ssv2/{record['id']}.webm": "" for record in records}


def _ava() -> dict[str, str]:
    action = 'item {\n  name: "stand"\n  id: 12\n}\n'
    texts = {"action_list_v2.2_for_activitynet_2019.pbtxt": action}
    for part in ("train", "val"):
        texts[f"{part}_v2.2.csv"] = f"film{part:_<7},1000,0.1,0.1,0.9,0.9,12,5\n"
        texts[f"{part}_excluded_timestamps_v2.2.csv"] = ""
    found = {f"ava/annotations/ava_{name}": text for name, text in texts.items()}
    return found | {f"ava/film{part:_<7}.mp4": "" for part in ("train", "val")}


def _touch(path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch()
