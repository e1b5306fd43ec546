"""Score the features of `motion pretrain` on UCF101's first nine classes, for docs/pretrain.md.

    python -m docs.scripts.probe_pretrained UCF101_FOLDER EMPTY_FOLDER

It writes docs/scores/pretrain_probes.csv. Only the script `motion` on the PATH trains and embeds.
"""

import resource
import shutil
import subprocess
import sys
from pathlib import Path

import pandas as pd
import yaml
from sklearn.linear_model import LogisticRegression
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import StandardScaler

from pipelines.models.heads import build_classifier
from pipelines.models.weights import load_stored_model, save_model

SCORES = Path(__file__).resolve().parents[1] / "scores/pretrain_probes.csv"
# MotionFit's teacher gets the first four training recordings of each class.
LABELLED_GROUPS = ("g08", "g09", "g10", "g11")


def lay_out(ucf101: Path, work: Path) -> None:
    for folder, listing in (("videos", "trainlist01.txt"), ("test", "testlist01.txt")):
        for line in (ucf101 / "ucfTrainTestlist" / listing).read_text().splitlines():
            video = ucf101 / "UCF-101" / line.split()[0]
            links, group = [work / folder / video.name], video.name.split("_")[2]
            if group in LABELLED_GROUPS:
                links.append(work / "clips" / video.parent.name / group / video.name)
            for link in links if video.is_file() else ():
                link.parent.mkdir(parents=True, exist_ok=True)
                link.symlink_to(video.resolve())


def motion(work: Path, *arguments: str) -> float:
    """Run a command, and return its CPU minutes."""
    before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
    subprocess.run(["motion", *arguments], cwd=work, check=True)
    return round((sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before) / 60, 1)


def probe(work: Path, method: str) -> float:
    """Return the test accuracy in percent of a logistic regression on the training features."""
    motion(work, "embed", f"results/videos_{method}", "videos", "test", "-o", f"{method}.parquet")
    table = pd.read_parquet(work / f"{method}.parquet")
    table["label"] = [Path(video).name.split("_")[1] for video in table["video"]]
    is_test = table["video"].str.startswith("test/")
    train, test = table[~is_test], table[is_test]
    classifier = make_pipeline(StandardScaler(), LogisticRegression(max_iter=2000))
    classifier.fit([*train["embedding"]], train["label"])
    return round(100 * float(classifier.score([*test["embedding"]], test["label"])), 1)


def write_untrained(work: Path) -> None:
    folder = shutil.copytree(work / "results/videos_mosi", work / "results/videos_untrained")
    stored = load_stored_model(folder / "model.pt", "pretrain")
    network = build_classifier(stored.meta.backbone, 3, stored.meta.num_classes, 0.0, seed=0)
    save_model(folder / "model.pt", stored.meta, network.state_dict(), stored.stamp)


def main(ucf101: Path, work: Path) -> None:
    lay_out(ucf101, work)
    rows = []
    for method in ("mosi", "untrained", "modist", "video_la_idt", "motionfit"):
        minutes, options = 0.0, []
        if method == "motionfit":
            options = ["--labelled", "clips"]
            # Only the first seed is exported.
            settings = yaml.safe_load((work / "videos_pretrain.yaml").read_text())
            settings["targets"]["videos_pretrain"]["seeds"] = [0]
            (work / "videos_pretrain.yaml").write_text(yaml.safe_dump(settings))
        if method == "untrained":
            write_untrained(work)
        else:
            minutes = motion(work, "pretrain", "videos", "--method", method, *options)
        rows.append({"method": method, "top1": probe(work, method), "cpu_minutes": minutes})
        pd.DataFrame(rows).to_csv(SCORES, index=False)


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
