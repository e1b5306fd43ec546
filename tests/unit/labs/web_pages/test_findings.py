import numpy as np
import pandas as pd
import pytest

from pipelines.labs.web_pages.findings import (
    ClassResult,
    caveats,
    class_results,
    confusion_rows,
    errors_by_confidence,
    examples,
    groups,
    lost_to_background,
    majority_baseline,
    neighbours,
    percent,
    scope,
    summary,
    untested,
    without_background,
)
from pipelines.papers.tables.compare_methods import Compared
from pipelines.video.datasets.manifest import Video


def predictions(*rows):
    """Clip, class, prediction and confidence."""
    frame = pd.DataFrame(rows, columns=["video_id", "label", "predicted", "sure"])
    return frame.assign(probabilities=[[sure, 1 - sure] for sure in frame["sure"]])


# Clip a is tested by two seeds, which disagree.
FOUND = predictions(
    ("a", "jump", "jump", 0.9),
    ("a", "jump", "run", 0.6),
    ("b", "jump", "jump", 0.7),
    ("c", "run", "jump", 0.8),
    ("d", "run", "run", 0.9),
    ("e", "jump", "run", 0.95),
)


def test_one_error_in_many_clips_is_not_shown_as_100():
    labels = ["a"] * 400
    predictions = pd.DataFrame(
        {"video_id": range(400), "label": labels, "predicted": ["b", *labels[1:]]}
    )

    assert "99.7" in percent(class_results(predictions)[0].right)
    assert confusion_rows(predictions)[1] == [("a", 400, [99.7, 0])]


def test_each_clip_of_a_class_counts_once():
    assert class_results(FOUND) == [
        ClassResult("jump", 3, pytest.approx(50.0), [("run", 50)]),
        ClassResult("run", 2, pytest.approx(50.0), [("jump", 50)]),
    ]
    assert majority_baseline(FOUND) == pytest.approx(60.0)


@pytest.mark.parametrize(("errors", "is_named"), [("xxxyyz", False), ("xxxxyz", True)])
def test_a_confusion_is_named_only_if_it_has_most_errors(errors, is_named):
    pairs = [*(("a", guess) for guess in f"aaa{errors}"), ("b", "b")]
    tested = predictions(*((clip, *pair, 0.9) for clip, pair in enumerate(pairs)))

    assert (" x" in summary(class_results(tested))) == is_named


def test_scenes_are_not_called_separate_if_a_training_clip_has_none():
    def scope_with(group):
        clips = [("inferred_scene_1", "test"), ("inferred_scene_2", "train"), (group, "train")]
        videos = [
            Video(str(number), f"{number}.avi", "a", scene, {"split1": role})
            for number, (scene, role) in enumerate(clips)
        ]
        return scope(videos, ["split1"]).sentence

    assert "1 of the 2 training" in scope_with(None)
    assert "training" not in scope_with("inferred_scene_2")


def test_rows_of_the_confusion_matrix_are_shares_of_a_class():
    classes, rows = confusion_rows(FOUND)

    assert classes == ["jump", "run"]
    assert rows == [("jump", 3, [50, 50]), ("run", 2, [50, 50])]


def test_confident_errors_come_first_and_examples_are_always_right():
    assert errors_by_confidence(FOUND).head(2)["video_id"].tolist() == ["e", "c"]
    # One of each class before a second of any.
    assert examples(FOUND, 9)["video_id"].tolist() == ["d", "b"]


@pytest.mark.parametrize(
    ("low", "high", "clips", "count"),
    [(90, 96, 250, 0), (40, 89, 9, 1), (20, 80, 9, 2), (30, 36, 900, 1)],
)
def test_few_clips_and_chance_are_told(low, high, clips, count):
    row = Compared("x", (low + high) / 2, low, high, clips, None, True, "random")

    assert len(caveats(row, chance=33.0)) == count


@pytest.mark.parametrize(("num_recordings", "num_lines"), [(5, 0), (6, 1)])
def test_significant_confusion_with_background_is_reported(num_recordings, num_lines):
    classes = "kick", "Other", "punch"
    rows = [(f"lost{n}", "kick", "Other", [0.4, 0.5, 0.1]) for n in range(num_recordings)]
    rows += [("again", "kick", "Other", [0.4, 0.5, 0.1])]
    # These would be wrong without it, too, or are right.
    rows += [(f"wrong{n}", "punch", "Other", [0.4, 0.5, 0.1]) for n in range(9)]
    rows += [(f"right{n}", "Other", "Other", [0.4, 0.5, 0.1]) for n in range(9)]
    found = pd.DataFrame(rows, columns=["video_id", "label", "predicted", "probabilities"])
    found["otherwise"] = without_background(found, classes)
    recordings = {clip: clip for clip in found["video_id"]} | {"again": "lost0"}

    lines = lost_to_background(found, recordings)

    assert {*found["otherwise"]} == {"kick"}
    assert len(lines) == num_lines
    assert all(f"kick {num_recordings + 1}" in line and "punch" not in line for line in lines)


def embedded(angles):
    """Clips on a circle, by degrees."""
    radians = np.deg2rad(np.asarray(angles, np.float32))
    return pd.DataFrame(
        {
            "video_id": [f"v{angle}" for angle in angles],
            "predicted": ["jump" if angle < 90 else "run" for angle in angles],
            "embedding": list(np.stack([np.cos(radians), np.sin(radians)], axis=1)),
        }
    )


def test_neighbours_are_the_nearest_without_the_clip_itself():
    assert neighbours(embedded([0, 50, 10, 180, 20]), "v0", 3) == ["v10", "v20", "v50"]


def test_groups_are_clips_that_are_alike():
    many, few = [*range(13)], [180, 181, 182, 183]

    found = groups(embedded([*many, *few]), most=6, num_shown=2)

    assert [(group.clips, group.classes) for group in found] == [
        (13, [("jump", 100)]),
        (4, [("run", 100)]),
    ]
    assert found[0].shown[0] == "v6"
    assert groups(embedded(few), most=6, num_shown=2) == []


def test_classes_without_a_test_clip_are_named():
    predictions = pd.DataFrame({"label": ["jump", "run"]})

    (line,) = untested(["jump", "run", "wave"], predictions)

    assert ": wave." in line
    assert untested(["jump", "run"], predictions) == []
