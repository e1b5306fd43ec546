"""Learn to tell one's own clips apart: `motion train`, and `train` in Python."""

import argparse
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from pipelines.io import shared_imports
from pipelines.io.atomic import write_bytes
from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.provenance import project_folder
from pipelines.runner import launch
from pipelines.settings.sections import Section, merged
from pipelines.settings.target_names import plain_name

if TYPE_CHECKING:
    from pipelines.inference.model import Model

# Ends the name of the dataset with a model's unlabelled clips.
POOL = "_unlabelled"
# At the head of the settings.
HEADER = """\
# What `motion train` does here; it keeps what you change. Other results and options:
# motion make results/{name}.html --configfile {name}.yaml
"""

# The user's environment may say "0" instead.
SHARED_IMPORTS = {shared_imports.WANTED: "1"}


def add_command(commands: "argparse._SubParsersAction[argparse.ArgumentParser]") -> None:
    parser = commands.add_parser("train", help="learn from your clips or recordings")
    parser.set_defaults(command=_train)
    parser.add_argument(
        "clips",
        type=Path,
        metavar="CLIPS",
        help="folder with a folder of videos for each class, or recordings with a table of events",
    )
    parser.add_argument(
        "--unlabelled",
        "--unlabeled",
        type=Path,
        metavar="FOLDER",
        help="folder of videos without labels, which help to learn",
    )
    parser.add_argument("--name", help="what the results are called; like the folder by default")


def _train(args: argparse.Namespace) -> None:
    _, options = write_settings(args.clips, args.unlabelled, args.name)
    launch.run_here(options, SHARED_IMPORTS)


def train(
    clips: str | Path, unlabelled: str | Path | None = None, name: str | None = None
) -> "Model":
    """Learn to tell clips apart, test how well that works, and load the model.

    The present folder gets `NAME.yaml`, the settings; `results/NAME.html`, a page that shows how
    good the model is; and `results/NAME_model`. A second call does only what new clips and labels
    need.

    >>> model = train("clips")  # doctest: +SKIP
    >>> model.predict("new_clip.mp4")  # doctest: +SKIP
    Prediction(video='new_clip.mp4', predicted='kick', probabilities={'kick': 0.93, 'punch': 0.07})

    Args:
        clips: Folder with a folder of videos for each class.
        unlabelled: Folder of more videos, anywhere below.
        name: What the results are called; like the folder of clips if absent.

    Raises:
        ConfigError: If a folder or packages are missing.
        PipelineError: If the run fails; it has said why.
    """
    name, options = write_settings(Path(clips), Path(unlabelled) if unlabelled else None, name)
    _run(launch.command(options))
    from pipelines.inference.model_folder import load_model

    return load_model(f"results/{name}_model")


def label_here(clips: Path, unlabelled: Path | None) -> NoReturn:
    """Serve the labelling interface until Ctrl-C."""
    from pipelines.io.csv_rows import TABLE_ENDINGS

    if not clips.exists() or clips.suffix.lower() in TABLE_ENDINGS:
        there = "a table" if clips.exists() else "nothing there"
        raise ConfigError(
            f"{clips}: expected a folder of clips or a recording, found {there}. For a table of "
            "labels add --into and the folder of its clips"
        )
    if unlabelled:
        _check_folders(clips, unlabelled)
    launch.check_packages()
    from pipelines.labelling.label_clips import label_in_browser

    table = None
    if clips.is_dir():
        labelled, pool, table = _labelled_together(clips)
        if not unlabelled:
            clips, unlabelled = labelled, pool
        table = table if labelled.samefile(clips) else None
    label_in_browser(clips, unlabelled, table)


def _labelled_together(folder: Path) -> tuple[Path, Path | None, str | None]:
    """Find the configuration file in the working directory that uses `folder`.

    Returns:
        Its folder of labelled clips, its folder of unlabelled clips and its annotation table.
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
                table = datasets[path.stem].get("annotations")
                return clips, next(iter(pool), None), str(table) if table else None
        except (OSError, KeyError, TypeError, ValueError, AttributeError, yaml.YAMLError):
            # It is about other things.
            continue
    return folder, None, None


def write_settings(clips: Path, unlabelled: Path | None, name: str | None) -> tuple[str, list[str]]:
    """Write down what `motion train` is to do; what stands there already is kept.

    Returns:
        The name of the results, and the options of `motion make` for them: the page, with which
        comes the model, and where there are unlabelled videos the page to label some.

    Raises:
        ConfigError: If a folder or packages are missing, or the file is about something else.
    """
    _check_folders(clips, unlabelled)
    launch.check_packages()
    import yaml

    if unlabelled:
        from pipelines.data.own.csv_adapter import marked_recordings
        from pipelines.settings.datasets import CsvOptions

        if marked_recordings(CsvOptions(root=str(clips))):
            raise ConfigError(
                f"{clips} has recordings, and --unlabelled is for clips: leave it out"
            )

    name = plain_name(name or clips.resolve().name)
    built_in = yaml.safe_load((project_folder() / "workflow/datasets.yaml").read_bytes())
    if any(name in section for section in built_in.values()):
        name = f"my_{name}"
    path = Path(f"{name}.yaml")
    written = _read_settings(path, name, clips)
    settings = written or _settings(name, _root(clips))
    source = settings.get("targets", {}).get(name, {}).get("source") or [name]
    if unlabelled:
        pool = f"{name}{POOL}"
        source = [*dict.fromkeys([*source, pool])]
        more = {pool: {"root": _root(unlabelled), "labels": "none"}}
        settings = merged(settings, {"datasets": more, "targets": {name: {"source": source}}})
    if settings != written:
        # A key a line: somebody may add others below.
        text = yaml.safe_dump(settings, allow_unicode=True, sort_keys=False)
        write_bytes(path, (HEADER.format(name=name) + text).encode())
    pages = [name, f"{name}_label_next"] if len(source) > 1 else [name]
    return name, [*(f"results/{page}.html" for page in pages), "--configfile", str(path)]


def _check_folders(*folders: Path | None) -> None:
    for folder in filter(None, folders):
        if not folder.is_dir() or not any(folder.iterdir()):
            there = "nothing there"
            if folder.exists():
                there = "an empty folder" if folder.is_dir() else "a file"
            raise ConfigError(f"{folder}: expected a folder of videos, found {there}")


def _settings(name: str, root: str) -> Section:
    """Those of a first training."""
    return {"datasets": {name: {"root": root}}, "targets": {name: {"final_labels": "all"}}}


def _read_settings(path: Path, name: str, clips: Path) -> Section:
    """Settings that are there, if any; a ConfigError if they are about something else.

    The results of other clips must not take the place of those that they are about.
    """
    if not path.exists():
        return {}
    import yaml

    from pipelines.settings.config_file import check_config_file

    check_config_file(path)
    # With all its entries commented out a section is nothing.
    loaded = yaml.safe_load(path.read_bytes()) or {}
    written = {key: section for key, section in loaded.items() if section is not None}
    try:
        written.get("targets", {}).get(name, {}).get("source")
        written_root = str(written["datasets"][name]["root"])
    except (AttributeError, KeyError, TypeError) as error:
        raise ConfigError(
            f"{path} is there already and not about these clips; choose another name by --name"
        ) from error
    root = Path(written_root).expanduser()
    if root.is_dir() and root.samefile(clips):
        return written
    if written != _settings(name, written_root) or Path(f"results/{name}.html").exists():
        raise ConfigError(
            f"{path} is about the clips in {root}, not {clips}: choose another name by --name, or, "
            "if you have moved them, change `root` there"
        )
    # Left by a try with another folder that made nothing.
    return {}


def _root(folder: Path) -> str:
    """A folder as settings have it, where ~ is somebody's home."""
    return str(folder.absolute() if str(folder).startswith("~") else folder)


def _run(command: list[str]) -> None:
    """Run the workflow; a notebook shows what Python writes, not what other processes do."""
    is_seen = sys.stderr.isatty()
    with subprocess.Popen(
        command,
        env=SHARED_IMPORTS | launch.environment(),
        stdout=None if is_seen else subprocess.PIPE,
        stderr=None if is_seen else subprocess.STDOUT,
        text=True,
    ) as process:
        try:
            for line in process.stdout or ():
                sys.stderr.write(line)
            code = process.wait()
        except BaseException:
            process.terminate()
            raise
    if code:
        raise PipelineError("the training has failed; the reason stands above")
