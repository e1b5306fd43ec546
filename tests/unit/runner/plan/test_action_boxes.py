"""AVA's movies and a detector's boxes, from the files to the plan."""

from contextlib import nullcontext, suppress
from pathlib import Path

import av
import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipelines.io.errors import ConfigError, DatasetError, PipelineError
from pipelines.runner.plan import action_boxes, evaluation
from pipelines.runner.plan.tables import build_table
from pipelines.settings.datasets import AvaOptions
from pipelines.video import decode_frames
from pipelines.video.datasets.ava import list_test_boxes
from pipelines.video.demuxing import Demuxer
from pipelines.video.frame_store import FrameStore
from pipelines.video.probe_videos import probe_file
from pipelines.video.probed_files import write_probed
from tests.commands import run_command
from tests.papers import papers_plan
from tests.unit.runner.datasets.test_layouts import ava, write

ROOT, RUN = Path("data/ava"), ("ava", "random", "split1", 0)
TRAIN, VAL = "a,1798,0,0,1,1,12,0\n", "b,0902,0,0,1,1,12,0\nb,1798,0,0,1,1,12,0\n"


def with_boxes(name):
    return {"modist_ava": {"evaluation": {"detection": {"boxes": name}}}}


def read_boxes(root, val, detected):
    texts = {"annotations/ava_val_excluded_timestamps_v2.2.csv": "b,0904", "people.csv": detected}
    write(root, ava(TRAIN, val) | texts)
    return list_test_boxes(root, AvaOptions(root=str(root)), root / "people.csv", 0.9)


@pytest.mark.parametrize(("empty", "scored"), [("", [902, 903, 905]), ("b,0903\n", [902, 903])])
def test_a_box_counts_once_and_in_the_frames_of_the_official_script(tmp_path, empty, scored):
    rows = [f"b,{n},0.1,0.2,1.01,0.4,{action},0.95" for n in range(902, 906) for action in (-1, 12)]
    rows += ["b,902,0,0,1,1,,0.5", "a,902,0,0,1,1,,0.99", "b,906"]

    boxes = read_boxes(tmp_path, VAL + empty, "\n".join(rows))

    assert [(box.timestamp, box.x2) for box in boxes] == [(second, 1.0) for second in scored]


@settings(max_examples=25)
@given(st.lists(st.sampled_from(["", "0", "1", "1.2", "-1", "nan", "inf"]), min_size=4, max_size=5))
def test_any_row_is_a_valid_box_or_refused(tmp_path_factory, cells):
    with suppress(DatasetError):
        (box,) = read_boxes(tmp_path_factory.mktemp("ava"), VAL, f"b,902,{','.join(cells)},1")
        assert 0 <= box.x1 <= box.x2 <= 1


@pytest.mark.slow
@pytest.mark.parametrize(
    "content", [b"b,902,5,3,50,28,,0.99", b"\x80\x04\x95", b"a,902,0,0,1,1,,0.99", b"b,902,0", None]
)
def test_unusable_test_boxes_are_refused_before_any_job(make_plan, content):
    write(ROOT, ava(TRAIN, VAL), ["a.mkv", "b.mkv"])
    if content:
        Path("people.csv").write_bytes(content)

    with pytest.raises(ConfigError, match=r"detection\.boxes.*people\.csv"):
        evaluation.detect_actions(make_plan(presets=with_boxes("people.csv")), *RUN)


@pytest.mark.parametrize("first_second", [900, 0])
def test_a_test_movie_without_boxes_is_refused_only_in_ava_itself(make_plan, caplog, first_second):
    write(ROOT, ava(TRAIN, VAL + "c,1798,0,0,1,1,12,0\n"), ["a.mkv", "b.mkv", "c.mkv"])
    Path("people.csv").write_text("b,1000,0,0,1,1,,0.99")
    plan = make_plan(datasets={"ava": {"first_second": first_second}})

    with pytest.raises(PipelineError, match=r"c\.mkv") if first_second else nullcontext():
        action_boxes.detected_test_boxes(plan, "ava", "people.csv", 0.9)

    assert first_second or "c.mkv" in caplog.text


@pytest.mark.slow
@pytest.mark.parametrize("boxes", ["annotated", "people.csv", "data/ava/annotations/people.csv"])
def test_only_detected_boxes_are_the_papers_task(tmp_path, monkeypatch, boxes):
    monkeypatch.chdir(tmp_path)
    write(ROOT, {"annotations/people.csv": "filmval____,1000,0,0,1,1,,0.99"})

    table = build_table(papers_plan(tmp_path, presets=with_boxes(boxes)), "ava", "modist_table5")

    assert bool(table.settings["scope"]["differences"]) == (boxes == "annotated")
    assert Path(boxes).name in table.settings["rows"][0]["note"]


@pytest.mark.parametrize(
    ("seconds", "last_box", "is_refused"),
    [
        *((seconds, 1798, False) for seconds in (900, 901, 901.1, 5400)),
        *((seconds, 1798, True) for seconds in (898, 899.5, 900.1, 900.9, 901.9, 905, 1081)),
        (890, 1788, False),  # The movie ends at second 1790.
        (890, 1795, True),
        (897, 1700, True),
        (901.9, 1799, True),
    ],
)
def test_frames_must_be_a_whole_movie_or_an_exact_cut(make_plan, seconds, last_box, is_refused):
    frames = [f"b/{number}.jpg" for number in range(60)]
    texts = ava(TRAIN, f"b,{last_box},0,0,1,1,12,0") | {"fps.txt": str(60 / seconds)}
    write(ROOT, texts, ["a.mkv", *frames])

    with pytest.raises(DatasetError, match="cuts of 901 s") if is_refused else nullcontext():
        assert excerpt_of(make_plan())


@pytest.mark.parametrize(
    ("first", "end", "is_refused"),
    [(0, 1850, False), (0, 901, False), (0, 901.5, True), (3, 901, True)],
)
def test_only_a_suspect_movie_is_read_beyond_its_header(
    make_plan, monkeypatch, first, end, is_refused
):
    write(ROOT, ava(TRAIN, VAL), ["a.mkv", "b.mkv"])
    with av.open(next(ROOT.rglob("b.mkv")), "w") as movie:
        stream = movie.add_stream("mjpeg", 2, width=16, height=16, pix_fmt="yuvj420p")
        frame = av.VideoFrame.from_ndarray(np.zeros((16, 16, 3), np.uint8))
        for number in range(2 * first, int(2 * end)):
            frame.pts = number
            movie.mux(stream.encode(frame))
    if not is_refused:
        monkeypatch.delattr(Demuxer, "read_index")

    with pytest.raises(DatasetError, match=r"b\.mkv") if is_refused else nullcontext():
        assert excerpt_of(make_plan())


def test_frames_that_end_before_the_last_box_are_refused_with_the_rate_that_fits(make_plan):
    frames = [f"b/{number}.jpg" for number in range(90)]
    write(ROOT, ava(TRAIN, VAL) | {"fps.txt": "0.12"}, ["a.mkv", *frames])

    with pytest.raises(DatasetError, match=r"750\.0 s.*0\.099889 fps"):
        evaluation.finetune_detector(make_plan(), *RUN)


def excerpt_of(plan):
    return plan.stages[action_boxes.movie_frames(plan, "ava")].settings.get("excerpt")


def test_other_data_in_this_format_is_stored_whole(make_plan):
    write(ROOT, ava(TRAIN, VAL), ["a.mkv", "b.mkv"])
    assert excerpt_of(make_plan()) == (900, 1801)
    assert excerpt_of(make_plan(datasets={"ava": {"first_second": 0}})) is None
    write(ROOT, ava(TRAIN, "b,2500,0,0,1,1,12,0"))
    assert excerpt_of(make_plan()) is None


@pytest.mark.parametrize(("num_frames", "kept"), [(60, range(30, 50)), (20, range(20))])
def test_an_excerpt_has_the_frames_and_times_of_a_cut(tmp_path, make_video, num_frames, kept):
    video = probe_file(make_video(tmp_path / "a.avi", num_frames=num_frames, fps=10))
    write_probed(tmp_path / "probed", [video], {})

    def decode(name, **options):
        files = {"videos": tmp_path / "probed", "out": tmp_path / name, "skipped": tmp_path / "s"}
        run_command(decode_frames, root=tmp_path, frames={"size": 16}, **files, **options)
        return FrameStore([tmp_path / name])

    whole, part = decode("whole.h5"), decode("part.h5", excerpt=(3, 5))

    indices = np.arange(len(kept))
    np.testing.assert_allclose(part.times("a"), indices / 10, atol=1e-6)
    np.testing.assert_array_equal(part.read("a", indices), whole.read("a", np.array(kept)))
