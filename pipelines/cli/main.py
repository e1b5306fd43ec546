"""Train classifiers for video clips and event detectors for recordings, and apply them.

motion train clips/                                       clips/wave/1.mp4, clips/point/2.mp4 ...
motion predict results/clips_model new_clips/             classify each video
motion evaluate results/clips_model test_clips/           score the model on labelled clips
motion find results/clips_model day.mp4 -o events.csv     detect events in a recording
motion predict results/clips_model day.mp4 --every 1s     class probabilities for each second
motion ask results/recordings_model recordings/ groom     review candidates for a rare class
motion budget corrected.boris --bin 5min                  time budget of annotated events
motion compare first.boris second.boris                   inter-observer agreement
motion embed videos/ -o features.parquet                  features of motion and appearance
motion embed videos/ --every 0.2s -o features/            one array for each recording
motion search query.mp4 --in features.parquet             the most similar videos
motion search --text "a kick" --in xclip.parquet          the videos that a text describes
motion inspect videos/ -o report.html                     copies, faults, outliers and clusters
motion label clips/ --unlabelled others/                  label clips in the browser
motion label events.csv                                   review detections in the browser
motion label events.csv --into recordings                 add the reviewed parts to training
motion label mine_labels.csv --into clips                 import labels from a table
motion train clips/ --student                             add a fast student, as one ONNX file
motion train recordings/ --network                        add a video network, and a fast model
motion export results/clips_model --format onnx           a network, or the model's student
motion pretrain videos/ --method mosi                     a network from unlabelled videos
motion export model.pt --format torchvision -o net.pth    a pretrained backbone
motion extract flow videos/ -o out/                       optical flow images of any videos
motion download ucf101                                    a dataset used in the papers
motion make results/demo.html                             any other result of the workflow
motion settings ucf101_table5 motionfit                   a row's settings and their sources
motion runs                                               stored runs, their scores and settings
"""

import argparse
import logging
import os
import sys
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

from pipelines.cli import (
    download,
    evaluate,
    extract,
    inspect_videos,
    label,
    make,
    pretrain,
    recordings,
    train,
)
from pipelines.cli.arguments import (
    add_backbone_option,
    add_half,
    add_machine_options,
    add_model,
    apply_machine_options,
    is_table,
    load_given_model,
    output_file,
    positive,
    print_line,
    seconds,
    table_or_folder,
)
from pipelines.features.encoders.encoder_names import (
    is_model_folder,
    network_without_test,
    only_embeds,
)
from pipelines.io.atomic import check_writable, explained_full_disk, write_bytes
from pipelines.io.errors import (
    ConfigError,
    MachineError,
    PipelineError,
    as_command,
    listed,
    plural,
    warn_of_skipped,
    warn_of_unused,
)
from pipelines.io.exiting import exit_quickly
from pipelines.io.provenance import code_version
from pipelines.io.system import command_line, print_any_text
from pipelines.io.written_files import check_output
from pipelines.labs.inference.paths import (
    check_model,
    split_model,
    video_paths,
)
from pipelines.runner import launch

# Slow libraries are imported inside the commands, to keep `motion --help` fast.
if TYPE_CHECKING:
    from pipelines.features.encoders.encoder import Encoder
    from pipelines.labs.inference.model import Prediction
    from pipelines.video.unfinished import Unfinished

BACKBONE_FORMATS = ("torchvision", "mmaction2", "slowfast", "pt2")

log = logging.getLogger("pipelines")


class _Store(argparse.Action):
    """Concatenate the values of a repeated list option; argparse would keep only the last list."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: object,
        option_string: str | None = None,
    ) -> None:
        previous = getattr(namespace, self.dest)
        if isinstance(values, list) and previous is not self.default and previous != values:
            values = previous + values
        setattr(namespace, self.dest, values)


class _Parser(argparse.ArgumentParser):
    def __init__(self, **settings: Any) -> None:  # noqa: ANN401 - those of argparse
        super().__init__(**settings)
        self.register("action", None, _Store)

    def parse_known_args(  # type: ignore[override] # only one overload is used
        self, args: Sequence[str] | None = None, namespace: argparse.Namespace | None = None
    ) -> tuple[argparse.Namespace, list[str]]:
        """Report an unknown argument with its subcommand's usage, not the top-level usage."""
        parsed, unknown = super().parse_known_args(args, namespace)
        if unknown:
            self.error(f"unrecognised argument {unknown[0]}")
        return parsed, unknown

    def error(self, message: str) -> NoReturn:
        """Reword argparse's error about missing videos, since the user may have omitted MODEL."""
        lacks_videos = message.endswith(("required: VIDEO", "required: FOLDER"))
        if lacks_videos and "MODEL" in self.format_usage():
            message = "expected a model such as results/clips_model, and then the videos"
        super().error(message.replace("[MODEL]", "VIDEO"))


class _PrintVersion(argparse.Action):
    """The option --version. Unlike argparse's own action, it calls git only when it is used."""

    def __call__(self, parser: argparse.ArgumentParser, *_: object, **__: object) -> NoReturn:
        print_line(f"motion {code_version()}")
        parser.exit()


def build_parser() -> argparse.ArgumentParser:
    parser: argparse.ArgumentParser = _Parser(
        prog="motion", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--version", action=_PrintVersion, nargs=0, help="print the version and commit, and exit"
    )
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    train.add_command(commands)

    predict = commands.add_parser("predict", help="classify videos")
    predict.set_defaults(command=_predict)
    _add_videos(predict)
    predict.add_argument(
        "-o", "--out", type=output_file(".csv or .parquet"), help="output table, .csv or .parquet"
    )

    evaluate.add_command(commands)
    recordings.add_commands(commands)

    embed = commands.add_parser("embed", help="compute video embeddings")
    embed.set_defaults(command=_embed, only_embeds=True, has_default_model=True)
    _add_videos(embed)
    embed.add_argument(
        "-o",
        "--out",
        type=table_or_folder,
        required=True,
        help="FILE.parquet; or, with --every, a FOLDER/ that gets one .npy file per video",
    )

    search = commands.add_parser("search", help="find the videos most similar to a query")
    search.set_defaults(command=_search, only_embeds=True, has_default_model=True)
    add_model(search, is_required=False)
    add_half(search)
    add_machine_options(search)
    _add_paths(search, "QUERY")
    search.add_argument(
        "--text",
        action="append",
        help="a description instead of QUERY; may be repeated. MODEL is then the tables' X-CLIP",
    )
    search.add_argument(
        "--in",
        dest="index",
        type=Path,
        action="append",
        required=True,
        help="table of `motion embed`, or a folder of tables, such as "
        "results/predictions/TARGET/DATASET; may be repeated",
    )
    search.add_argument(
        "-n", "--num", type=positive, default=10, help="results per query (default: %(default)s)"
    )
    search.add_argument(
        "-o",
        "--out",
        type=output_file(),
        default=Path("search.html"),
        help="HTML report, or a table of the hits as .csv or .parquet (default: %(default)s)",
    )

    inspect_videos.add_command(commands)

    export = commands.add_parser("export", help="export a model or a backbone")
    export.set_defaults(command=_export)
    export.add_argument(
        "models",
        nargs="+",
        metavar="MODEL",
        help="model.pt of a trained network; several are averaged as an ensemble. For onnx, also "
        "a model folder or a pretrained network",
    )
    export.add_argument(
        "--format",
        choices=["folder", "onnx", *BACKBONE_FORMATS],
        help="folder is a model folder (default, unless -o ends in .onnx). onnx needs a neural "
        "network, such as that of `motion train --student`. The others export only the backbone "
        "of a model.pt: as a state dict for that library, or with torch.export (pt2)",
    )
    export.add_argument("-o", "--out", type=Path, help="output folder or file")
    add_backbone_option(export)

    label.add_command(commands)
    pretrain.add_command(commands)
    extract.add_command(commands)
    download.add_command(commands)
    make.add_command(commands)
    return parser


def _add_paths(parser: argparse.ArgumentParser, metavar: str) -> None:
    videos = parser.add_argument(
        "videos",
        nargs="+",
        metavar=metavar,
        help="files or folders, or .txt files with a path in each line",
    )
    # MODEL stays a required argument, since with nargs="?" no option could follow it. Instead the
    # videos are optional, and `split_model` decides whether the first path is a model.
    videos.required = not parser.get_default("has_default_model")


def _add_videos(parser: argparse.ArgumentParser) -> None:
    add_model(parser)
    _add_paths(parser, "VIDEO")
    parser.add_argument(
        "--every", type=seconds, metavar="TIME", help="split videos into segments, such as 1s"
    )
    parser.add_argument(
        "--shown",
        type=seconds,
        metavar="TIME",
        help="length of the window that the model sees around each segment (default: that of its "
        "training clips, or else 2s)",
    )
    add_machine_options(parser)


def main(args: argparse.Namespace) -> None:
    # Check the paths first: importing PyTorch takes seconds.
    if "text" in args and (args.text or not args.model):
        args.model, args.videos = _text_model(args), []
    elif "has_default_model" in args:
        args.model, args.videos = split_model([args.model, *(args.videos or ())])
    if "model" in args:
        _check_order(args)
        if "clips" in args and is_table(args.model) and Path(args.model).is_file():
            pass  # `motion evaluate` also scores a table.
        elif not ("only_embeds" in args and only_embeds(args.model)):
            check_model(Path(args.model))
        elif not Path(args.model).exists():  # A published encoder, which may be downloaded.
            from pipelines.io.user_cache import ensure_cache

            ensure_cache("snakemake", Path())
        # Each video gets one thread; further OpenBLAS threads would only busy-wait.
        os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    apply_machine_options(args)
    if getattr(args, "videos", None):
        from pipelines.video.video_paths import listed_paths

        args.given_paths = listed_paths(args.videos)
        args.videos = video_paths(args.given_paths)
    if "shown" in args and not args.every:
        with as_command():
            warn_of_unused("without --every", shown=args.shown)
    _run_asking(args)


def _run_asking(args: argparse.Namespace) -> None:
    """Run a command; in a terminal, ask a study's open questions and start again."""
    from pipelines.labs.studies.study_file import OpenQuestionsError

    while True:
        try:
            args.command(argparse.Namespace(**vars(args)))
        except OpenQuestionsError as error:
            if not (os.isatty(0) and os.isatty(1)):
                raise
            error.prompt()
        else:
            return


def _check_order(args: argparse.Namespace) -> None:
    if "clips" in args:
        videos = [args.clips]
    elif "videos" in args:
        videos = args.videos
    else:
        videos = args.recordings
    for video in videos:
        if is_model_folder(video) and not is_model_folder(args.model):
            raise ConfigError(
                f"expected the model first and then the videos, found the model {video} after "
                "them; swap them"
            )


def _predict(args: argparse.Namespace) -> None:
    if args.out is None:
        model = load_given_model(args, args.device)
        _results(model, args.videos, args.every, args.shown, is_printing=True)
        return
    from pipelines.labs.inference.model import Prediction
    from pipelines.labs.inference.predict_videos import (
        class_table,
        is_class_table,
        write_class_table,
    )
    from pipelines.video.unfinished import Unfinished

    check_output(args.out, is_class_table)
    check_writable(args.out)
    with Unfinished(args.out, Prediction) as unfinished:
        model = load_given_model(args, args.device)
        predictions = _results(model, args.videos, args.every, args.shown, unfinished=unfinished)
        write_class_table(args.out, class_table(predictions))
    answers = Counter(row.answer or f"({row.remark})" for row in predictions)
    for name, count in answers.most_common():
        print_line(f"{count:6} {name}")
    remarks = Counter(row.remark for row in predictions if row.remark and row.answer)
    for remark, count in remarks.items():
        print_line(f"Of these, {count} without a reliable prediction: {remark}")
    print_line(f"{args.out} has the probabilities of all classes")


def _embed(args: argparse.Namespace) -> None:
    from pipelines.features.embedding.embed_videos import Request, embed_into
    from pipelines.features.embedding.feature_folder import SETTINGS, FeatureFolder
    from pipelines.features.embedding.growing_table import GrowingTable

    out, videos = args.out, args.videos
    if not is_table(out) and not args.every:
        raise ConfigError(
            f"-o: expected FILE.parquet, found {out}. For a folder with an array of each video's "
            "segments, add --every, such as --every 0.2s"
        )
    request = Request(load_given_model(args, args.device), args.every, args.shown)
    if is_table(out):
        with GrowingTable(out, request) as table:
            problems = embed_into(table, videos)
            summary = f"{out}: {plural(table.merge(), 'embedding')}"
    else:
        folder = FeatureFolder(out, request, videos, args.given_paths)
        problems = embed_into(folder, videos)
        folder.remove_replaced()
        summary = (
            f"{out}: {plural(len(videos) - len(problems), 'array')} of shape (segments, features)\n"
            f"Row t is centred at (t + 0.5) * {args.every:g} s; see {out / SETTINGS}"
        )
    _report_skipped([*problems.values()], len(videos))
    if failures := [error for error in problems.values() if isinstance(error, MachineError)]:
        raise MachineError(f"{out} lacks {plural(len(failures), 'video')}: {failures[0]}")
    print_line(summary)


def _text_model(args: argparse.Namespace) -> str:
    from pipelines.features.embedding.search import check_text_model, is_text_model
    from pipelines.features.embedding.table_store import open_tables

    if not args.text or args.videos or (args.model and not is_text_model(args.model)):
        raise ConfigError(
            "expected either videos as QUERY, or --text with its words in quotes. With --text, "
            "MODEL may only be X-CLIP"
        )
    if args.model:
        return str(args.model)  # It is compared with the tables by its weights.
    tables = [table for path in args.index for table in open_tables(path)]
    for table in tables:
        check_text_model(table)
    return tables[0].description.name


def _search(args: argparse.Namespace) -> None:
    from pipelines.features.embedding.search import (
        hit_table,
        is_hit_table,
        is_search_page,
        search,
        search_page,
    )
    from pipelines.features.embedding.table_store import open_tables
    from pipelines.features.encoders.encoder import Embedding

    wants_table = args.out.suffix in (".csv", ".parquet")
    check_output(args.out, is_hit_table if wants_table else is_search_page)
    tables = [table for path in args.index for table in open_tables(path)]
    encoder = load_given_model(args, args.device)
    # Among tables of two versions, it is the former one that must be refused.
    if not any(encoder.description.is_comparable(table.description) for table in tables):
        encoder = encoder.for_table(tables[0].description)
    with as_command():
        encoder.description.check_half(args.by)
    for table in tables:
        table.check_encoder(encoder.description)
    texts = [Embedding(text, encoder.embed_text(text)) for text in args.text or ()]
    results = search(
        texts or _results(encoder, args.videos), tables, args.num, args.by, bool(texts)
    )
    if skipped := sorted({*args.videos} - {query.video for query, _ in results.rankings}):
        note = f"Skipped queries that can't be read: {listed(skipped, 5)}"
        results = results._replace(
            notes=[note, *results.notes], left_out=[*skipped, *results.left_out]
        )
    if wants_table:
        from pipelines.labs.inference.predict_videos import write_class_table

        write_class_table(args.out, hit_table(results.rankings))
    else:
        write_bytes(args.out, search_page(results).encode())
    for query, hits in results.rankings:
        print_line(query.caption)
        for hit in hits:
            print_line(f"  {hit.similarity:.3f}  {hit.caption}")
    print_line(f"{'Hits' if wants_table else 'Report'}: {args.out}")


def _report_skipped(errors: Sequence[PipelineError], num_videos: int) -> None:
    warn_of_skipped(errors)
    if len(errors) == num_videos:
        raise PipelineError(f"none of {num_videos} videos can be used")


def _export_backbone(args: argparse.Namespace) -> None:
    path = Path(args.models[0])
    path = path / "model.pt" if path.is_dir() else path
    if len(args.models) > 1 or not path.is_file() or args.out is None:
        raise ConfigError(
            f"--format {args.format}: expected one model.pt from results/ and -o with the output "
            f"file, found {command_line(args.models)}{'' if args.out else ' and no -o'}"
        )
    from pipelines.models.export_backbone import export_backbone

    description = export_backbone(path, args.format, args.out, args.backbone)
    print_line(f"{args.out}: {description} describes the architecture and its input")


def _export_onnx(args: argparse.Namespace) -> None:
    from pipelines.features.encoders.network_config import NetworkConfig
    from pipelines.labs.inference.model_folder import ONNX, is_exported_onnx, read_model, student_of

    if len(args.models) > 1:
        raise ConfigError("expected one model for an ONNX file; it cannot average several")
    path = Path(args.models[0])
    out = args.out or (path if path.is_dir() else path.parent) / ONNX
    if checkpoint := network_without_test(path):
        from pipelines.features.encoders.network_encoder import load_network
        from pipelines.labs.inference.export_onnx import export_pretrained

        check_output(out, is_exported_onnx)
        encoder = load_network(str(path), checkpoint, "cpu", args.backbone)
        _print_onnx(out, export_pretrained(encoder.backbone, out))
        return
    model = read_model(path, "cpu", args.backbone)
    if model.is_detector:
        raise ConfigError(f"{path}: expected a classifier of clips for ONNX, found a detector")
    if not isinstance(model.config.members[0], NetworkConfig):
        folder, student = student_of(model, path)
        out = args.out or folder / ONNX
        check_output(out, is_exported_onnx)
        write_bytes(out, student.graph)
        print_line(f"{out}: the student {folder}, whose README.md gives its accuracy")
        return
    check_output(out, is_exported_onnx)
    from pipelines.labs.inference.export_onnx import export_onnx

    _print_onnx(out, export_onnx(model, out))


def _print_onnx(out: Path, difference: float) -> None:
    from pipelines.models.onnx_runtime import REQUIREMENT

    print_line(f"{out} needs {REQUIREMENT}")
    print_line(f"{out}: onnxruntime and PyTorch differ by {difference:.1g} at most")


@as_command()
def _export(args: argparse.Namespace) -> None:
    if args.format in BACKBONE_FORMATS:
        _export_backbone(args)
        return
    from pipelines.labs.inference.model_folder import CARD, check_model_output, joined, write_model
    from pipelines.labs.inference.trained_run import model_card, read_run, test_score
    from pipelines.labs.inference.training_clips import with_frame_digests
    from pipelines.runner.edited_tables import back_up_edited, record_written

    if args.format == "onnx" or (args.format is None and str(args.out).endswith(".onnx")):
        _export_onnx(args)
        return
    for model in args.models:
        if is_model_folder(model):
            raise ConfigError(
                f"{model} is already a model folder; copy it instead, or add --format onnx"
            )
    if args.out is None:
        raise ConfigError("expected -o with the output folder")
    check_model_output(args.out)
    warn_of_unused("on a model folder; give it when you use the model", backbone=args.backbone)
    runs = [read_run(Path(path)) for path in args.models]
    config, arrays = joined(runs)
    card = model_card(args.out.name, runs, test_score(runs))
    back_up_edited([args.out / CARD])
    write_model(args.out, with_frame_digests(config, runs), arrays, card)
    record_written([args.out / CARD])
    print_line(f"{args.out}: see its README.md for usage")


def _results(
    model: Encoder[Any],
    videos: Sequence[str],
    every: float | None = None,
    shown: float | None = None,
    is_printing: bool = False,
    unfinished: Unfinished[Any] | None = None,
) -> list[Any]:
    """Classify videos, reusing an interrupted run's results; log unreadable ones at the end."""
    from pipelines.features.encoders.encoder import Unusable
    from pipelines.features.encoders.windows import num_parts
    from pipelines.io.progress import Progress

    digest = model.description.digest + model.description.code_digest
    identity = {"model": digest, "every": every, "shown": shown}
    finished = unfinished.begin(videos, **identity) if unfinished else {}
    by_video = {video: finished.get(video, []) for video in videos}
    num_finished = {video: len(results) for video, results in by_video.items()}
    totals = {video: num_parts(Path(video), every) for video in videos}
    pending = [video for video in videos if num_finished[video] < totals[video]]
    total, done = sum(totals[video] for video in videos), sum(num_finished.values())
    width = max(map(len, videos))
    problems = []
    unit = "segments" if every else "videos"
    with Progress("videos", total, unit, done, is_shown=not is_printing) as bar:
        for result in model.results(pending, every, shown, num_known=num_finished):
            bar.advance()
            if isinstance(result, Unusable):
                problems.append(result)
                # Drop the segments that were predicted before the failure.
                by_video[result.video] = []
                continue
            by_video[result.video].append(result)
            if unfinished:
                unfinished.add(result)
            if is_printing:
                print_line(f"{result.video:{width}}  {_answer_line(result)}")
    _report_skipped([problem.error for problem in problems], len(videos))
    return [result for results in by_video.values() for result in results]


def _answer_line(result: Prediction) -> str:
    from pipelines.labs.classifiers.calibration import stated_percent

    interval = "" if result.start is None else f"{result.start:8.1f} {result.end:8.1f}  "
    if result.is_unfamiliar:
        return f"{interval}{'':7}({result.remark}; closest to {result.predicted})"
    remark = f"  ({result.remark})" if result.remark else ""
    return f"{interval}{stated_percent(result.probability):3} %  {result.predicted}{remark}"


def _run_command_line() -> None:
    parser = build_parser()
    try:
        if sys.argv[1:] in ([], ["help"]):
            parser.print_help()
            return
        args = parser.parse_args()
    finally:
        sys.stdout.flush()  # Raise BrokenPipeError here, where it can still be handled.
    logging.basicConfig(level=logging.INFO, format="%(message)s", stream=sys.stderr)
    main(args)


def motion() -> None:
    exit_quickly()
    print_any_text()
    try:
        with explained_full_disk():
            _run_command_line()
    except PipelineError as error:
        sys.exit(f"motion: {error}")
    except ModuleNotFoundError as error:
        sys.exit(f"motion: {launch.missing_packages(error)}")
    except KeyboardInterrupt:
        # A normal exit would wait for the threads that are still decoding.
        sys.stdout.flush()
        os._exit(130)
    except BrokenPipeError:
        # The reader has closed the pipe, as in `motion ... | head`.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    except Exception:
        if unfit := launch.unfit_packages():
            sys.exit(f"motion: {unfit}")
        raise


if __name__ == "__main__":
    motion()
