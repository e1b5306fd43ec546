from pipelines.labs.classifiers.feature_classifier import held_out_folds


def test_neighbours_are_held_out_together_where_no_recording_is_known():
    labels = ["hug"] * 6 + ["kick"] * 9
    alone = [str(number) for number in range(len(labels))]

    folds = held_out_folds(labels, alone, 5)

    parts = sorted(sorted(test.tolist()) for _, test in folds)
    assert parts == [[0, 1, 6, 7, 8], [2, 3, 9, 10, 11], [4, 5, 12, 13, 14]]
    # Known ones stay whole.
    recordings = ["a", "b", "a", "b", "c", "c"] + ["a", "b", "c"] * 3
    for train, test in held_out_folds(labels, recordings, 5):
        assert not {recordings[place] for place in train} & {recordings[place] for place in test}


def test_no_fold_is_empty_where_a_few_recordings_differ_in_size():
    folds = held_out_folds([0, 0, 0, 1, 0, 0, 0, 1, 2], [*"000133345"], 5)

    assert all(len(train) and len(test) for train, test in folds)
    assert sorted(place for _, test in folds for place in test) == [*range(9)]
