"""Command: list a source's videos with any test footage, for the feature classifiers.

These read only a sample of a source, and screen that for each run (`unlabelled_clips.screen`).
"""

from pipelines.data.select_source import SelectSource, main
from pipelines.io.command import run

if __name__ == "__main__":
    run(main, SelectSource)
