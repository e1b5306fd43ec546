"""What is marked in each recording, and where it was read, for a look before training."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from pipelines.annotations.event_files import ending_of
from pipelines.annotations.other_programs import Unread, is_model_labelled
from pipelines.annotations.timed_events import NOTHING
from pipelines.data.own.annotation_files import USUAL_TABLE
from pipelines.data.own.csv_adapter import annotated
from pipelines.data.own.recordings import Marked, Recording, read_marked
from pipelines.io.csv_rows import TABLE_ENDINGS, WORKBOOK_ENDINGS, write_csv_rows
from pipelines.io.errors import likely_slips, listed
from pipelines.settings.datasets import CsvOptions


class SummaryRow(NamedTuple):
    """For each recording, the annotation file that counts and what it says.

    Further rows name missing videos and files that were not read.
    """

    recording: str  # The video file, relative to the dataset's root.
    events: int  # Number of marked events.
    first: str  # Start of the first event, as h:mm:ss or as a frame number.
    last: str  # End of the last event, in the same form, or "end".
    subjects: str  # Who does the events, separated by commas.
    file: str  # The annotation file.
    remark: str  # What was left out, and why.


COLUMNS = SummaryRow._fields
# Of more recordings, and of more remarks on files, the terminal shows the first.
MAX_SHOWN = 10


def remarks_on(root: Path, options: CsvOptions, table: Path) -> list[str]:
    """What to tell the user about the marks in recordings; empty for a folder of clips."""
    dataset = read_marked(root, options, table)
    if not dataset.recordings:
        return []
    marked = [one for one in dataset.recordings if one.path in dataset.sources]
    events = Counter(event.label for one in marked for event in one.events)
    classes = listed([f"{name} {count}" for name, count in events.most_common()])
    files = listed([*dict.fromkeys(_name(root, file) for file in dataset.sources.values())], 3)
    num = f"{len(marked)} of {len(dataset.recordings)}"
    said = [f"{num} recordings are marked in {files}: {classes}"]
    said += _aligned([*islice(_rows(root, dataset), min(len(marked), MAX_SHOWN))])
    if len(marked) > MAX_SHOWN:
        said.append(f"and {len(marked) - MAX_SHOWN} more recordings")
    said += likely_slips(events)
    if dataset.passed_over:
        by_file = defaultdict(list)
        for recording, file in dataset.passed_over:
            by_file[_name(root, file)].append(recording)
        unused = [f"{file} for {listed(names, 3)}" for file, names in by_file.items()]
        said.append(
            f"For each recording one file counts: {USUAL_TABLE}, or else the newest. Not used: "
            f"{listed(unused, 3)}"
        )
    if dataset.missing:
        said.append(
            f"Left out because the video is missing: {len(dataset.missing)} "
            f"({listed(dataset.missing, 3)}). To learn from all, move the videos to {root}, or "
            "correct their names"
        )
    said += [*_told_unread(root, dataset.unread), *dataset.remarks[:MAX_SHOWN]]
    if len(dataset.remarks) > MAX_SHOWN:
        said.append(f"and {len(dataset.remarks) - MAX_SHOWN} more remarks on annotation files")
    by_model = [_name(root, f) for f in sorted({*dataset.sources.values()}) if is_model_labelled(f)]
    if by_model:
        said.append(
            f"WARNING: {listed(by_model, 3)} began as model-labelled events. Unless you have "
            f"corrected them, move them out of {root}: a model would be tested against guesses"
        )
    if not any(one.marked for one in marked):
        said.append(
            "No stretch is marked throughout, so nobody knows which events that are found "
            "elsewhere are wrong. If all that happens is marked, write `fully_marked: true` below "
            f"`root: {options.root}` in your settings, the YAML file that `motion train` wrote. If "
            f"only some stretches are, add rows with label {NOTHING}"
        )
    return said


def annotations_beside_clips(root: Path, options: CsvOptions, table: Path) -> list[str]:
    """What to tell the user of files of other programs in a folder of clips, tables left out."""
    unread = read_marked(root, options, table).unread
    tables = TABLE_ENDINGS | WORKBOOK_ENDINGS
    return _told_unread(root, {f: why for f, why in unread.items() if ending_of(f) not in tables})


def _told_unread(root: Path, files: Mapping[Path, Unread]) -> list[str]:
    """A sentence on the files with each remedy."""
    by_remedy = defaultdict(list)
    for file, why in files.items():
        by_remedy[why.remedy].append(f"{_name(root, file)} ({why.kind})")
    return [f"Not read: {listed(names, 5)}; {remedy}" for remedy, names in by_remedy.items()]


def write_summary(path: Path, options: CsvOptions) -> bool:
    """Write what was read, and what was left out and why; nothing for a folder of clips."""
    root, dataset = Path(options.root), annotated(options)
    if not dataset.recordings:
        return False
    empty = dict.fromkeys(COLUMNS, "")
    missing = [{"recording": name, "remark": "the video is missing"} for name in dataset.missing]
    unread = [
        {"file": _name(root, file), "remark": f"not read ({why.kind}): {why.remedy}"}
        for file, why in dataset.unread.items()
    ]
    remarks = [{"remark": remark} for remark in dataset.remarks]
    left_out = [empty | row for row in (*missing, *unread, *remarks)]
    write_csv_rows(path, COLUMNS, [*_rows(root, dataset), *left_out])
    return True


def _rows(root: Path, dataset: Marked) -> Iterator[dict[str, str]]:
    """A row for each recording, those with annotations first."""
    passed_over = defaultdict(list)
    for path, file in dataset.passed_over:
        passed_over[path].append(_name(root, file))
    for one in sorted(dataset.recordings, key=lambda one: one.path not in dataset.sources):
        source = dataset.sources.get(one.path)
        unused = f"not used: {', '.join(passed_over[one.path])}" if passed_over[one.path] else ""
        yield {
            "recording": one.path,
            "events": str(len(one.events)),
            "first": _clock(min((event.start for event in one.events), default=None), one),
            "last": _clock(max((event.end for event in one.events), default=None), one),
            "subjects": ", ".join(sorted({event.subject for event in one.events} - {""})),
            "file": _name(root, source) if source else "",
            "remark": unused if source else "no file names it",
        }


def _clock(time: float | None, recording: Recording) -> str:
    if time is None:
        return ""
    if time == float("inf"):
        return "end"
    if recording.counts_frames:
        return f"frame {time:g}"
    minutes, seconds = divmod(int(time), 60)
    return f"{minutes // 60}:{minutes % 60:02}:{seconds:02}"


def _name(root: Path, file: Path) -> str:
    """A file as seen from the recordings' folder."""
    whole, above = file.absolute(), root.absolute()
    return str(whole.relative_to(above) if whole.is_relative_to(above) else file)


def _aligned(rows: Sequence[Mapping[str, str]]) -> Iterator[str]:
    """A table for the terminal, without empty columns and remarks."""
    shown = [name for name in COLUMNS[:-1] if any(row[name] for row in rows)]
    lines = [shown, *([row[name] for name in shown] for row in rows)]
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    for cells in lines:
        yield "  ".join(
            cell.rjust(width) if name == "events" else cell.ljust(width)
            for name, cell, width in zip(shown, cells, widths, strict=True)
        ).rstrip()
