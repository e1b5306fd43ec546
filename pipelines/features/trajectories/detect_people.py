"""Command: detect people in the videos of one manifest shard."""

from itertools import chain
from pathlib import Path

from pipelines.features.trajectories import boxes_store
from pipelines.features.trajectories.extraction import stream_boxes
from pipelines.io.command import log, run
from pipelines.settings.motion import PeopleParameters
from pipelines.video.probed_files import ProbedFile, Problem, read_probed, write_problems
from pipelines.video.shards import VideoArguments, each_usable


class DetectPeople(VideoArguments):
    people: PeopleParameters
    max_height_px: int | None  # Taller videos are downscaled to this height.


def main(args: DetectPeople) -> None:
    """Run the detector, import external boxes, or write an empty table if detection is off."""
    people, stamp = args.people, args.stamp()
    videos = {video.video_id: video for video in read_probed(args.videos)}
    detections: list[boxes_store.FrameBoxes] = []
    skipped: list[Problem] = []
    if people.detector == "file":
        detections = boxes_store.read_external_boxes(
            Path(people.path or ""), videos, people.min_score
        )
    elif people.detector != "none":
        detector = boxes_store.build_detector(people)

        def detect(video: ProbedFile) -> list[boxes_store.FrameBoxes]:
            every, height = people.every_frames, args.max_height_px
            return [*stream_boxes(video, args.root, detector, every, height)]

        detections = [*chain.from_iterable(each_usable(videos, "detect_people", detect, skipped))]
    boxes_store.write_boxes(args.out, detections, stamp | boxes_store.origin(people))
    write_problems(args.skipped, skipped, stamp)
    num_boxes = sum(len(frame.boxes) for frame in detections)
    log.info(f"{args.out}: {num_boxes} boxes in {len(videos)} videos, {len(skipped)} skipped")


if __name__ == "__main__":
    run(main, DetectPeople)
