"""Command: join a dataset's annotations with its probed files, and report problems.

Fails without writing anything if too many of the annotated videos are unusable.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import asdict
from typing import Any

from pipelines.io.atomic import write_text
from pipelines.io.command import Arguments, Files, Output, log, run
from pipelines.io.errors import DatasetError
from pipelines.runner.datasets.catalog import ADAPTERS, list_videos
from pipelines.video.datasets.manifest import ROLES, ProbedVideo, Video, write_manifest
from pipelines.video.datasets.splits import describe_untrained_classes, split_names_of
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
NUM_EXAMPLES = 5  # Examples shown in the report for each kind of problem.


def render_report(videos: Sequence[ProbedVideo], problems: Sequence[Problem]) -> str:
    """Render counts, split sizes and examples of each kind of problem as Markdown."""
    hours = sum(video.duration_seconds for video in videos) / 3600
    lines = [
        "# Videos",
        "",
        *(text for line in describe_untrained_classes(videos) for text in (f"**{line}**", "")),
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


class JoinArguments(Arguments, kw_only=True):
    """Arguments of a command that joins annotations with probe results."""

    probed: Files  # Tables of usable files, by shard.
    problem_tables: Files  # Tables of unusable files, by shard.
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
    if clip_seconds := ADAPTERS[args.entry["adapter"]].clip_seconds:
        videos, untrimmed = without_untrimmed(videos, clip_seconds)
        unusable += untrimmed
    problems = [*listing.problems, *unusable, *find_duplicates(videos)]
    stamp = args.stamp()
    write_problems(args.problems, problems, stamp)
    write_text(args.report, render_report(videos, problems))
    write_manifest(args.out, videos, stamp)
    counts = Counter(problem.kind for problem in problems)
    log.info("%d videos; %s", len(videos), named_counts(counts) or "no problems")
    for line in describe_untrained_classes(videos):
        log.warning("%s", line)


def without_untrimmed(
    videos: Sequence[ProbedVideo], clip_seconds: float
) -> tuple[list[ProbedVideo], list[Problem]]:
    """Skip the far longer videos of a dataset of clips: their label holds for only a part."""
    clips, untrimmed = [], []
    for video in videos:
        if video.duration_seconds <= 2 * clip_seconds + 1:
            clips.append(video)
        else:
            detail = f"expected {clip_seconds:g} s, found {video.duration_seconds:.0f} s"
            untrimmed.append(Problem(video.video_id, STAGE, "untrimmed", f"{video.path}: {detail}"))
    advice = (
        "Trim them to the annotated seconds, or correct the fps.txt of folders of frames. For "
        "videos of your own, use the adapter csv"
    )
    check_skipped_share(untrimmed, len(clips), least=1, advice=advice)
    if untrimmed:
        first = untrimmed[0].detail
        log.warning("Skipped %d untrimmed videos, such as %s. %s", len(untrimmed), first, advice)
    return clips, untrimmed


def find_duplicates(videos: Iterable[ProbedVideo]) -> list[Problem]:
    """Find the videos with the same checksum as an earlier one."""
    by_checksum: dict[str, list[ProbedVideo]] = defaultdict(list)
    for video in sorted(videos, key=lambda video: video.video_id):
        if frames_of(video.video_id).start == 0:  # Segments have their recording's checksum.
            by_checksum[video.checksum].append(video)
    return [
        Problem(copy.video_id, STAGE, "duplicate", f"same content as {first.video_id}")
        for first, *copies in by_checksum.values()
        for copy in copies
    ]


if __name__ == "__main__":
    run(main, BuildManifest)
