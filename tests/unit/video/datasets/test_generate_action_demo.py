from pipelines.settings.datasets import ActionDemoConfig, AvaDemoOptions
from pipelines.video.datasets import ava, generate_action_demo
from pipelines.video.probe_videos import probe_file
from tests.commands import run_command

TINY = {"num_train": 4, "num_test": 1, "num_seconds": 3, "fps": 4, "height": 32, "width": 48}


def generate(folder):
    videos = folder / "root"
    run_command(generate_action_demo, scenes=TINY, videos=videos, report=folder / "r.md")
    return videos


def test_the_adapter_reads_what_was_planned_and_generated(tmp_path):
    root = generate(tmp_path)
    options = AvaDemoOptions(root=str(root), num_shards=1, scenes=ActionDemoConfig(**TINY))

    listing = ava.list_videos(root, options)  # as of other copies of AVA
    boxes = ava.list_boxes(root, options)

    planned = ava.list_demo_videos(root, options)
    assert (planned.videos, planned.problems) == (listing.videos, listing.problems)
    assert [video.roles["split1"] for video in listing.videos] == ["train"] * 4 + ["test"]
    assert len(boxes) == 5 * 2 * 2
    assert {box.at_seconds for box in boxes} == {1.0, 2.0}
    assert {box.action for box in boxes} == {"rest", "slide", "bounce", "action 4"}
    assert {box.action for box in boxes if not box.is_evaluated} == {"action 4"}
    probe = probe_file(root / listing.videos[0].path)
    assert (probe.num_frames, probe.fps, probe.height, probe.width) == (12, 4.0, 32, 48)
