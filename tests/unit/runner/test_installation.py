import importlib.util

import pytest

from pipelines.io.errors import ConfigError
from pipelines.runner.installation import check_commands

DEFAULT_MODEL = (
    *(
        "features.descriptors.describe_looks",
        "labs.classifiers.classify_videos",
        "labs.inference.export_model",
    ),
    *("labs.events.learn_events", "labs.web_pages.build_page", "labs.labelling.label_clips"),
    *("papers.pretraining.fetch_weights", "cli.embed_shard", "features.embedding.join_embeddings"),
)


@pytest.mark.slow
def test_only_commands_with_networks_are_refused_without_torch(monkeypatch):
    find_spec = importlib.util.find_spec
    absent = ("torch", "matplotlib", "transformers")
    monkeypatch.setattr(
        importlib.util, "find_spec", lambda name: None if name in absent else find_spec(name)
    )

    check_commands(f"pipelines.{name}" for name in DEFAULT_MODEL)
    with pytest.raises(ConfigError, match="needs torch"):
        check_commands(
            ["pipelines.labs.web_pages.build_page", "pipelines.papers.figures.draw_clusters"]
        )
