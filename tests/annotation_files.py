"""Inspect what was read from an annotation file."""


def events_of(annotations):
    return [event for one in annotations.observations for event in one.events]


def by_video(annotations):
    return [(one.video, event) for one in annotations.observations for event in one.events]
