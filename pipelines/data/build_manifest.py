"""Join what annotations say of a dataset and what its files do, and report what is wrong.

Fails if more than the allowed share of the annotated videos is unusable; nothing is written
then.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import asdict
from typing import Any

from pipelines.data.catalog import list_videos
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

STAGE = "build_manifest"
NUM_EXAMPLES = 5  # in the readable report beside a manifest

# Videos whose files are byte for byte those of others, with the splits that train and test on them.
Duplicates = Sequence[tuple[Problem, Sequence[str]]]


def render_report(
    videos: Sequence[ProbedVideo], problems: Sequence[Problem], duplicates: Duplicates
) -> str:
    """Render counts, split sizes and examples of every kind of problem as Markdown.

    Duplicates are among the problems, and stand alone with the splits that they leak between.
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
    """What makes a split's test scores too high or too low, a line each; harmless for the rest.

    A recording group counts where both sides have videos of one class: HMDB51's official splits
    divide no movie within a class, but have other classes' clips of it on the other side.
    """
    lines, shared, untrained = [], [], []
    if leaking := [problem for problem, splits in duplicates if splits]:
        splits = sorted({split for _, trained in duplicates for split in trained})
        lines.append(
            f"WARNING: {len(leaking)} duplicate files stand on both sides of a split "
            f"({', '.join(splits)}): test scores there are too high. "
            f"First: {leaking[0].video_id} has the {leaking[0].detail}."
        )
    for split in split_names_of(videos):
        train, test = (videos_in_role(videos, split, [role]) for role in ("train", "test"))
        both = {(v.group, v.label) for v in train} & {(v.group, v.label) for v in test}
        if groups := sorted({group for group, _ in both if group}):
            shared.append(f"{len(groups)} in {split} ({listed(groups, NUM_EXAMPLES)})")
        trained, tested = {v.label for v in train}, Counter(v.label for v in test if v.label)
        if trained:
            new = sorted(tested.keys() - trained)
            untrained += [f"{label} in {split} ({tested[label]})" for label in new]
    if shared:
        lines.append(
            "WARNING: recording groups with training and test videos of one class, by which test "
            f"scores are too high: {'; '.join(shared)}"
        )
    if untrained:
        lines.append(
            "WARNING: classes with test videos and no training video, which no network can get "
            f"right: {listed(untrained, NUM_EXAMPLES)}"
        )
    return [with_real_paths(line, videos) for line in lines]


class JoinArguments(Arguments, kw_only=True):
    """What a command takes that joins annotations with what was probed."""

    probed: Files  # shards of files that can be used
    problem_tables: Files  # the other files, by shard
    out: Output


def join_files(
    args: JoinArguments, videos: Sequence[Video], listed: Sequence[Problem] = ()
) -> tuple[list[ProbedVideo], list[Problem]]:
    """Set what annotations say of each video beside what its file does, where that can be used.

    Gives these videos and the problems of the other files; those of the annotations are `listed`.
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
            f"{len(new)} videos have come since this run was planned, first: {new[0]}; run the "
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
    entry: dict[str, Any]  # what the configuration says of it
    problems: Output
    report: Output  # markdown to write


def main(args: BuildManifest) -> None:
    listing = list_videos(args.dataset, args.entry)
    videos, unusable = join_files(args, listing.videos, listing.problems)
    duplicates = find_duplicates(videos)
    problems = [*listing.problems, *unusable, *(problem for problem, _ in duplicates)]
    mark = args.stamp()
    write_problems(args.problems, problems, mark)
    write_text(args.report, render_report(videos, problems, duplicates))
    write_manifest(args.out, videos, mark)
    counts = Counter(problem.kind for problem in problems)
    log.info("%d videos; %s", len(videos), named_counts(counts) or "no problems")
    for line in warning_lines(videos, duplicates):
        log.warning("%s", line)


def find_duplicates(videos: Iterable[ProbedVideo]) -> Duplicates:
    """Find all videos with the checksum of an earlier one.

    Unlabelled videos of a split are trained on, too, and count as such.
    """
    by_checksum: dict[str, list[ProbedVideo]] = defaultdict(list)
    for video in sorted(videos, key=lambda video: video.video_id):
        by_checksum[video.checksum].append(video)
    duplicates: list[tuple[Problem, Sequence[str]]] = []
    for twins in by_checksum.values():
        roles: dict[str, set[str]] = defaultdict(set)
        for split, role in (item for video in twins for item in video.roles.items()):
            roles[split].add(role)
        leaking = sorted(split for split, split_roles in roles.items() if {"test"} < split_roles)
        detail = f"same content as {twins[0].video_id}"
        if leaking:
            detail += f"; both trained and tested on in {', '.join(leaking)}"
        duplicates += [
            (Problem(v.video_id, STAGE, "duplicate", detail), leaking) for v in twins[1:]
        ]
    return duplicates


if __name__ == "__main__":
    run(main, BuildManifest)
