"""Command: join a dataset's annotations with its probed files, and report problems.

Fails without writing anything if too many of the annotated videos are unusable.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict
from typing import Any, NamedTuple

from pipelines.data.catalog import ADAPTERS, list_videos
from pipelines.data.manifest import ROLES, ProbedVideo, Video, with_real_paths, write_manifest
from pipelines.data.splits import split_names_of, videos_in_role
from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import DatasetError, listed
from pipelines.video.probed_files import (
    PROBLEM_KINDS,
    Problem,
    check_skipped_share,
    named_counts,
    read_probed,
    read_problems,
    write_problems,
)
from pipelines.video.segments import frames_of

STAGE = "build_manifest"
NUM_EXAMPLES = 5  # examples shown in the report for each kind of problem
# A few long clips are harmless; more than this share suggests a copy that was trimmed wrongly.
MAX_UNTRIMMED_SHARE = 0.05

# Byte-identical videos, each with the splits in which it leaks from training to test.
Duplicates = Sequence[tuple[Problem, Sequence[str]]]


class _Split(NamedTuple):
    name: str
    train: Sequence[ProbedVideo]
    test: Sequence[ProbedVideo]


def render_report(
    videos: Sequence[ProbedVideo], problems: Sequence[Problem], duplicates: Duplicates
) -> str:
    """Render counts, split sizes and examples of each kind of problem as Markdown.

    `duplicates` are also in `problems`; they are passed separately for the leakage warning.
    """
    hours = sum(video.duration_seconds for video in videos) / 3600
    lines = [
        "# Videos",
        "",
        *(text for line in warning_lines(videos, duplicates) for text in (f"**{line}**", "")),
        f"{len(videos)} usable videos, {hours:.2f} hours, "
        f"{len({video.label for video in videos if video.label})} classes, "
        f"{len({video.group for video in videos if video.group})} recording groups.",
        "",
        "| split | train | test | unlabelled |",
        "|---|---|---|---|",
    ]
    for split in split_names_of(videos):
        counts = Counter(video.roles.get(split) for video in videos)
        lines.append(f"| {split} | {' | '.join(str(counts[role]) for role in ROLES)} |")
    lines += ["", "# Problems", ""]
    for kind in PROBLEM_KINDS:
        of_kind = [problem for problem in problems if problem.kind == kind]
        if of_kind:
            lines.append(f"- {kind}: {len(of_kind)}")
            lines += [f"  - `{row.video_id}`: {row.detail}" for row in of_kind[:NUM_EXAMPLES]]
        if len(of_kind) > NUM_EXAMPLES:
            lines.append(f"  - and {len(of_kind) - NUM_EXAMPLES} more, see problems.parquet")
    return "\n".join(lines if problems else [*lines, "None."]) + "\n"


def warning_lines(videos: Sequence[ProbedVideo], duplicates: Duplicates) -> list[str]:
    """Return warnings about leakage and about test classes without training videos."""
    splits = [
        _Split(name, *(videos_in_role(videos, name, [role]) for role in ("train", "test")))
        for name in split_names_of(videos)
    ]
    lines = [*_leaking_files(duplicates), *_leaking_groups(splits), *_untrained_classes(splits)]
    return [with_real_paths(line, videos) for line in lines]


def _leaking_files(duplicates: Duplicates) -> Iterator[str]:
    if leaking := [problem for problem, splits in duplicates if splits]:
        splits = sorted({split for _, trained in duplicates for split in trained})
        yield (
            f"WARNING: {len(leaking)} duplicate files are on both sides of a split "
            f"({', '.join(splits)}), which inflates its test scores. First: {leaking[0].video_id} "
            f"has the {leaking[0].detail}."
        )


def _leaking_groups(splits: Iterable[_Split]) -> Iterator[str]:
    """Compare within each class: HMDB51's official splits separate the movies class by class."""
    shared = []
    for name, train, test in splits:
        both = {(v.group, v.label) for v in train} & {(v.group, v.label) for v in test}
        if groups := sorted({group for group, _ in both if group}):
            shared.append(f"{len(groups)} in {name} ({listed(groups, NUM_EXAMPLES)})")
    if shared:
        yield (
            "WARNING: recording groups with training and test videos of one class, which "
            f"inflates test scores: {'; '.join(shared)}"
        )


def _untrained_classes(splits: Iterable[_Split]) -> Iterator[str]:
    untrained = []
    for name, train, test in splits:
        trained, tested = {v.label for v in train}, Counter(v.label for v in test if v.label)
        if trained:
            new = sorted(tested.keys() - trained)
            untrained += [f"{label} in {name} ({tested[label]})" for label in new]
    if untrained:
        yield (
            "WARNING: classes with test videos and no training video, which cannot be predicted "
            f"correctly: {listed(untrained, NUM_EXAMPLES)}"
        )


class JoinArguments(Arguments, kw_only=True):
    """Arguments of a command that joins annotations with probe results."""

    probed: Files  # tables of usable files, by shard
    problem_tables: Files  # tables of unusable files, by shard
    out: Output


def join_files(
    args: JoinArguments, videos: Sequence[Video], listed: Sequence[Problem] = ()
) -> tuple[list[ProbedVideo], list[Problem]]:
    """Join annotations with probe results; return the usable videos and the file problems.

    `listed` holds the annotation problems, which count towards the limit on skipped videos.
    """
    ids = {video.video_id for video in videos}
    probed = {file.video_id: file for path in args.probed for file in read_probed(path)}
    problems = {
        row: path
        for path in args.problem_tables
        for row in read_problems("probe_videos", path)
        if row.video_id in ids
    }
    if new := sorted(ids - probed.keys() - {problem.video_id for problem in problems}):
        raise DatasetError(
            f"{len(new)} videos were added since this run was planned, first: {new[0]}; run the "
            "same command again"
        )
    usable = [
        ProbedVideo(**asdict(probed[v.video_id]), label=v.label, group=v.group, roles=v.roles)
        for v in videos
        if v.video_id in probed
    ]
    check_skipped_share([*listed, *problems], len(usable), problems, least=1)
    return usable, [*problems]


class BuildManifest(JoinArguments):
    dataset: str
    entry: dict[str, Any]  # the dataset's configuration
    problems: Output
    report: Output  # Markdown report


def main(args: BuildManifest) -> None:
    listing = list_videos(args.dataset, args.entry)
    videos, unusable = join_files(args, listing.videos, listing.problems)
    duplicates = find_duplicates(videos)
    problems = [*listing.problems, *unusable, *(problem for problem, _ in duplicates)]
    stamp = args.stamp()
    write_problems(args.problems, problems, stamp)
    write_text(args.report, render_report(videos, problems, duplicates))
    write_manifest(args.out, videos, stamp)
    counts = Counter(problem.kind for problem in problems)
    log.info("%d videos; %s", len(videos), named_counts(counts) or "no problems")
    for line in warning_lines(videos, duplicates):
        log.warning("%s", line)
    if clip_seconds := ADAPTERS[args.entry["adapter"]].clip_seconds:
        _warn_of_untrimmed(videos, clip_seconds)


def _warn_of_untrimmed(videos: Sequence[ProbedVideo], clip_seconds: float) -> None:
    longer = [video for video in videos if video.duration_seconds > clip_seconds + 1]
    if len(longer) > MAX_UNTRIMMED_SHARE * len(videos):
        log.warning(
            f"expected clips of {clip_seconds:g} s, found {len(longer):,} longer ones, such as "
            f"{longer[0].path} with {longer[0].duration_seconds:.0f} s. They are used whole; trim "
            "them without `-c copy`, or correct the fps.txt of folders of frames"
        )


def find_duplicates(videos: Iterable[ProbedVideo]) -> Duplicates:
    """Find the videos with the same checksum as an earlier one.

    Unlabelled videos count as training data when checking for leakage.
    """
    by_checksum: dict[str, list[ProbedVideo]] = defaultdict(list)
    for video in sorted(videos, key=lambda video: video.video_id):
        if frames_of(video.video_id).start == 0:  # Segments have their recording's checksum.
            by_checksum[video.checksum].append(video)
    duplicates: list[tuple[Problem, Sequence[str]]] = []
    for copies in by_checksum.values():
        roles: dict[str, set[str]] = defaultdict(set)
        for split, role in (item for video in copies for item in video.roles.items()):
            roles[split].add(role)
        leaking = sorted(split for split, split_roles in roles.items() if {"test"} < split_roles)
        detail = f"same content as {copies[0].video_id}"
        if leaking:
            detail += f"; both trained and tested on in {', '.join(leaking)}"
        duplicates += [
            (Problem(v.video_id, STAGE, "duplicate", detail), leaking) for v in copies[1:]
        ]
    return duplicates


if __name__ == "__main__":
    run(main, BuildManifest)
