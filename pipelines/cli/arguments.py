"""Argument types and output shared by the `motion` commands."""

import argparse
import os
import re
import sys
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from pipelines.io.atomic import short_name
from pipelines.io.errors import as_command, warn_of_unused
from pipelines.io.threads import limit_cores
from pipelines.models.onnx_runtime import PROVIDER_VARIABLE, provider

if TYPE_CHECKING:
    from pipelines.features.encoders.encoder import Encoder

SECONDS = {"": 1.0, "ms": 0.001, "s": 1.0, "min": 60.0, "h": 3600.0}
PARQUET_ENDINGS = (".parquet", ".parq", ".pq")


def seconds(text: str, may_be_zero: bool = False) -> float:
    match = re.fullmatch(r"(\d+\.?\d*|\.\d+) ?(ms|s|min|h|)", text)
    if not match or not (float(match[1]) or may_be_zero):
        raise argparse.ArgumentTypeError(f"expected a time such as 1s, 500ms or 2min, found {text}")
    return float(match[1]) * SECONDS[match[2]]


def add_independent(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--independent",
        default="",
        metavar="COLUMN",
        help="recordings with the same value in this column count as one independent sample: "
        "video, subject, group, a variable, or boris_observation for videos coded together "
        "(default: the answer in study.yaml, or else the only plausible column)",
    )


def add_tiers(parser: argparse.ArgumentParser, default: str, option: str = "--tiers") -> None:
    parser.add_argument(
        option,
        nargs="+",
        default=(),
        metavar="NAME",
        help=f"names of the ELAN tiers to read; * is a wildcard (default: {default})",
    )


def add_cores(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--cores", type=_cores, metavar="N", help="number of processor cores to use (default: all)"
    )


def add_machine_options(parser: argparse.ArgumentParser) -> None:
    """Add the options that `apply_machine_options` reads."""
    add_cores(parser)
    parser.add_argument(
        "--provider",
        metavar="NAME",
        help="onnxruntime's execution provider for DINOv2, such as CUDA (default: CPU)",
    )


def apply_machine_options(args: argparse.Namespace) -> None:
    if getattr(args, "cores", None):
        limit_cores(args.cores)
    if getattr(args, "provider", None):
        os.environ[PROVIDER_VARIABLE] = args.provider
    if "provider" in args:
        provider()  # Refuse an unavailable provider before any work.


def add_half(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--by", choices=["motion", "appearance"], help="use only this half of the features builtin"
    )


@as_command()
def load_given_model(args: argparse.Namespace, device: str | None) -> Encoder[Any]:
    """Load a command's model; warn of hardware options, such as --device, that don't apply."""
    from pipelines.cli.load_model import load_model

    model = load_model(args.model, device, args.backbone)
    if not model.uses_torch:
        warn_of_unused("on this model, which does not use PyTorch", device=device == "cuda")
    if not model.uses_onnx:
        warn_of_unused("on this model, which does not use onnxruntime", provider=args.provider)
    return model


def _cores(text: str) -> int | None:
    if text == "all":
        return None
    if not re.fullmatch(r"0*[1-9][0-9]{0,5}", text):
        raise argparse.ArgumentTypeError(f"expected a whole number above 0 or all, found {text}")
    return int(text)


def positive(text: str) -> int:
    if not text.isdecimal() or not int(text):
        raise argparse.ArgumentTypeError(f"expected a whole number above 0, found {text}")
    return int(text)


def output_file(endings: str = "") -> Callable[[str], Path]:
    """Return an argparse type for an output file with a suffix listed in `endings` ("" for any)."""

    def path(text: str) -> Path:
        if not text.endswith(tuple(re.findall(r"\.\w+", endings)) or ""):
            raise argparse.ArgumentTypeError(f"expected a name ending in {endings}, found {text}")
        if short_name(Path(text).name) != Path(text).name:
            raise argparse.ArgumentTypeError(f"expected a shorter name, found {text}")
        if Path(text).is_dir():
            raise argparse.ArgumentTypeError(f"expected a file to write, found the folder {text}")
        return Path(text)

    return path


def is_table(path: str | Path) -> bool:
    return str(path).lower().endswith(PARQUET_ENDINGS)


def table_or_folder(text: str) -> Path:
    """Parse an output that is a Parquet file or a folder."""
    if is_table(text):
        return output_file()(text)
    path = Path(text)
    is_folder = text.endswith(("/", os.sep)) or path.is_dir() or not path.suffix
    if not is_folder or path.suffix.lower() in PARQUET_ENDINGS:
        raise argparse.ArgumentTypeError(
            f"expected FILE.parquet, or FOLDER/ for one .npy for each video, found {text}"
        )
    return path


def print_line(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def add_backbone_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--backbone",
        metavar="FILE.py:NAME",
        help="function that builds the backbone, if the model uses your own code",
    )


def add_model(parser: argparse.ArgumentParser, more: str = "", is_required: bool = True) -> None:
    text = "model folder, or model.pt of a trained run"
    if parser.get_default("only_embeds"):
        text += "; also a pretrained network, an encoder such as facebook/dinov2-small, or builtin"
    metavar = "MODEL"
    if parser.get_default("has_default_model"):
        metavar, text = "[MODEL]", f"{text} (the default)"
    parser.add_argument("model", metavar=metavar, help=text + more).required = is_required
    parser.add_argument("--device", choices=["cpu", "cuda"], help="default: a GPU if available")
    add_backbone_option(parser)
