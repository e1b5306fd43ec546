"""Compile the modules that a run imports, which are a quarter of those in .venv.

Python compiles any other when it is first imported. It can't store the result if the installation
is read-only or PYTHONDONTWRITEBYTECODE is set. With UV_COMPILE_BYTECODE=1, the setup compiles all.
"""

import importlib
import sys
from concurrent.futures import ProcessPoolExecutor

# One process for each list. Libraries import some of these only on first use.
MODULES = (
    [
        "pipelines.papers.training.finetune",
        "pipelines.papers.evaluation.test_model",
        "torch._dynamo",
    ],
    [
        *("snakemake.cli", "snakemake.workflow", "pipelines.runner.snakemake_run"),
        *(
            "pipelines.cli.main",
            "pipelines.features.flow.tvl1",
            "pipelines.features.clustering.fit_clusters",
        ),
        *(
            "pipelines.labs.classifiers.learn_classifiers",
            "pipelines.papers.tables.build_table5_page",
        ),
        "matplotlib.pyplot",
    ],
)


def import_all(names: list[str]) -> None:
    sys.dont_write_bytecode = False
    for name in names:
        importlib.import_module(name)


if __name__ == "__main__":
    with ProcessPoolExecutor(len(MODULES)) as pool:
        list(pool.map(import_all, MODULES))
