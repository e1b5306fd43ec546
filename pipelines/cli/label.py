"""`motion label`: label clips, annotate recordings, review detections, or import the results."""

import argparse
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from pipelines.cli.arguments import add_tiers, print_line
from pipelines.cli.train import check_folders, configured_folders, read_dataset_options
from pipelines.io.curated_table import is_curated
from pipelines.io.errors import ConfigError, DatasetError, as_command, listed, warn_of_unused
from pipelines.io.system import command_line
from pipelines.io.written_files import RECORDS
from pipelines.labs.inference.paths import video_paths
from pipelines.runner import launch

# Slow libraries are imported inside the functions, to keep `motion --help` fast.
if TYPE_CHECKING:
    from pipelines.labs.labelling.playlist import Playlist
    from pipelines.settings.datasets import CsvOptions

# The keyboard shortcuts of the classes in the last labelling session.
RECENT_KEYS = Path(RECORDS, "class_keys")


def add_command(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    label = commands.add_parser(
        "label", help="label videos or review detections in the browser, or import labels"
    )
    label.set_defaults(command=_label)
    label.add_argument(
        "labels",
        type=Path,
        metavar="PATH",
        help="folder of clips or recordings, a recording, or the .csv file of `motion find`; with "
        "--into, that file or a table with the columns video and label",
    )
    label.add_argument(
        "--unlabelled",
        "--unlabeled",
        type=Path,
        metavar="FOLDER",
        help="more clips to label for the same model (default: the folder given to `motion train`)",
    )
    label.add_argument(
        "--into",
        type=Path,
        metavar="FOLDER",
        help="training folder into which to import the labels, or the reviewed intervals of "
        "detections",
    )
    label.add_argument(
        "--new", action="store_true", help="accept new classes even if they look misspelt"
    )
    label.add_argument(
        "--table",
        type=Path,
        help="the annotation table, if it is not the folder's annotations.csv; for detections, "
        "the table of another review, such as a second person's",
    )
    label.add_argument(
        "--blind",
        action="store_true",
        help="hide the recordings' names and folders, and shuffle their order",
    )
    label.add_argument(
        "--as",
        dest="kind",
        choices=["clips", "recordings"],
        help="`clips` gives each video one class, and `recordings` annotates events (default: "
        "inferred from the folder's annotations, or else from the videos' length)",
    )
    label.add_argument(
        "--videos",
        dest="video_folders",
        nargs="+",
        metavar="FOLDER",
        help="location of the recordings that `motion find` searched, if they have moved",
    )
    add_tiers(label, "as for `motion train`")


@as_command()
def _label(args: argparse.Namespace) -> None:
    moved_videos = video_paths(args.video_folders, "instead") if args.video_folders else []
    given = args.into
    if args.into and is_curated(args.into):
        args.into, args.table = Path(read_dataset_options(args.into).root), args.into
    if args.into is None and is_curated(args.labels):
        dataset = read_dataset_options(args.labels)
        args.labels, args.table, args.kind = Path(dataset.root), Path(dataset.annotations), "clips"
    if args.into is None:
        warn_of_unused("without --into", new=args.new)
        label_here(
            args.labels,
            args.unlabelled,
            args.tiers,
            args.table,
            args.kind,
            moved_videos,
            args.blind,
        )
    if not args.labels.is_file():
        raise ConfigError(
            f"{args.labels}: expected the table of `motion find` or of the labelling interface, "
            "found no such file; the latter is in your Downloads folder"
        )
    from pipelines.labs.datasets.manual_labels import add_labels
    from pipelines.labs.labelling.add_reviewed import add_reviewed
    from pipelines.labs.labelling.review import find_review, is_search

    warn_of_unused("with --into", unlabelled=args.unlabelled, blind=args.blind, **{"as": args.kind})
    if is_search(args.labels):
        warn_of_unused("for a review", new=args.new)
        check_folders(args.into)
        if args.table and is_search(args.table):
            review, annotations = find_review(args.labels, args.table), ""
        else:
            review, annotations = args.labels, str(args.table or "")
        options = read_dataset_options(args.into, args.tiers, annotations)
        lines = add_reviewed(review, options, moved_videos)
    else:
        warn_of_unused("for clips", tiers=args.tiers, videos=moved_videos)
        lines = add_labels(args.labels, args.into, args.table, may_look_alike=args.new)
    for line in lines:
        print_line(line)
    print_line(f"To train a model on these labels: motion train {command_line([given])}")


def label_here(
    path: Path,
    unlabelled: Path | None,
    tiers: Sequence[str] = (),
    table: Path | None = None,
    kind: str | None = None,
    moved_videos: Sequence[str] = (),
    is_blind: bool = False,
) -> NoReturn:
    """Serve the interface that suits a path, until Ctrl-C."""
    if not path.exists():
        raise _refuse(path, "no such path")
    if unlabelled:
        check_folders(path, unlabelled)
    launch.check_packages()
    from pipelines.labs.annotations.event_files import is_event_file
    from pipelines.labs.labelling.playlist import has_recordings
    from pipelines.labs.labelling.review import is_search
    from pipelines.labs.tracks.track_reading import track_header
    from pipelines.video.tracker_names import is_track_file

    if path.is_file():
        warn_of_unused("for a file", **{"as": kind == "clips"})
    if is_search(path):
        warn_of_unused("for a review", tiers=tiers)
        _review(path, moved_videos, is_blind, table)
    if path.is_file() and (is_track_file(path) or is_event_file(path)) and not track_header(path):
        raise _refuse(path, "another file")
    warn_of_unused("without the table of `motion find`", videos=moved_videos)
    folder = path if path.is_dir() else path.parent
    # The path may be in a subfolder of a dataset, so look for settings in its parents too.
    roots = (root for root in (folder, *folder.absolute().parents) if configured_folders(root)[2])
    options = read_dataset_options(next(roots, folder), tiers, str(table or ""))
    labelled, pool, dataset = configured_folders(folder)
    if not kind:
        kind = "clips" if unlabelled or pool or not has_recordings(options) else "recordings"
    if path.is_file() or kind == "recordings":
        warn_of_unused("for recordings", unlabelled=unlabelled)
        _annotate(path, _locate_new_table(options) if table else options, is_blind)
    if is_blind:
        raise ConfigError(f"{path}: --blind expects recordings, found clips; add --as recordings")
    warn_of_unused("for clips", tiers=tiers)
    from pipelines.labs.labelling.label_clips import label_in_browser

    if not unlabelled:
        path, unlabelled = labelled, pool
    annotations = table or (dataset.get("annotations") if labelled.samefile(path) else None)
    label_in_browser(path, unlabelled, str(annotations) if annotations else None)


def _refuse(path: Path, actual: str) -> ConfigError:
    return ConfigError(
        f"{path}: expected a folder of clips or recordings, a recording, or a .csv file of `motion "
        f"find`, found {actual}. To edit an event table, give its recordings and --table. To "
        "import a table of labels, add --into and the folder of its clips"
    )


def _locate_new_table(options: CsvOptions) -> CsvOptions:
    """Resolve --table against the working folder, unless the table exists among the recordings."""
    from msgspec.structs import replace

    from pipelines.labs.datasets.csv_adapter import table_path
    from pipelines.labs.studies.annotation_files import USUAL_TABLE

    if options.annotations == USUAL_TABLE or table_path(Path(options.root), options).exists():
        return options
    return replace(options, annotations=str(Path(options.annotations).expanduser().absolute()))


def _annotate(path: Path, options: CsvOptions, is_blind: bool) -> NoReturn:
    from pipelines.labs.annotations.observed_file import read_sidecar
    from pipelines.labs.datasets.csv_adapter import table_path
    from pipelines.labs.labelling.playlist import open_annotations
    from pipelines.labs.studies.annotation_files import USUAL_TABLE

    table = table_path(Path(options.root), options)
    sidecar = read_sidecar(table) if table.is_file() else None
    # An annotations.csv that `motion find` did not write is training data, and is edited in place.
    # Other tables with a sidecar file are opened for review.
    if sidecar and (sidecar.search or table.name != USUAL_TABLE):
        _review(table, (), is_blind, within=path)
    playlist = open_annotations(path, options)
    if options.annotations != USUAL_TABLE and not table.exists():
        _inherit_classes(table, options)
    tables = listed(sorted({str(item.table.path) for item in playlist.items}), 3)
    opening = f"Events go to {tables}. Training needs at least two annotated recordings."
    if path.is_dir():
        opening += " To give each video one class instead, add --as clips."
    closing = f"To train a model on these labels: motion train {command_line([options.root])}"
    if not table.resolve().is_relative_to(Path(options.root).resolve()):
        closing += f"\nThat reads {table} only if the dataset's setting `annotations` names it."
    _serve(playlist, path.resolve().name, opening, closing, is_blind)


def _inherit_classes(table: Path, options: CsvOptions) -> None:
    """Offer the study's classes in a new table, such as a second annotator's."""
    from msgspec.structs import replace

    from pipelines.labs.annotations.timed_events import NOTHING
    from pipelines.labs.datasets.class_shortcuts import ClassKeys
    from pipelines.labs.datasets.csv_adapter import annotated_recordings
    from pipelines.labs.studies.annotation_files import USUAL_TABLE

    keys = ClassKeys(table, [NOTHING], recent=RECENT_KEYS)
    with suppress(ConfigError, DatasetError):  # A new table needs no other to be readable.
        usual = replace(options, annotations=USUAL_TABLE)
        recordings = [] if keys.declared else annotated_recordings(usual)
        events = [event for recording in recordings for event in recording.events]
        states = {event.label for event in events if event.start < event.end}
        for name in sorted({event.label for event in events}):
            keys.declare(name, is_point=name not in states)


def _review(
    events: Path,
    moved_videos: Sequence[str],
    is_blind: bool,
    table: Path | None = None,
    within: Path | None = None,
) -> NoReturn:
    from pipelines.labs.labelling.review import open_review

    playlist = open_review(events, moved_videos, table)
    review = playlist.items[0].table.path
    if within:
        items = [
            item for item in playlist.items if item.path.resolve().is_relative_to(within.resolve())
        ]
        if not items:
            raise ConfigError(
                f"{events}: expected a search of {within}, found one of other recordings"
            )
        playlist = playlist._replace(items=items)
    closing = (
        f"For the corrected time budget: motion budget {command_line([review])}\n"
        f"To train on the marked time: motion label {command_line([review])} "
        "--into TRAINING_FOLDER"
    )
    opening = f"Corrections go to {review}; the original detections stay."
    _serve(playlist, review.name, opening, closing, is_blind)


def _serve(playlist: Playlist, title: str, opening: str, closing: str, is_blind: bool) -> NoReturn:
    from pipelines.labs.labelling import blinding
    from pipelines.labs.labelling.annotate_recording import Editor
    from pipelines.labs.labelling.local_server import OPENING, serve

    if is_blind:
        editor = Editor(blinding.blind_playlist(playlist), blinding.TITLE, RECENT_KEYS)
        handlers = blinding.blind_handlers(editor.list_handlers())
        blinding.hide_warnings()
    else:
        handlers = Editor(playlist, title, RECENT_KEYS).list_handlers()
    serve(handlers, f"{OPENING}\n{opening}", closing)
