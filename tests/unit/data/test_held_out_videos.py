from pipelines.data.held_out_videos import TestClips, leaking_videos
from pipelines.data.manifest import ProbedVideo


def video(path, checksum, num_frames=12, group=None, role="unlabelled"):
    facts = {"shard": 0, "duration_seconds": 1.0, "fps": 12.0, "height": 24, "width": 32}
    facts |= {"num_frames": num_frames, "size_bytes": 1, "checksum": checksum}
    return ProbedVideo(
        video_id=path, path=path, label=None, group=group, roles={"s": role}, **facts
    )


def test_copies_and_recordings_of_test_clips_leak(tmp_path, make_video):
    make_video(tmp_path / "clips/a/day3/x.avi", seed=1)
    make_video(tmp_path / "clips/a/day3/y.avi", seed=2)
    make_video(tmp_path / "pool/remuxed.mp4", seed=1)
    make_video(tmp_path / "pool/unrelated.avi", seed=3)
    clips = [
        video("a/day3/x.avi", "x", group="day3", role="test"),
        video("a/day3/y.avi", "y", group="day3"),
        video("a/day4/z.avi", "z", group="day4", role="train"),
    ]
    leaking = [
        *(video("copy.avi", "x"), video("of_its_group.avi", "y"), video("remuxed.mp4", "1")),
        *(video("x.webm", "2"), video("day3/cam.mp4", "3", 99), video("lab_day3_b.mp4", "4", 99)),
    ]
    others = [
        *(video("unrelated.avi", "5"), video("training.avi", "z", 99)),
        *(video("x.mov", "6", 99), video("day30.mp4", "7", 99), video("day4.mp4", "8", 99)),
    ]
    tested = TestClips(str(tmp_path / "clips"), ("s",), recording=r"day\d+")

    ids = leaking_videos([*leaking, *others], str(tmp_path / "pool"), clips, tested)

    assert ids == {leak.video_id for leak in leaking}
