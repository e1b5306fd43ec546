"""Command: collect a dataset's person boxes and actions from its annotations."""

from typing import Any

from pipelines.io.command import Arguments, Output, log, run
from pipelines.io.errors import DatasetError
from pipelines.runner.datasets.catalog import list_boxes
from pipelines.video.datasets.listing import write_action_boxes

RESULTS_VERSION = 2


class ListActionBoxes(Arguments):
    dataset: str
    entry: dict[str, Any]  # The dataset's configuration.
    out: Output  # Parquet table of boxes.


def main(args: ListActionBoxes) -> None:
    boxes = list_boxes(args.dataset, args.entry)
    if not boxes:
        raise DatasetError(f"dataset {args.dataset}: its annotations contain no boxes")
    log.info("%d actions in %d videos", len(boxes), len({box.video_id for box in boxes}))
    write_action_boxes(args.out, boxes, args.fixed_stamp())


if __name__ == "__main__":
    run(main, ListActionBoxes)
