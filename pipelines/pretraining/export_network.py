"""Command: write the folder of `motion pretrain`, which works without its project."""

from pathlib import Path

import msgspec

from pipelines.io.atomic import write_bytes, write_text
from pipelines.io.command import Arguments, Output, run
from pipelines.io.provenance import written_by
from pipelines.settings.clips import FramesConfig

CARD = """\
# {folder}

The backbone `{backbone}`, pretrained by `{method}` on the videos of `{source}` with seed {seed}.
`model.pt` has its weights and the settings of its training,
and `frames.json` the size and rate of its frames. Copy the whole folder.

```sh
motion embed {folder} VIDEOS -o features.parquet
motion export {folder} --format pt2 -o backbone.pt2
```

To fine-tune it in PyTorch: `pipelines.load_backbone("{folder}")`.

{footer}
"""


class ExportNetwork(Arguments, kw_only=True):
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
    write_text(args.card, CARD.format(**facts, footer=written_by()))
    write_bytes(args.frames_file, msgspec.json.format(msgspec.json.encode(args.frames)) + b"\n")
    write_bytes(args.out, args.model.read_bytes())


if __name__ == "__main__":
    run(main, ExportNetwork)
