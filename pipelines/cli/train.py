"""`motion train` and `pipelines.train`: configure and run the workflow for a folder of videos."""

from __future__ import annotations  # `inspect.signature` must not evaluate lazy imports' names.

import argparse
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from pipelines.cli.arguments import add_independent, add_machine_options, add_tiers
from pipelines.cli.settings_file import SettingsFile
from pipelines.io.curated_table import is_curated, with_table_as_root
from pipelines.io.errors import ConfigError, DatasetError, PipelineError
from pipelines.io.provenance import project_folder
from pipelines.io.system import is_reserved
from pipelines.io.threads import num_processors
from pipelines.runner import launch
from pipelines.settings.sections import Section, merged
from pipelines.settings.target_names import plain_name

if TYPE_CHECKING:
    from pipelines.labs.inference.model import Model
    from pipelines.settings.datasets import CsvOptions

# Suffix of the name of the unlabelled dataset.
POOL = "_unlabelled"
MODEL_FILES = ("config.json", "model.safetensors")
HEADER = """\
# For other results and options:
# motion make results/{name}.html --configfile {name}.yaml
"""


class _TrainFile(SettingsFile):
    command = "train"

    def advice(self) -> str:
        return HEADER.format(name=self.name)


def add_command(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = commands.add_parser("train", help="train a model on your clips or recordings")
    parser.set_defaults(command=_train)
    parser.add_argument(
        "clips",
        type=Path,
        metavar="CLIPS",
        help="folder with one subfolder of clips per class, or with annotated recordings; or the "
        "table of `motion inspect`",
    )
    parser.add_argument(
        "--unlabelled",
        "--unlabeled",
        type=Path,
        metavar="FOLDER",
        help="folder of unlabelled clips for self-training",
    )
    parser.add_argument(
        "--student",
        action="store_true",
        help="also train a fast student of the model, as one ONNX file (needs the extra [train])",
    )
    parser.add_argument(
        "--network",
        action="store_true",
        help="for recordings, also train a video network, which is exported as a separate fast "
        "model too (needs the extra [train])",
    )
    add_tiers(parser, "those of the last run, or else all")
    parser.add_argument(
        "--folds",
        default="",
        metavar="COLUMN",
        help="recordings that share a value of this column are held out together in "
        "cross-validation: subject, a variable of the annotations, or boris_observation (default: "
        "that of the last run, or else the independent units)",
    )
    add_independent(parser)
    parser.add_argument("--name", help="name of the results (default: the folder's name)")
    parser.add_argument(
        "--force", action="store_true", help="train again even if the results are up to date"
    )
    add_machine_options(parser)


def _train(args: argparse.Namespace) -> None:
    check_folders(args.clips, args.unlabelled)  # before any waiting
    with SettingsFile.locked():
        _, options = write_settings(
            args.clips,
            args.unlabelled,
            args.name,
            args.student,
            args.network,
            args.tiers,
            args.independent,
            args.folds,
        )
        options += ["--cores", str(num_processors())] if args.cores else []
        options += launch.RETRAIN if args.force else []
        launch.run_here(options)


def train(
    clips: str | Path,
    unlabelled: str | Path | None = None,
    name: str | None = None,
    student: bool = False,
    network: bool = False,
    tiers: str | Sequence[str] = (),
    independent: str = "",
    folds: str = "",
) -> Model:
    """Train a model on a folder of videos, evaluate it, and load it.

    Writes the configuration `NAME.yaml`, the report `results/NAME.html` and the model
    `results/NAME_model` to the working directory. A later call recomputes only what new videos or
    labels affect.

    Args:
        clips: Folder with one subfolder of clips per class, or with annotated recordings.
        unlabelled: Folder of unlabelled clips for self-training, searched recursively.
        name: Name of the results. Defaults to the name of the folder `clips`.
        student: Also train the model's fast student, `results/NAME_student`, for `load_model`.
        network: For recordings, also train the video network. It joins the detector if
            cross-validation favours that, and alone is the fast model `results/NAME_fast`.
        tiers: Names of the ELAN tiers to read; * is a wildcard. They are saved in `NAME.yaml`.
        independent: For recordings, the column of the independent units, as in `time_budget`. It is
            saved too, and forms the folds unless `folds` does.
        folds: For recordings, the column that cross-validation holds out: `subject`, a variable of
            the annotations, or `boris_observation`. It is saved too; other folds train again.

    Raises:
        ConfigError: If a folder or a required package is missing.
        PipelineError: If the workflow fails. The cause is printed to standard error.

    Examples:
        >>> model = train("clips")  # doctest: +SKIP
        >>> model.predict("new_clip.mp4").probabilities  # doctest: +SKIP
        {'kick': 0.93, 'punch': 0.07}
    """
    tiers = [tiers] if isinstance(tiers, str) else tiers
    pool = Path(unlabelled) if unlabelled else None
    check_folders(Path(clips), pool)
    with SettingsFile.locked():
        name, options = write_settings(
            Path(clips), pool, name, student, network, tiers, independent, folds
        )
        _run(launch.command(options))
    from pipelines.labs.inference.model_folder import read_model

    return read_model(f"results/{name}_model")


def read_dataset_options(folder: Path, tiers: Sequence[str] = (), table: str = "") -> CsvOptions:
    """Return a folder's saved dataset options, with `tiers` and `table` as overrides."""
    root, _, dataset = configured_folders(folder)
    # If `folder` was given as --unlabelled, the options found are those of the labelled folder.
    if not root.samefile(folder):
        root, dataset = folder, {}
    if tiers:
        dataset = dataset | {"tiers": [*tiers]}
    if table:
        dataset = dataset | {"annotations": table}
    return _convert_options(dataset, root)


def _convert_options(dataset: Section, root: Path) -> CsvOptions:
    from pipelines.settings.checks import converted
    from pipelines.settings.datasets import CsvOptions

    settings = {key: dataset[key] for key in dataset.keys() & {*CsvOptions.__struct_fields__}}
    settings = with_table_as_root(settings | {"root": str(root)})
    return converted(settings, CsvOptions, f"the dataset of {root}")


def configured_folders(folder: Path) -> tuple[Path, Path | None, Section]:
    """Find the configuration file in the working directory that uses `folder`.

    Returns the labelled folder, the unlabelled folder and the labelled dataset's settings.
    """
    import yaml

    for path in sorted(Path().glob("*.yaml")):
        try:
            datasets = yaml.safe_load(path.read_bytes())["datasets"]
            clips, *pool = (
                Path(datasets[name]["root"]).expanduser()
                for name in (path.stem, f"{path.stem}{POOL}")
                if name in datasets
            )
            if any(map(folder.samefile, (clips, *pool))):
                return clips, next(iter(pool), None), datasets[path.stem]
        except OSError, KeyError, TypeError, ValueError, AttributeError, yaml.YAMLError:
            # Skip YAML files that are not `motion train` configurations.
            continue
    return folder, None, {}


def write_settings(
    clips: Path,
    unlabelled: Path | None,
    name: str | None,
    student: bool = False,
    network: bool = False,
    tiers: Sequence[str] = (),
    independent: str = "",
    folds: str = "",
) -> tuple[str, list[str]]:
    """Create or extend the configuration file `NAME.yaml`, keeping its existing settings.

    Returns:
        The name of the results, and the `motion make` arguments that build the report and the
        model and, if there are unlabelled videos, the list of clips to label next.

    Raises:
        ConfigError: If a folder or package is missing, or the file belongs to another dataset.
    """
    check_folders(clips, unlabelled)
    launch.check_packages()
    import yaml

    from pipelines.io.user_cache import ensure_cache
    from pipelines.labs.studies.study_file import is_study_file
    from pipelines.runner.installation import check_commands
    from pipelines.runner.offline import check_encoder, check_student

    ensure_cache("snakemake", Path())  # Look for weights in the cache that the run will use.
    name = plain_name(name or (clips.stem if clips.is_file() else clips.resolve().name))
    built_in = yaml.safe_load((project_folder() / "workflow/datasets.yaml").read_bytes())
    # Windows reserves names such as "con". Avoid them, unless the project already exists.
    is_device = is_reserved(name) and not Path(f"{name}.yaml").is_file()
    is_taken = name == "study" and is_study_file(Path(f"{name}.yaml"))
    if is_device or is_taken or any(name in section for section in built_in.values()):
        name = f"my_{name}"
    path = Path(f"{name}.yaml")
    settings = _read_settings(path, name, clips) or _initial_settings(name, format_root(clips))
    if tiers:
        settings = merged(settings, {"datasets": {name: {"tiers": [*tiers]}}})
    if unlabelled or student or network or tiers:
        _check_options(settings["datasets"][name], bool(unlabelled), student, network, tiers)
    for key, column in {"independent": independent, "folds": folds}.items():
        if column:
            _check_column(settings["datasets"][name], column, f"--{key}")
            settings = merged(settings, {"targets": {name: {key: column}}})
    source = settings.get("targets", {}).get(name, {}).get("source") or [name]
    if unlabelled:
        pool = f"{name}{POOL}"
        source = [*dict.fromkeys([*source, pool])]
        pool_dataset = {pool: {"root": format_root(unlabelled), "labels": "none"}}
        settings = merged(
            settings, {"datasets": pool_dataset, "targets": {name: {"source": source}}}
        )
    if student:
        settings = merged(settings, {"targets": {name: {"student": True}}})
        check_student(settings, name)
    if network:
        settings = merged(settings, {"targets": {name: {"network": True}}})
        check_commands(["pipelines.labs.events.train_network"])
    check_encoder(settings, name)
    _TrainFile(name, settings).save()
    _ask_about_study(settings["datasets"][name], settings.get("targets", {}).get(name, {}))
    pages = [name, f"{name}_label_next"] if len(source) > 1 else [name]
    files = [*(f"results/{page}.html" for page in pages), *_model_files(name, settings)]
    return name, [*files, "--configfile", str(path)]


def _model_files(name: str, settings: Section) -> list[str]:
    """Return every model file to request, since Snakemake rebuilds only requested files."""
    target, folders = settings.get("targets", {}).get(name, {}), [f"results/{name}_model"]
    if target.get("student"):
        folders.append(f"results/{name}_student")
    if target.get("network"):
        folders.append(f"results/{name}_fast")
    return [f"{folder}/{file}" for folder in folders for file in MODEL_FILES]


def _check_options(
    dataset: Section, unlabelled: bool, student: bool, network: bool, tiers: Sequence[str]
) -> None:
    """Refuse the options that don't suit a folder, before they are saved in its settings."""
    from pipelines.labs.datasets.csv_adapter import annotated_recordings
    from pipelines.video.tracker_names import is_track_file

    root = Path(dataset["root"]).expanduser()
    recordings = annotated_recordings(_convert_options(dataset, root))
    if tiers and not recordings:
        raise ConfigError(f"{root}: --tiers expects annotations of ELAN, found none; omit it")
    if recordings and (unlabelled or student):
        option = "--unlabelled" if unlabelled else "--student"
        raise ConfigError(f"{root} contains recordings, but {option} is only for clips; omit it")
    if network and not recordings:
        raise ConfigError(
            f"{root}: --network expects recordings with annotated events, found none; omit it. For "
            "a fast model of clips, use --student"
        )
    if network and is_track_file(recordings[0].path):
        raise ConfigError(f"{root}: --network expects videos, found only track files; omit it")


def _check_column(dataset: Section, column: str, option: str) -> None:
    from pipelines.labs.datasets.csv_adapter import annotated
    from pipelines.labs.observations.dataset_columns import check_dataset_column, group_by_column

    root = Path(dataset["root"]).expanduser()
    study = annotated(_convert_options(dataset, root))
    if not study.recordings:
        raise ConfigError(
            f"{root}: {option} expects recordings with annotated events, found none; omit it. "
            "For clips, use the column group"
        )
    if option == "--folds":
        group_by_column(column, study, str(root), option)  # Raises if it gives a single group.
    else:
        check_dataset_column(column, study, option)


def _ask_about_study(dataset: Section, target: Section) -> None:
    """Raise the study's questions here, since the workflow can't prompt."""
    from pipelines.labs.annotations.annotation_table import is_user_written, read_annotations
    from pipelines.labs.datasets.csv_adapter import annotated, table_path
    from pipelines.labs.datasets.table_draft import units_of
    from pipelines.labs.observations.dataset_columns import ask_for_dataset_units, group_by_units

    options = _convert_options(dataset, Path(dataset["root"]).expanduser())
    path = table_path(root := Path(options.root), options)
    with suppress(DatasetError):  # The workflow reports these.
        if (study := annotated(options)).recordings:
            if target.get("folds"):
                ask_for_dataset_units(study, str(root), target["folds"])
            else:
                group_by_units(study, str(root), target.get("independent", ""))
        elif not options.recording and path.is_file() and is_user_written(path):
            table = read_annotations(root, path)
            units_of(table, table.by_clip(), options)


def check_folders(*folders: Path | None) -> None:
    for folder in filter(None, folders):
        if not (is_curated(folder) or (folder.is_dir() and any(folder.iterdir()))):
            actual = "no such path"
            if folder.exists():
                actual = "an empty folder" if folder.is_dir() else "a file"
            raise ConfigError(f"{folder}: expected a folder of videos, found {actual}")


def _initial_settings(name: str, root: str) -> Section:
    return {"datasets": {name: {"root": root}}, "targets": {name: {"final_labels": "all"}}}


def _read_settings(path: Path, name: str, clips: Path) -> Section:
    """Read the settings file `path`; return {} if it doesn't exist.

    Raises a ConfigError if the file is for another folder than `clips`, since that folder's results
    would be overwritten.
    """
    if not path.exists():
        return {}
    written = SettingsFile.read(name).values
    try:
        written.get("targets", {}).get(name, {}).get("source")
        written_root = str(written["datasets"][name]["root"])
    except (AttributeError, KeyError, TypeError) as error:
        raise ConfigError(
            f"{path} exists and is not for these clips; choose another name with --name"
        ) from error
    root = Path(written_root).expanduser()
    if root.exists() and root.samefile(clips):
        return written
    if written != _initial_settings(name, written_root) or Path(f"results/{name}.html").exists():
        raise ConfigError(
            f"{path} is for the clips in {root}, not {clips}; choose another name with --name or, "
            "if you have moved the clips, edit `root` in that file"
        )
    # The settings file is for another folder, but it is unedited and has no results, so it can be
    # replaced.
    return {}


def format_root(folder: Path) -> str:
    """Format a folder for the configuration file; make it absolute if it starts with "~"."""
    return (folder.absolute() if str(folder).startswith("~") else folder).as_posix()


def _run(command: list[str]) -> None:
    """Run the workflow and relay its output, since notebooks don't display subprocess output."""
    is_terminal = sys.stderr.isatty()
    with subprocess.Popen(
        command,
        env=launch.environment(),
        stdout=None if is_terminal else subprocess.PIPE,
        stderr=None if is_terminal else subprocess.STDOUT,
        encoding="utf-8",
        errors="replace",
    ) as process:
        try:
            for line in process.stdout or ():
                sys.stderr.write(line)
            code = process.wait()
        except BaseException:
            process.terminate()
            raise
    if code:
        raise PipelineError("training failed; see the error above")
