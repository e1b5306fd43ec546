import msgspec

from pipelines.labs.events.detections import Searched
from pipelines.labs.events.find_events import StoredSearch
from pipelines.labs.events.join_events import SearchedRecordings


def test_a_stored_warning_names_each_present_file(tmp_path):
    of_tracks = "old.mp4.slp: few keypoints"
    searched = Searched("old.mp4", 8.0, 4.0, [], remarks=("old.mp4 has flicker", of_tracks))
    path = tmp_path / "detected.json"
    path.write_bytes(msgspec.json.encode(StoredSearch(["rear"], [], searched.renamed(""))))

    detections = SearchedRecordings([("new.mp4", str(path)), ("copy.mp4", str(path))]).read()

    assert {*detections.notes()} == {"new.mp4 has flicker", "copy.mp4 has flicker", of_tracks}
