"""Check downloads before a run. Without DINOv2, fall back to motion features with a warning."""

import argparse
import logging
import re
from contextlib import chdir, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from pipelines.io.errors import ConfigError, PipelineError
from pipelines.io.provenance import project_folder
from pipelines.models.hub import UnreachableHubError, size_to_fetch
from pipelines.runner.installation import check_commands
from pipelines.settings.config_file import default_layers
from pipelines.settings.load import Settings, read_settings, without_warnings
from pipelines.settings.overrides import combined
from pipelines.settings.sections import Section
from pipelines.video.tracker_names import is_track_file

if TYPE_CHECKING:
    from pipelines.runner.configuration import Overrides

log = logging.getLogger(__name__)

# The target in a path such as results/TARGET_model/config.json or results/events/TARGET/new.csv.
_TARGET = re.compile(
    r"results/(?:(?:evaluation|events|predictions)/)?(\w+?)(?:_model|_label_next|_leaderboard)?\b"
)


def offline_overrides(settings: Section, target: str, where: str) -> Section:
    """Return settings that turn off appearance features if the default DINOv2 can't be downloaded.

    `settings` are merged over config.yaml. `where` completes the warning, as in "for this run".
    """
    presets = _offline_presets([settings], {target}, where)
    return {"presets": {preset: {"looks": ""} for preset in presets}} if presets else {}


def offline_entries(overrides: Overrides, args: argparse.Namespace) -> list[str]:
    """Return `offline_overrides` as arguments of --config, for the files in Snakemake's `args`."""
    matches = (_TARGET.match(Path(path).as_posix()) for path in args.targets or ())
    targets = {match[1] for match in matches if match}
    # Errors in the configuration are left for the workflow to report.
    with suppress(ConfigError, OSError), chdir(args.directory or "."):
        if targets and not args.dryrun:
            presets = _offline_presets(overrides.layers(), targets, "for this run")
            return [f"presets.{preset}.looks=" for preset in presets]
    return []


def _offline_presets(layers: list[Section], targets: set[str], where: str) -> list[str]:
    """Return the presets of these targets whose default encoder can't be downloaded.

    An encoder that the user has chosen is never turned off; a failed download then stops the run.
    """
    if any(Path("results/looks").glob("*/encoder.safetensors")):
        return []
    config, settings = read_quietly(layers)
    offline, edits = [], config.get("presets") or {}
    for name in sorted(targets & {*settings.targets}):
        preset, dataset = (settings.targets[name][key] for key in ("preset", "dataset"))
        chain = [config["set"], *(edits.get(p, ()) for p in settings.presets.layered(preset).chain)]
        encoder = settings.presets[preset]["looks"]
        if not encoder or preset in offline or any("looks" in layer for layer in chain):
            continue
        if _has_only_tracks(settings.datasets[dataset]):
            continue
        try:
            size_to_fetch(encoder)
        except UnreachableHubError as error:
            log.warning(
                f"Can't download {encoder} ({error}).\nTraining on motion features only: "
                f'presets.{preset}.looks is set to "" {where}. To add appearance features, go '
                "online and run without that key, or set it to a folder with the encoder's files."
            )
            offline.append(preset)
        except OSError as error:
            raise PipelineError(
                f"Can't download {encoder} now: {error}. To train on motion features only, write "
                f'in config.yaml: `presets: {{{preset}: {{looks: ""}}}}`'
            ) from error
    return offline


def check_student(layer: Section, target: str) -> None:
    """Raise a ConfigError if the student lacks a package, or its image network can't be fetched."""
    from pipelines.papers.pretraining.fetch_image_network import unavailable  # slow to load

    check_commands(
        ["pipelines.labs.student.export_student", "pipelines.labs.student.train_student"]
    )
    _, settings = read_quietly([layer])
    network = settings.presets[settings.targets[target]["preset"]]["image_teacher"]["network"]
    try:
        if not any(Path("results/image_teacher/network").glob("*/network.safetensors")):
            size_to_fetch(network)
    except OSError as error:
        raise unavailable(network, error) from error


def read_quietly(layers: list[Section]) -> tuple[Section, Settings]:
    with without_warnings():
        config = combined([*default_layers(), *layers])
        return config, read_settings(config, project_folder() / "workflow")


def _has_only_tracks(dataset: Section) -> bool:
    from pipelines.labs.tracks.track_files import recordings_below  # slow to load

    root = Path(dataset.get("root", ""))
    is_own = dataset["adapter"] == "csv" and root.is_dir()
    return is_own and any(map(is_track_file, recordings_below(root)[:1]))
