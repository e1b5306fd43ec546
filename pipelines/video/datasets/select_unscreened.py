"""Command: list a source's videos for the feature classifiers, without removing test footage.

Those classifiers use only a sample, which `unlabelled_clips.screen` checks for leaks in each run.
"""

from pipelines.io.command import run
from pipelines.video.datasets.select_source import SelectSource, main

if __name__ == "__main__":
    run(main, SelectSource)
