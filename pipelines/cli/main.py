"""Learn to tell your video clips apart, and use the model on new videos.

motion train clips/                                       clips/wave/1.mp4, clips/point/2.mp4 ...
motion predict results/clips_model new_clips/             what is seen in each video
motion find results/clips_model day.mp4 -o events.csv     a recording: events with start and end
motion predict results/clips_model day.mp4 --every 1s     or the probabilities of every second
motion ask results/recordings_model recordings/ groom     is this rare class here? yes or no
motion budget corrected.boris --bin 5min                  counts and durations of marked events
motion compare first.boris second.boris                   how well two observers agree
motion embed results/clips_model clips/ -o clips.parquet  vectors that can be compared
motion search results/clips_model query.mp4 --in clips.parquet
motion label clips/ --unlabelled others/                  label clips in the browser
motion label mine_labels.csv --into clips                 take labels from a table
motion export results/network_model --format onnx         for networks only, not the default model
motion export model.pt --format torchvision -o net.pth    a pretrained backbone
motion download ucf101                                    a dataset of the papers
motion make results/demo.html                             any other result of the workflow
"""

import argparse
import io
import logging
import os
import shlex
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from pipelines import __version__
from pipelines.cli import download, make, recordings, train
from pipelines.cli.arguments import output_file, print_line, seconds
from pipelines.inference.paths import MODEL_CONFIG, check_model, video_paths
from pipelines.io.atomic import explained_full_disk
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.exiting import exit_quickly
from pipelines.runner import launch

# PyTorch is imported by the commands that need it: `motion --help` answers at once.
if TYPE_CHECKING:
    from pipelines.inference.model import Model, Prediction
    from pipelines.io.unfinished import Unfinished

BACKBONE_FORMATS = ("torchvision", "mmaction2", "slowfast", "pt2")

log = logging.getLogger("pipelines")


class _Parser(argparse.ArgumentParser):
    def parse_known_args(  # type: ignore[override] # of its overloads one is used
        self, args: Sequence[str] | None = None, namespace: argparse.Namespace | None = None
    ) -> tuple[argparse.Namespace, list[str]]:
        """Show the usage of the command whose argument is wrong, not that of all."""
        parsed, unknown = super().parse_known_args(args, namespace)
        if unknown:
            self.error(f"did not expect {unknown[0]}")
        return parsed, unknown

    def error(self, message: str) -> NoReturn:
        """Say that the model is missing, not the videos that were given."""
        if message.endswith("required: VIDEO"):
            message = "expected a model such as results/clips_model, and then the videos"
        super().error(message)


def build_parser() -> argparse.ArgumentParser:
    parser: argparse.ArgumentParser = _Parser(
        prog="motion", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--version", action="version", version=f"motion {__version__}")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    train.add_command(commands)

    predict = commands.add_parser("predict", help="classify videos")
    predict.set_defaults(command=_predict)
    _add_videos(predict)
    predict.add_argument(
        "-o", "--out", type=output_file(".csv or .parquet"), help="table to write, .csv or .parquet"
    )

    recordings.add_commands(commands)

    embed = commands.add_parser("embed", help="turn videos into vectors that can be compared")
    embed.set_defaults(command=_embed)
    _add_videos(embed)
    embed.add_argument(
        "-o", "--out", type=output_file(), required=True, help="file to write, .parquet"
    )

    search = commands.add_parser("search", help="find videos that look like others")
    search.set_defaults(command=_search)
    _add_model(search)
    search.add_argument("videos", nargs="+", metavar="QUERY", help="files or folders")
    search.add_argument(
        "--in",
        dest="index",
        type=Path,
        required=True,
        help="file that `motion embed` wrote, or results/predictions/TARGET/DATASET",
    )
    search.add_argument("-n", "--num", type=int, default=10, help="videos to find for each query")
    search.add_argument(
        "-o", "--out", type=Path, default=Path("search.html"), help="page of pictures to write"
    )

    export = commands.add_parser("export", help="write a model for use elsewhere")
    export.set_defaults(command=_export)
    export.add_argument(
        "models",
        nargs="+",
        metavar="MODEL",
        help="model.pt of a run that trained a network; several become one model, which averages "
        "them. For onnx also the folder of a model",
    )
    export.add_argument(
        "--format",
        choices=["folder", "onnx", *BACKBONE_FORMATS],
        help="onnx where -o ends in .onnx, else folder. ONNX needs a network, and the model that "
        "`motion train` makes by default is none. The other formats hold the backbone of any "
        "model.pt, also a pretrained one: a state dict for that library, or pt2 for torch.export",
    )
    export.add_argument("-o", "--out", type=Path, help="the folder or file to write")

    label = commands.add_parser("label", help="label clips in the browser, or by a table")
    label.set_defaults(command=_label)
    label.add_argument(
        "labels",
        type=Path,
        metavar="CLIPS",
        help="folder of clips, or a recording, to label in the browser; or, with --into, a table "
        "with the columns video and label",
    )
    label.add_argument(
        "--unlabelled",
        "--unlabeled",
        type=Path,
        metavar="FOLDER",
        help="folder of more clips to label for the same model; known from `motion train`, if any",
    )
    label.add_argument("--into", type=Path, help="folder whose annotation table gets the labels")
    label.add_argument(
        "--new", action="store_true", help="accept new classes even if they look misspelt"
    )
    label.add_argument("--table", type=Path, help="their annotation table, where it lies elsewhere")
    download.add_command(commands)
    make.add_command(commands)
    return parser


def _add_model(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("model", metavar="MODEL", help="model folder, or model.pt of a trained run")
    parser.add_argument("--device", choices=["cpu", "cuda"], help="a GPU where there is one")


def _add_videos(parser: argparse.ArgumentParser) -> None:
    _add_model(parser)
    parser.add_argument("videos", nargs="+", metavar="VIDEO", help="files or folders")
    parser.add_argument(
        "--every", type=seconds, metavar="TIME", help="judge recordings part by part, such as 1s"
    )
    parser.add_argument(
        "--shown",
        type=seconds,
        metavar="TIME",
        help="how much around each part the model sees; as long as a training clip by default",
    )


def main(args: argparse.Namespace) -> None:
    # Check the paths first: importing PyTorch takes seconds.
    if "model" in args:
        _check_order(args)
        check_model(Path(args.model))
        # Videos get a thread each. Those of OpenBLAS would only wait, and they do that busily.
        os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    if "videos" in args:
        args.videos = video_paths(args.videos)
    args.command(args)


def _is_model(path: str) -> bool:
    return (Path(path) / MODEL_CONFIG).is_file()


def _check_order(args: argparse.Namespace) -> None:
    """Refuse a model that stands among the videos."""
    for video in args.videos:
        if _is_model(video) and not _is_model(args.model):
            raise ConfigError(
                f"expected the model first and then the videos, found {args.model} before the "
                f"model {video}; exchange them"
            )


def _predict(args: argparse.Namespace) -> None:
    """Without -o a line per video as it comes, else a table and its sum."""
    from pipelines.inference.model_folder import load_model

    if args.out is None:
        model = load_model(args.model, args.device)
        _results(model, args.videos, args.every, args.shown, is_printing=True)
        return
    from pipelines.inference.predict_videos import class_table, write_class_table

    with _all_results(args) as (_, predictions):
        write_class_table(args.out, class_table(predictions))
        for name, count in Counter(
            row.answer or f"({row.remark})" for row in predictions
        ).most_common():
            print_line(f"{count:6} {name}")
        remarks = Counter(row.remark for row in predictions if row.remark and row.answer)
        for remark, count in remarks.items():
            print_line(f"Of these, {count} without a real answer: {remark}")
        print_line(f"{args.out} has all probabilities")


def _embed(args: argparse.Namespace) -> None:
    from pipelines.inference.predict_videos import write_results

    with _all_results(args) as (model, predictions):
        write_results(args.out, predictions, model, {})
        print_line(f"{args.out}: {len(predictions)} embeddings")


@contextmanager
def _all_results(args: argparse.Namespace) -> Iterator[tuple["Model", list["Prediction"]]]:
    """What a model says of all videos; kept until it is written, or for the same command."""
    from pipelines.inference.model import Prediction
    from pipelines.inference.model_folder import load_model
    from pipelines.io.unfinished import Unfinished

    with Unfinished(args.out, Prediction) as unfinished:
        model = load_model(args.model, args.device)
        predictions = _results(model, args.videos, args.every, args.shown, unfinished=unfinished)
        yield model, predictions


def _search(args: argparse.Namespace) -> None:
    from pipelines.inference.model_folder import load_model
    from pipelines.inference.predict_videos import read_results
    from pipelines.inference.search import caption, nearest, search_page
    from pipelines.io.atomic import write_bytes

    asked = {os.path.abspath(video): video for video in args.videos}  # noqa: PTH100
    model = load_model(args.model, args.device)
    indexed = read_results(args.index, model)
    seen = {
        os.path.abspath(entry.video): entry  # noqa: PTH100 - without ..
        for entry in indexed
        if entry.start is None
    }
    new = [video for path, video in asked.items() if path not in seen]
    queries = [seen[path] for path in asked if path in seen]
    queries += _results(model, new) if new else []
    matches = [(query, nearest(query, indexed, args.num)) for query in queries]
    for query, neighbours in matches:
        print_line(caption(query))
        for entry in neighbours:
            print_line(f"  {entry.similarity:.3f}  {caption(entry.video)}")
    write_bytes(args.out, search_page(matches).encode())
    print_line(f"{args.out} shows them")


def _export_backbone(args: argparse.Namespace) -> None:
    path = Path(args.models[0])
    path = path / "model.pt" if path.is_dir() else path
    if len(args.models) > 1 or not path.is_file() or args.out is None:
        raise ConfigError(
            f"--format {args.format}: expected one model.pt of results/ and -o with the file to "
            f"write, found {shlex.join(args.models)}{'' if args.out else ' and no -o'}"
        )
    from pipelines.inference.export_backbone import export_backbone

    description = export_backbone(path, args.format, args.out)
    print_line(f"{args.out}: {description} says how to build the network and normalise its input")


def _export(args: argparse.Namespace) -> None:
    if args.format in BACKBONE_FORMATS:
        _export_backbone(args)
        return
    from pipelines.inference.model_folder import CONFIG, ONNX, joined, load_model, write_model
    from pipelines.inference.trained_run import model_card, read_run, test_score

    if args.format == "onnx" or (args.format is None and str(args.out).endswith(".onnx")):
        if len(args.models) > 1:
            raise ConfigError("expected one model for an ONNX file; it cannot average several")
        model = Path(args.models[0])
        out = args.out or (model if model.is_dir() else model.parent) / ONNX
        loaded = load_model(args.models[0], "cpu")
        # Nobody should install PyTorch only to hear that the model is no network.
        loaded.only_network()
        from pipelines.inference.export_onnx import export_onnx

        difference = export_onnx(loaded, out)
        print_line(f"{out}: onnxruntime and PyTorch differ by {difference:.1g} at most")
        return
    if args.out is None:
        raise ConfigError("expected -o with the folder to write")
    for model in args.models:
        if (Path(model) / CONFIG).is_file():
            raise ConfigError(f"{model} is the folder of a model already: copy it")
    runs = [read_run(Path(path)) for path in args.models]
    write_model(args.out, *joined(runs), model_card(args.out.name, runs, test_score(runs)))
    print_line(f"{args.out}: README.md says how to use it")


def _label(args: argparse.Namespace) -> None:
    if args.into is None:
        train.label_here(args.labels, args.unlabelled)
    from pipelines.data.own.manual_labels import add_labels

    if not args.labels.is_file():
        raise ConfigError(
            f"{args.labels}: expected the table that you saved from the page, found none there; "
            "browsers save to the folder Downloads"
        )
    for line in add_labels(args.labels, args.into, args.table, may_look_alike=args.new):
        print_line(line)
    print_line(f"To make a model from these labels: motion train {shlex.quote(str(args.into))}")


def _results(
    model: "Model",
    videos: Sequence[str],
    every: float | None = None,
    shown: float | None = None,
    is_printing: bool = False,
    unfinished: "Unfinished[Prediction] | None" = None,
) -> list["Prediction"]:
    """Judge all videos that `unfinished` does not know, and say at the end which are unusable."""
    from pipelines.inference.event_member import Events
    from pipelines.inference.model import Unusable, num_parts
    from pipelines.io.progress import Progress

    if not every and any(isinstance(member, Events) for member in model.members):
        log.warning(
            "the model finds events in recordings, and takes each video for a single one; "
            "`motion find` says what happens when"
        )
    about = {"model": model.config.weights_sha256, "every": every, "shown": shown}
    finished = unfinished.begin(videos, **about) if unfinished else {}
    by_video = {video: finished.get(video, []) for video in videos}
    num_known = {video: len(results) for video, results in by_video.items()}
    totals = {video: num_parts(Path(video), every) for video in videos}
    unseen = [video for video in videos if num_known[video] < totals[video]]
    total, done = sum(totals[video] for video in videos), sum(num_known.values())
    width = max(map(len, videos))
    problems = []
    unit = "parts" if every else "videos"
    with Progress("videos", total, unit, done, is_shown=not is_printing) as bar:
        for result in model.results(unseen, every, shown, num_known=num_known):
            bar.advance()
            if isinstance(result, Unusable):
                problems.append(result)
                continue
            by_video[result.video].append(result)
            if unfinished:
                unfinished.add(result)
            if is_printing:
                print_line(f"{result.video:{width}}  {_answer_line(result)}")
    for problem in problems:
        log.warning("skipped, %s", problem.error)
    if not any(by_video.values()):
        raise PipelineError(f"none of {len(videos)} videos can be used")
    return [result for results in by_video.values() for result in results]


def _answer_line(result: "Prediction") -> str:
    from pipelines.classifiers.calibration import stated_percent

    place = "" if result.start is None else f"{result.start:8.1f} {result.end:8.1f}  "
    if result.is_unfamiliar:
        return f"{place}{'':7}({result.remark}; closest to {result.predicted})"
    remark = f"  ({result.remark})" if result.remark else ""
    return f"{place}{stated_percent(result.probability):3} %  {result.predicted}{remark}"


def motion() -> None:
    exit_quickly()
    parser = build_parser()
    if sys.argv[1:] in ([], ["help"]):
        parser.print_help()
        return
    args = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(message)s", stream=sys.stderr)
    if isinstance(sys.stdout, io.TextIOWrapper):
        # Names on old disks may hold bytes that are no text.
        sys.stdout.reconfigure(errors="surrogateescape")
    try:
        with explained_full_disk():
            main(args)
    except PipelineError as error:
        sys.exit(f"motion: {error}")
    except ModuleNotFoundError as error:
        sys.exit(f"motion: {launch.missing_packages(error)}")
    except KeyboardInterrupt:
        # Python would wait for threads that still look at videos.
        sys.stdout.flush()
        os._exit(130)
    except BrokenPipeError:
        # `motion ... | head` has read enough.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    except Exception:
        if unfit := launch.unfit_packages():
            sys.exit(f"motion: {unfit}")
        raise


if __name__ == "__main__":
    motion()
