from pipelines.labs.web_pages.previous_score import Score, since_last_time


def test_a_page_says_what_more_labels_have_changed(tmp_path):
    page = tmp_path / "clips.html"
    assert since_last_time(page, Score(40, 91.6)) == ""
    assert since_last_time(page, Score(40, 91.6)) == ""
    said = since_last_time(page, Score(60, 98.0)).replace("\u00a0", " ")
    assert said == "92 % last time, 98 % now, with 20 more labels."
    # The page is made again.
    assert since_last_time(page, Score(60, 98.0)).replace("\u00a0", " ") == said
    assert "1 fewer label." in since_last_time(page, Score(59, 98.0))
    assert since_last_time(page, Score(59, 93.0)).endswith("the same number of labels.")
