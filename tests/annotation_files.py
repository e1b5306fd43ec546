"""Inspect what was read from an annotation file."""

from pipelines.observations.reading import read_input


def events_of(annotations):
    return [event for one in annotations.observations for event in one.events]


def by_video(annotations):
    return [(one.video, event) for one in annotations.observations for event in one.events]


def inputs(*paths):
    return [read_input(path, 24) for path in paths]
