"""Fall back to motion features, with a warning, when `motion train` can't download DINOv2."""

import logging
from pathlib import Path

import yaml

from pipelines.io.provenance import project_folder
from pipelines.models.encoder_files import size_to_fetch
from pipelines.settings.config_file import is_own_config
from pipelines.settings.load import read_settings
from pipelines.settings.sections import Section, merged

log = logging.getLogger(__name__)


def offline_overrides(settings: Section, target: str) -> Section:
    """Return settings that turn off appearance features if the default DINOv2 can't be downloaded.

    An encoder that the user has named is never turned off: its download fails with an error.
    """
    if any(Path("results/looks").glob("*/encoder.safetensors")):
        return {}
    if is_own_config(shared := Path("config.yaml")):
        settings = merged(yaml.safe_load(shared.read_bytes()) or {}, settings)
    resolved = read_settings(settings, project_folder() / "workflow")
    preset, overrides = resolved.targets[target]["preset"], settings.get("presets") or {}
    is_named = any("looks" in overrides.get(p, ()) for p in (preset, *resolved.bases_of(preset)))
    if is_named or not (encoder := resolved.presets[preset]["looks"]):
        return {}
    try:
        size_to_fetch(encoder)
    except OSError as error:
        log.warning(
            f"Can't download {encoder} ({error}).\nTraining on motion features only: "
            f'presets.{preset}.looks is set to "" in {target}.yaml. To add appearance features, '
            "remove that key once you are online, or set it to a folder with the encoder's files."
        )
        return {"presets": {preset: {"looks": ""}}}
    return {}
