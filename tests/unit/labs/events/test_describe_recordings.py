import msgspec
import pytest

from pipelines.io.errors import DatasetError
from pipelines.labs.annotations.timed_events import Event
from pipelines.labs.datasets.recordings import Recording
from pipelines.labs.events.describe_recordings import DescribeRecordings, main
from pipelines.video.probed_files import ProbedFile, write_probed


def test_times_after_the_end_are_noticed_before_a_recording_is_read(tmp_path):
    marked = [Recording("day.mp4", "day", (Event(400, 420, "peck"),), ())]
    (tmp_path / "marked.json").write_bytes(msgspec.json.encode(marked))
    file = ProbedFile("days/day", "day.mp4", 0, 60.0, 25.0, 240, 320, 1500, 1, "0")
    write_probed(tmp_path / "probed.parquet", [file], {})
    args = DescribeRecordings(
        root=tmp_path,
        videos=tmp_path / "probed.parquet",
        recordings=tmp_path / "marked.json",
        out=tmp_path / "out.h5",
        skipped=tmp_path / "skipped.parquet",
    )
    # There is no day.mp4.
    with pytest.raises(DatasetError, match="at 400 s"):
        main(args)
