"""Check before a training that its pretrained networks can be downloaded."""

from pathlib import Path

from pipelines.io.errors import ConfigError
from pipelines.io.provenance import project_folder
from pipelines.models.encoder_files import check_name
from pipelines.models.hub import size_to_fetch
from pipelines.runner.installation import check_commands
from pipelines.settings.config_file import default_layers
from pipelines.settings.load import Settings, read_settings, without_warnings
from pipelines.settings.overrides import combined
from pipelines.settings.sections import Section
from pipelines.video.tracker_names import is_track_file


def check_encoder(layer: Section, target: str) -> None:
    """Raise a ConfigError if a target needs DINOv2, and that can't be downloaded."""
    if any(Path("results/looks").glob("*/encoder.safetensors")):
        return
    settings = read_quietly([layer])
    preset, dataset = (settings.targets[target][key] for key in ("preset", "dataset"))
    encoder = settings.presets[preset]["looks"]
    if encoder and not _has_only_tracks(settings.datasets[dataset]):
        check_name(f"presets.{preset}.looks", encoder)
        try:
            size_to_fetch(encoder)
        except OSError as error:
            raise ConfigError(
                f"Can't download {encoder} for appearance features: {error}.\nTo train on motion "
                f'alone, write in config.yaml: `presets: {{{preset}: {{looks: ""}}}}`. To train '
                "offline with appearance, set `looks` to a folder with the encoder's files."
            ) from error


def check_student(layer: Section, target: str) -> None:
    """Raise a ConfigError if the student lacks a package, or its image network can't be fetched."""
    from pipelines.papers.pretraining.fetch_image_network import unavailable  # slow to load

    check_commands(
        ["pipelines.labs.student.export_student", "pipelines.labs.student.train_student"]
    )
    settings = read_quietly([layer])
    network = settings.presets[settings.targets[target]["preset"]]["image_teacher"]["network"]
    try:
        if not any(Path("results/image_teacher/network").glob("*/network.safetensors")):
            size_to_fetch(network)
    except OSError as error:
        raise unavailable(network, error) from error


def read_quietly(layers: list[Section]) -> Settings:
    with without_warnings():
        return read_settings(combined([*default_layers(), *layers]), project_folder() / "workflow")


def _has_only_tracks(dataset: Section) -> bool:
    from pipelines.labs.tracks.track_files import recordings_below  # slow to load

    root = Path(dataset.get("root", ""))
    is_own = dataset["adapter"] == "csv" and root.is_dir()
    return is_own and any(map(is_track_file, recordings_below(root)[:1]))
