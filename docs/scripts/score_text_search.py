"""Score the search by text for docs/features.md, with each class's name as its query.

    python -m docs.scripts.score_text_search TABLE.parquet ...

A table is X-CLIP's, of clips in CLASS/ folders. The class BabyCrawling becomes "baby crawling".
"""

import re
import sys
from pathlib import Path

import numpy as np
import pandas as pd
from sklearn.metrics import average_precision_score

from pipelines import load_model
from pipelines.models.hub import XCLIP


def main(tables: list[str]) -> None:
    encoder, rng = load_model(XCLIP, "cpu"), np.random.default_rng(0)
    for table in tables:
        rows = pd.read_parquet(table)
        labels = np.array([Path(video).parent.name for video in rows["video"]])
        vectors, precisions = np.stack(rows["embedding"].tolist()), []
        for label in np.unique(labels):
            text = re.sub(r"\B(?=[A-Z])", " ", label).lower()
            rankings = [vectors @ encoder.embed_text(text), *rng.random((200, len(rows)))]
            precision, *chance = (average_precision_score(labels == label, r) for r in rankings)
            precisions.append((precision, np.mean(chance)))
        mean, mean_chance = np.mean(precisions, axis=0)
        sys.stdout.write(f"{table}: {len(rows)} clips, mAP {mean:.2f}, chance {mean_chance:.2f}\n")


if __name__ == "__main__":
    main(sys.argv[1:])
