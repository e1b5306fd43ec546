import hashlib

from pipelines.papers.tables.runs_store import RunConfig, measure


def test_a_run_is_measured_with_the_ids_of_its_files(runs):
    record = runs.record(
        "motionfit", [1, 1, 0, 1], "split2", 5, initial=True, teacher_labels="ucf101.x"
    )

    found = measure(RunConfig(**record))

    assert (found["method"], found["split"], found["seed"]) == ("motionfit", "split2", 5)
    assert (found["top1"], found["num_videos"]) == (75.0, 4)
    assert (found["source"], found["teacher_labels"]) == ("kinetics400.split1", "ucf101.x")
    assert found["model_sha256"] == hashlib.sha256(b"model of motionfit").hexdigest()
    assert found["initial_sha256"] == hashlib.sha256(b"pretrained").hexdigest()
    assert (found["model"], found["predictions"]) == (record["model"], record["predictions"])
    assert found["git"] == "abc123+"
