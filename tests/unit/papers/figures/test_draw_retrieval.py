import numpy as np
import pandas as pd
import pytest

from pipelines.io.errors import ConfigError
from pipelines.papers.evaluation.prediction_store import Retrieved
from pipelines.papers.figures.draw_retrieval import chosen_queries, retrieval_rows, select_queries


def retrieved(*nearest):
    """Queries of class "run" with the class of their nearest video; the second is "sit"."""
    rows = [
        Retrieved(f"q{number}", 0, "run", ["t0", "t1"], [0, 0], [label, "sit"], [0.125, 0.5])
        for number, label in enumerate(nearest)
    ]
    return pd.DataFrame(rows, columns=Retrieved._fields)


def test_right_ones_come_first_and_both_are_spread_evenly():
    table = retrieved("run", "sit", "run", "run", "sit", "run", "run")

    assert select_queries(table, 4)["video_id"].tolist() == ["q0", "q6", "q1", "q4"]
    assert select_queries(retrieved("sit", "sit", "sit"), 4)["video_id"].tolist() == ["q0", "q2"]


def test_a_row_shows_the_query_and_its_neighbours():
    pictures = {
        name: np.full((2, 2, 3), value, np.uint8) for value, name in enumerate(("q0", "t0", "t1"))
    }

    [row] = retrieval_rows(retrieved("run"), pictures, 2)

    assert [picture.max() for picture in row.pictures] == [0, 1, 2]
    assert row.heading == "q0"
    assert row.captions == ["run", "run\ncorrect, 0.125", "sit\nwrong, 0.500"]
    [shorter] = retrieval_rows(retrieved("sit"), pictures, 1)
    assert len(shorter.pictures) == len(shorter.captions) == 2


def test_each_chosen_video_gives_its_middle_clip():
    table = pd.concat([retrieved("run", "sit", "run").assign(clip=clip) for clip in range(3)])

    queries = chosen_queries(table, ["q2", "q0"])

    assert queries[["video_id", "clip"]].to_numpy().tolist() == [["q2", 1], ["q0", 1]]
    with pytest.raises(ConfigError, match="q7"):
        chosen_queries(table, ["q0", "q7"])
