"""Command: write the self-contained output folder of `motion pretrain`."""

from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes, write_text
from pipelines.io.command import Arguments, Output, run
from pipelines.io.provenance import written_by
from pipelines.settings.clips import FramesConfig

CARD = """\
# {folder}

The backbone `{backbone}`, pretrained by `{method}` on the videos of `{source}` with seed {seed}.
`model.pt` has its weights and the settings of its training, `frames.json` the size and rate of its
frames, and `videos.parquet` the paths and checksums of those videos. Copy the whole folder.
`motion evaluate` searches those videos for its clips. Without them, it needs `--new-clips`.

```sh
motion evaluate {folder} CLIPS
motion embed {folder} VIDEOS -o features.parquet
motion export {folder} --format pt2 -o backbone.pt2
```

To fine-tune it in PyTorch: `pipelines.load_backbone("{folder}")`.

## Did the pretraining work?

![The training curves](training.png)

The logged accuracy, if the method has one, is that of its own task on the training videos:
{task}.
It shows whether the training ran: one that stays at chance level has failed. **It does not measure
the features**, and can't be compared between methods. An easy task reaches 100 % without useful
features, and a contrastive task may get harder while its features improve.

`motion evaluate` measures them, by a linear probe on labelled clips. The pretraining has worked if
the network beats its untrained backbone there. It is worth using if it also beats `builtin`.

{footer}
"""
TASKS = {
    "mosi": "naming the direction and speed of a synthetic motion",
    "modist": "matching a clip with its own video among a queue of others",
    "motionfit": "predicting a clip's cluster",
    "video_la_idt": "local aggregation, which logs only a loss",
}


class ExportNetwork(Arguments):
    model: Path
    frames: FramesConfig  # the stored frames that the network was trained on
    backbone: str
    method: str
    source: str
    seed: int
    out: Output
    frames_file: Output
    card: Output


def main(args: ExportNetwork) -> None:
    facts = msgspec.structs.asdict(args) | {"folder": args.out.parent.name}
    write_text(args.card, CARD.format(**facts, task=TASKS[args.method], footer=written_by()))
    write_bytes(args.frames_file, msgspec.json.format(msgspec.json.encode(args.frames)) + b"\n")
    write_bytes(args.out, args.model.read_bytes())


if __name__ == "__main__":
    run(main, ExportNetwork)
