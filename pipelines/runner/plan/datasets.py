"""Videos, splits, shards and sources, as listed before any job runs.

A source is the set of pretraining videos. In paths it is a list of DATASET.SPLIT, such as
``kinetics400.all+ucf101.split1``; a set of labels is named like ``ucf101.split1``.
"""

import itertools
import logging
import math
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple

from pipelines.io.curated_table import is_curated
from pipelines.io.errors import ConfigError, DatasetError, PipelineError, listed, not_among
from pipelines.io.file_identity import file_state
from pipelines.io.progress import reported
from pipelines.io.provenance import code_version
from pipelines.labs.annotations.assumptions import Assumption, describe_assumptions
from pipelines.labs.datasets.csv_adapter import annotated
from pipelines.labs.datasets.random_splits import update_annotations
from pipelines.labs.datasets.recording_summary import write_summary
from pipelines.labs.datasets.recordings import AnnotatedDataset, Recording
from pipelines.labs.studies.study_time import review_times
from pipelines.runner.datasets import catalog
from pipelines.runner.datasets.select_split import encode_list, shard_files, split_videos
from pipelines.runner.plan.headers import mean_seconds
from pipelines.runner.plan.stage import scratch_file
from pipelines.settings.datasets import WHOLE, CsvOptions, SourceEntry, parse_entry, parse_part
from pipelines.settings.load import Settings
from pipelines.settings.methods import MAX_STUDENT_CLIPS
from pipelines.settings.sections import Section
from pipelines.settings.training import LabelsConfig
from pipelines.settings.values import FEW_SHARDS, MAX_SHARDS
from pipelines.video.datasets.class_subsets import excluded_classes, subset_advice
from pipelines.video.datasets.edited_files import find_edits, mark_edited, read_edits, write_edits
from pipelines.video.datasets.kinetics import describe_unlisted
from pipelines.video.datasets.labelled_videos import group_subset, groups_by_class, within_budget
from pipelines.video.datasets.listing import Adapter, Listing
from pipelines.video.datasets.listing_cache import read_cache, write_cache
from pipelines.video.datasets.manifest import LABELLED_ROLES, ROLES, shard_of
from pipelines.video.datasets.splits import hold_out, percent_of, source_split, videos_in_role
from pipelines.video.probed_files import check_skipped_share, read_probed

log = logging.getLogger(__name__)

# A shard is about ten minutes of work. Small datasets get smaller shards, to keep all cores busy.
VIDEOS_PER_SHARD, SECONDS_PER_SHARD = 500, 5000
VIDEOS_PER_SMALL_SHARD = 100
NUM_CORES = 8
# A dataset is resharded when it has grown by this factor, as after a first try on a few videos.
MAX_GROWTH = 4


@contextmanager
def blaming(place: str, kind: type[PipelineError] = PipelineError) -> Iterator[None]:
    """Prefix error messages with the configuration key that caused them."""
    try:
        yield
    except kind as error:
        raise ConfigError(f"{place}: {error}") from error


def choose_shard_count(
    dataset: str,
    num_videos: int,
    results: Path,
    num_files: int = 0,
    video_seconds: Callable[[], float] = float,
) -> int:
    """Return the number of shards for a dataset without the setting `num_shards`.

    The number of shards already on disk is preferred, since changing it reruns all jobs. If
    `num_files` is given, there are at most that many shards, since the segments of one recording
    share a shard. `video_seconds` reads the mean length of a sample.
    """
    most = min(num_files or num_videos or 1, MAX_SHARDS)
    wanted = min(_shards_for(num_videos), most)
    present = max(_present_counts(dataset, results), default=0)
    # Footage alone reshards nothing: the number of videos must have grown too.
    if most > present and not _has_probed(dataset, present, results, num_videos / MAX_GROWTH):
        wanted = min(most, max(wanted, math.ceil(num_videos * video_seconds() / SECONDS_PER_SHARD)))
    return present if present and wanted <= MAX_GROWTH * present else wanted


def _has_probed(dataset: str, num_shards: int, results: Path, num_videos: float) -> bool:
    """Return whether the shards on disk have at least `num_videos` videos."""
    paths = (results / "data" / dataset / "probed").glob(f"shard-????-of-{num_shards:04d}.parquet")
    with suppress(PipelineError):  # A damaged file is reported by the job that reads it.
        counts = itertools.accumulate(len(read_probed(path)) for path in paths)
        return any(count >= num_videos for count in counts)
    return True


def _shards_for(num_videos: int) -> int:
    few = min(NUM_CORES, math.ceil(num_videos / VIDEOS_PER_SMALL_SHARD))
    return max(1, few, math.ceil(num_videos / VIDEOS_PER_SHARD))


def fit_shard_count(
    dataset: str, built_in: int, num_videos: int, results: Path, are_long: bool = False
) -> int:
    """Return a public dataset's built-in number of shards, or fewer for a small copy of it.

    Long videos, such as AVA's movies, are worth a job each. As in `choose_shard_count`, a finished
    set of shards on disk is preferred.
    """
    wanted = max(1, num_videos) if are_long else _shards_for(num_videos)
    if built_in <= min(num_videos, MAX_GROWTH * wanted):
        wanted = built_in
    on_disk = _present_counts(dataset, results)
    finished = max((count for count, num_files in on_disk.items() if num_files == count), default=0)
    if on_disk[built_in] == built_in:
        return built_in
    return finished if wanted <= MAX_GROWTH * finished else wanted


def _present_counts(dataset: str, results: Path) -> Counter[int]:
    """Count a dataset's probed files on disk, by the number of shards in their names."""
    paths = (results / "data" / dataset / "probed").glob("shard-????-of-????.parquet")
    return Counter(int(path.stem[-4:]) for path in paths)


def check_shard_count(dataset: str, num_shards: int, results: Path, num_videos: int = 0) -> None:
    """Refuse a changed number of shards, which would repeat all jobs of a dataset."""
    counts = sorted(_present_counts(dataset, results))
    # If shards with the new count are on disk too, the user has already chosen to reshard.
    if not counts or num_shards in counts:
        return
    old = ", ".join(map(str, counts))
    probed = results / "data" / dataset / "probed"
    shards = probed.glob(f"shard-????-of-{counts[-1]:04d}.parquet")
    if num_videos and num_videos > 2 * sum(len(read_probed(path)) for path in shards):
        return  # The dataset has more than doubled, so every shard is recomputed anyway.
    stale = sorted(results.rglob(f"{dataset}/shard-*-of-{counts[-1]:04d}.h5"))
    size = sum(path.stat().st_size for path in stale) / 1e9
    raise ConfigError(
        f"datasets.{dataset}.num_shards is {num_shards}, but {probed} holds shards of {old}. "
        f"Resharding recomputes all results of {dataset} ({len(stale)} shard files, {size:.2f} GB, "
        f"and every model trained on them). To keep them, set num_shards back to {old}. To "
        f"reshard, remove {probed} and run the same command again; old shard files are not deleted"
    )


RESULTS = Path("results")
# A dry run writes annotation tables to this folder, leaving the user's tables unchanged.
PLANNED_TABLES = Path("scratch/annotations")
# Maximum number of unlabelled videos for the default classifier, which compares all pairs of
# videos.
MAX_SELF_TRAINED = 200
# The subsets of videos (keys of `described_videos`) that the default classifier reads, and those
# that its student reads.
MODEL_SUBSETS = ("labelled", "unlabelled")
STUDENT_SUBSETS = (*MODEL_SUBSETS, "student")
# Maximum length of a source's name. File names may have 255 characters, including the prefix and
# suffix that are added to it.
MAX_SOURCE_NAME = 200


class PlannedLists(NamedTuple):
    """Scratch files that list a dataset's videos for jobs."""

    files: list[str]  # One list of files per shard, without labels and splits.
    splits: dict[str, str]  # One list of videos per split.
    digest: str  # Hash of all annotations and file names.
    roles: Counter[tuple[str, str]]  # Number of videos by split and role.


class WrittenLists(NamedTuple):
    """The fields of `PlannedLists` that are slow to compute, and so are cached."""

    files: list[str]
    splits: dict[str, str]
    digest: str


def _review_times(dataset: str, options: CsvOptions) -> list[Assumption]:
    """Return the assumptions made in reading a dataset's event times.

    The result is cached, since computing it may read whole videos.
    """
    training_data = annotated(options)
    sources = training_data.sources.values()
    paths = [path for source in sources for path in (source.path, *source.files) if path]
    states = [file_state(path.stat()) for path in paths]
    key = f"{code_version()} {training_data.recordings} {states}"
    assumptions = read_cache(dataset, "times", key, list[Assumption])
    if assumptions is None:
        assumptions = review_times(
            reported(sources, f"Dataset {dataset}: reading timestamps"), Path(options.root)
        )
        write_cache(dataset, "times", key, assumptions)
    return assumptions


def _describe_listing(dataset: str, entry: Section, listing: Listing) -> Iterator[str]:
    twins = [problem.detail for problem in listing.problems if problem.kind == "duplicate"]
    if entry["adapter"] == "csv":
        yield from _describe_table(listing, Path(entry["root"], entry.get("annotations", "")))
    elif entry["adapter"] == "kinetics" and (unlisted := describe_unlisted(listing)):
        yield unlisted
    elif entry["adapter"] == "folder" and twins:
        yield listed(twins, 3)
    if remark := listing.remark or catalog.remark_on_other_files(dataset, entry):
        yield remark


def _describe_table(listing: Listing, table: Path) -> Iterator[str]:
    unused = [problem.video_id for problem in listing.problems if problem.kind == "unlisted"]
    if unused and not is_curated(table):  # That table drops videos on purpose.
        yield (
            f"skipping videos without a row, label or split in the table: {listed(unused, 5)}. "
            "To use one, give it a row with its class, and train or test as its role. A clip that "
            "is in two class folders must be removed from one"
        )
    yield from listing.on_leaks


class Datasets:
    """Datasets and sources of a configuration.

    The main process creates missing splits and reports on the data; job processes only read.
    While `is_dry` is set, new splits go to a scratch copy of the user's annotation table.
    """

    def __init__(self, settings: Settings, is_main_process: bool = True) -> None:
        self._settings, self.is_main_process = settings, is_main_process
        self.is_dry = True

    def adapter(self, dataset: str) -> Adapter:
        return catalog.ADAPTERS[self._settings.datasets[dataset]["adapter"]]

    def check(self, dataset: str) -> None:
        """Raise a DatasetError if the dataset's files are missing."""
        catalog.check_dataset(dataset, self._settings.datasets[dataset])

    @cache
    def _with_splits(self, dataset: str) -> Section:
        """Return the dataset's settings, after randomly splitting clips that have no split."""
        entry = self._settings.datasets[dataset]
        if entry["adapter"] == "csv" and self.is_main_process:
            self.check(dataset)
            copy = PLANNED_TABLES / f"{dataset}.csv" if self.is_dry else None
            entries = self._settings.datasets.values()
            pools = [Path(other["root"]) for other in entries if other["adapter"] == "folder"]
            remarks = update_annotations(dataset, entry, copy, pools)
            summary = RESULTS / f"{dataset}_recordings.csv"
            options = catalog.options_of(dataset, entry)[1]
            if isinstance(options, CsvOptions) and annotated(options).recordings:
                on_time = _review_times(dataset, options)
                remarks += describe_assumptions(on_time)
                if not copy:
                    write_summary(summary, options, on_time)
                    remarks.append(f"Summary of each recording: {summary}")
            if remarks:
                when = " (dry run, nothing is written)" if copy else ""
                log.info("\n  ".join([f"Dataset {dataset}{when}:", *remarks]))
            if copy and copy.exists():
                return {**entry, "annotations": str(copy.absolute())}
        return entry

    @cache
    def splits(self, dataset: str) -> tuple[str, ...]:
        """Return the split names; raise a ConfigError if the table lacks a configured split."""
        with blaming(f"datasets.{dataset}"):
            return catalog.split_names(dataset, self._with_splits(dataset))

    def check_split(self, place: str, dataset: str, split: str) -> None:
        """Raise a ConfigError with the choices unless a dataset has the split named at `place`."""
        if split not in (splits := self.splits(dataset)):
            raise ConfigError(f"{place}: {not_among(split, splits)}{self.unnamed_splits(dataset)}")

    def unnamed_splits(self, dataset: str) -> str:
        """Return a hint that lists the table's split columns that are not configured."""
        columns = catalog.split_columns(dataset, self._with_splits(dataset))
        unnamed = ", ".join(sorted(set(columns) - set(self.splits(dataset))))
        where = f"which datasets.{dataset}.splits does not name"
        return f"; its table has columns {unnamed} as well, {where}" if unnamed else ""

    @cache
    def videos(self, dataset: str) -> Listing:
        entry = self._with_splits(dataset)
        listing = catalog.list_videos(dataset, entry, use_cache=True)
        limit = self._settings.limits["max_skipped_fraction"]
        with blaming(f"datasets.{dataset}"):
            advice = subset_advice(listing, dataset)
            check_skipped_share(
                listing.problems, len(listing.videos), limit=limit, least=1, advice=advice
            )
        if self.is_main_process:
            for remark in _describe_listing(dataset, entry, listing):
                # This is an f-string because Snakemake's logger ignores a message's arguments.
                log.info(f"Dataset {dataset}: {remark}")
            if self.adapter(dataset).list_boxes:  # A box's timestamp selects its frame.
                catalog.check_frame_rate(dataset, entry, listing)
        return listing

    @cache
    def check_frame_rate(self, dataset: str, target_fps: float | None, sampling: str) -> None:
        """Refuse folders of frames without a rate, if the rate decides which frames a clip has."""
        if not catalog.is_rate_needed(self.adapter(dataset), target_fps, sampling):
            return
        try:
            self.check(dataset)
        except DatasetError:  # Hashing a stage must work even if its dataset is missing.
            return
        if self.is_main_process:
            catalog.check_frame_rate(dataset, self._with_splits(dataset), self.videos(dataset))

    def recordings(self, dataset: str) -> Sequence[Recording]:
        """Return the dataset's recordings with their events; empty for a dataset of clips."""
        return self.annotated(dataset).recordings

    @cache
    def annotated(self, dataset: str) -> AnnotatedDataset:
        _, options = catalog.options_of(dataset, self._with_splits(dataset))
        with blaming(f"datasets.{dataset}"):
            if isinstance(options, CsvOptions) and not options.events_as_clips:
                return annotated(options)
        return AnnotatedDataset()

    @cache
    def shards(self, dataset: str) -> list[str]:
        """Return a dataset's shard names, such as ``0000-of-0002``."""
        entry, num_videos = self._settings.datasets[dataset], len(self.videos(dataset).videos)
        configured: int | None = entry.get("num_shards")
        if configured is None:
            num_files = len({video.path for video in self.videos(dataset).videos})
            seconds = partial(mean_seconds, entry["root"], self.videos(dataset).videos)
            total = choose_shard_count(dataset, num_videos, RESULTS, num_files, seconds)
        elif dataset in self._settings.user_sharded or self.adapter(dataset).is_generated:
            total = configured
            # Advise only before the first run: resharding repeats all jobs.
            is_new = not _present_counts(dataset, RESULTS)
            if total > max(num_videos, FEW_SHARDS) and is_new and self.is_main_process:
                log.info(
                    f"Dataset {dataset}: num_shards is {total}, but it has only {num_videos} "
                    "videos. A lower number saves empty jobs"
                )
        else:
            are_long = entry["adapter"] == "ava"
            total = fit_shard_count(dataset, configured, num_videos, RESULTS, are_long)
        if total == configured:
            check_shard_count(dataset, total, RESULTS, num_videos)
        return [f"{number:04d}-of-{total:04d}" for number in range(total)]

    @cache
    def shards_with_jobs(self, dataset: str) -> list[str]:
        shards = self.shards(dataset)
        if not self._settings.datasets[dataset].get("skip_empty_shards"):
            return shards
        used = {shard_of(video.video_id, len(shards)) for video in self.videos(dataset).videos}
        return [shards[number] for number in sorted(used)]

    def check_shard(self, dataset: str, shard: str) -> None:
        """Raise a ConfigError unless a dataset has a shard, such as ``0000-of-0002``."""
        shards = self.shards(dataset)
        if shard not in shards:
            raise ConfigError(
                f"shard-{shard} of dataset {dataset}: no such shard; datasets.{dataset}.num_shards "
                f"is {len(shards)}, ask for shard-{shards[0]}"
                + (f" to shard-{shards[-1]}" if len(shards) > 1 else "")
            )

    @cache
    def lists(self, dataset: str) -> PlannedLists:
        """List the videos of each shard and split, so that a new video re-runs only its shard."""
        listing = self.videos(dataset)
        roles = Counter(item for video in listing.videos for item in video.roles.items())
        if not listing.state:
            return PlannedLists(*self._write_lists(dataset)[0], roles)
        # Put the classes into the cache key, since `exclude_classes` may name an external file.
        classes = sorted({video.label or "" for video in listing.videos})
        key = f"{listing.state} {classes} {len(listing.problems)} {len(self.shards(dataset))}"
        key += str(read_edits(RESULTS / "data" / dataset))
        if stored := read_cache(dataset, "lists", key, WrittenLists):
            lists = PlannedLists(*stored, roles)
            if all(Path(path).is_file() for path in (*lists.files, *lists.splits.values())):
                return lists
        written, has_new_edits = self._write_lists(dataset)
        # Don't cache the lists if a video was newly edited: after a dry run, the real run must
        # detect that edit again.
        if not has_new_edits:
            write_cache(dataset, "lists", key, written)
        return PlannedLists(*written, roles)

    def _write_lists(self, dataset: str) -> tuple[WrittenLists, bool]:
        """Write the lists of videos; also return whether a video changed but kept its size."""
        listing, is_generated = self.videos(dataset), self.adapter(dataset).is_generated
        root = None if is_generated else self._settings.datasets[dataset]["root"]
        shards = shard_files(listing.videos, root, len(self.shards(dataset)), dataset)
        results, new_edits = RESULTS / "data" / dataset, {}
        if root is not None:
            probes = [results / f"probed/shard-{name}.parquet" for name in self.shards(dataset)]
            is_own = self._settings.datasets[dataset]["adapter"] in ("csv", "folder")
            new_edits = find_edits(dict(zip(probes, shards, strict=True)), root, dataset, is_own)
        edits = read_edits(results) | new_edits
        if new_edits and self.is_main_process and not self.is_dry:
            write_edits(results, edits)
        splits = split_videos(listing.videos, self.splits(dataset))
        written = WrittenLists(
            [scratch_file(encode_list(mark_edited(files, edits))) for files in shards],
            {name: scratch_file(encode_list(rows)) for name, rows in splits.items()},
            catalog.listing_digest(listing),
        )
        return written, bool(new_edits)

    @cache
    def described_videos(self, dataset: str) -> Mapping[str, list[list[str]]]:
        """Return the ids of the videos that get motion features, by subset and shard.

        "labelled": the training and test videos of any split. "unlabelled": a sample of the rest.
        "student": more unlabelled videos, on which only the student is trained.
        """
        videos, num_shards = self.videos(dataset).videos, len(self.shards(dataset))
        labelled = [
            video.video_id for video in videos if {*LABELLED_ROLES} & {*video.roles.values()}
        ]
        rest = {video.video_id for video in videos} - {*labelled}
        sample = sorted(rest, key=percent_of)[:MAX_STUDENT_CLIPS]
        subsets = labelled, sorted(sample[:MAX_SELF_TRAINED]), sorted(sample[MAX_SELF_TRAINED:])
        shard_ids: dict[str, list[list[str]]] = {}
        for kind, keys in zip(STUDENT_SUBSETS, subsets, strict=True):
            shard_ids[kind] = [[] for _ in range(num_shards)]
            for key in keys:
                shard_ids[kind][shard_of(key, num_shards)].append(key)
        return shard_ids

    def num_described(self, dataset: str, subsets: Sequence[str] = MODEL_SUBSETS) -> int:
        return sum(len(ids) for name in subsets for ids in self.described_videos(dataset)[name])

    @cache
    def box_digest(self, dataset: str) -> str:
        """Return a digest of the annotations of a dataset of action boxes."""
        if self.adapter(dataset).is_generated:
            return "generated"
        self.check(dataset)
        return catalog.annotation_digest(dataset, self._settings.datasets[dataset])

    def can_hold_out(
        self, dataset: str, splits: Iterable[str], seeds: Iterable[int], labels: LabelsConfig
    ) -> bool:
        """Return whether a validation set can be held out for every split and seed.

        That is impossible if, for example, all labelled clips come from one recording.
        """
        videos = self.videos(dataset).videos
        labelled = (
            within_budget(videos_in_role(videos, split, ["train"]), split, labels, seed)
            for split, seed in itertools.product(splits, seeds)
        )
        return all(hold_out(part, 0.5, seed=0)[1] for part in labelled)

    @cache
    def fewest_per_class(
        self,
        dataset: str,
        splits: tuple[str, ...],
        seeds: tuple[int, ...],
        labels: LabelsConfig,
    ) -> tuple[int, int]:
        """Return the fewest labelled training videos, and groups, of any class in any run."""
        num_videos: list[int] = []
        num_groups: list[int] = []
        for split, seed in itertools.product(splits, seeds):
            trained = videos_in_role(self.videos(dataset).videos, split, ["train"])
            labelled = group_subset([video for video in trained if video.label], labels, seed)
            num_videos += Counter(video.label for video in labelled).values()
            num_groups += map(len, groups_by_class(labelled).values())
        return min(num_videos, default=0), min(num_groups, default=0)

    def check_roles(self, place: str, labels: str, roles: Iterable[str]) -> None:
        """Raise a DatasetError unless a split such as ``ucf101.split1`` has videos in `roles`."""
        dataset, split = self.of_labels(labels)
        counts, refusal = self.lists(dataset).roles, self.videos(dataset).refusals.get(split)
        for role in roles:
            if role == "train" and refusal:
                raise DatasetError(f"datasets.{dataset}: {refusal}")
            if not counts[split, role]:
                present = ", ".join(f"{counts[split, other]} {other}" for other in ROLES)
                raise DatasetError(
                    f"{place}: expected {role} videos in split {split} of dataset {dataset}, found "
                    f"{present} among the existing files; give some videos the role "
                    f"{role} in its annotations, or name another split"
                )

    def dataset_of_view(self, name: str) -> str:
        """Return the dataset that an entry of `views` is a subset of; else `name` unchanged."""
        views = self._settings.views
        return str(views[name]["dataset"]) if name in views else name

    def of_labels(self, labels: str) -> tuple[str, str]:
        """Return dataset and split of a name such as ``ucf101.split1``."""
        name, split = labels.split(".")[:2]
        return self.dataset_of_view(name), split

    def in_source(self, source: str) -> list[str]:
        """Return the distinct datasets of a source, given its name in paths."""
        return list(dict.fromkeys(self.dataset_of_view(part.name) for part in parts(source)))

    def in_target(self, target: str) -> list[str]:
        entries = self._settings.targets[target]["source"]
        return [self.dataset_of_view(parse_entry(text).name) for text in entries]

    @cache
    def excluded_classes(self, name: str) -> Sequence[str]:
        """Return the classes in `views.NAME.exclude_classes`; [] if `name` is a whole dataset."""
        if not (view := self._settings.views.get(name)):
            return []
        listing, key_path = self.videos(view["dataset"]), f"views.{name}.exclude_classes"
        return excluded_classes(listing, view["exclude_classes"], key_path)

    @cache
    def source(self, target: str, split: str) -> str:
        """Return the name of a target's pretraining videos in paths, such as `ucf101.split1`."""
        named = []
        for text in self._settings.targets[target]["source"]:
            entry = parse_entry(text)
            dataset = self.dataset_of_view(entry.name)
            splits = self.splits(dataset)
            wanted = source_split(splits, split, entry.split)
            if wanted not in splits:
                raise ConfigError(
                    f"targets.{target}.source: {entry.name} has no split {wanted or split!r}; "
                    f"write {entry.name}:SPLIT with one of {', '.join(splits)}"
                    f"{self.unnamed_splits(dataset)}"
                )
            named.append(entry._replace(split=wanted).part())
        name = "+".join(named)
        if len(name) > MAX_SOURCE_NAME:
            raise ConfigError(
                f"targets.{target}.source: {len(named)} datasets are too many for the name of a "
                "file; put their folders, or links to them, into one folder, and name that as one "
                "dataset"
            )
        return name


def parts(source: str) -> list[SourceEntry]:
    """Parse a source name into one entry per dataset."""
    return [parse_part(part) for part in source.split("+")]


def whole_source(source: str) -> str:
    """Remove the percentages from a source name.

    >>> whole_source("many.all.57pc+few.one")
    'many.all+few.one'
    """
    return "+".join(part._replace(percent=WHOLE).part() for part in parts(source))
