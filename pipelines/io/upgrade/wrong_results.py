"""The results of earlier releases that are known to be wrong. Their jobs are outdated.

Add an entry to `WRONG_RESULTS` only if a fix leaves the job's hash and inputs unchanged. If it
affects all results of a command, raise that command's `RESULTS_VERSION` instead.
"""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from pipelines.io.errors import ContractError
from pipelines.io.upgrade.faulty_models import LATE_SEEKS, had_late_seeks

Settings = Mapping[str, Any]


class FinishedJob(NamedTuple):
    outputs: Sequence[Path]
    # Returns the job's current settings. Not available for model exports, whose settings are known
    # only after a Snakemake checkpoint.
    plan_settings: Callable[[], Settings]
    # Given a run's `settings` and `out`: would it now leave out other videos as test footage?
    is_screened_wrongly: Callable[[Settings], bool] = lambda run: False
    # Given the video folder and the outputs of `probe_videos`: is their video metadata outdated?
    is_probe_outdated: Callable[[Path, Path, Path], bool] = lambda root, probed, problems: False


class WrongResult(NamedTuple):
    """A known fault in the outputs of a rule.

    `is_wrong` must be false once the job has run again, so the job must not reuse its old outputs.
    """

    rules: tuple[str, ...]
    is_wrong: Callable[[FinishedJob], bool]
    reason: str


def _read_stamp(path: Path) -> dict[str, str]:
    from pipelines.io.parquet import read_stamp  # slow to load

    return read_stamp(path)


def _read_inputs(rule: str, name: str) -> Settings:
    """Return the inputs (`made_from`) of a job's last real run; dry runs don't overwrite them."""
    path = Path("results/settings", rule, name, "settings.json")
    return json.loads(path.read_bytes())["made_from"]


def _is_unscreened_source(job: FinishedJob) -> bool:
    """Detect pretraining videos that were not checked for test footage.

    Up to release 0.15, only `motion pretrain` checked its videos, and only for duplicates.
    """
    is_screened = "test_thumbnails" in _read_inputs("select_source", job.outputs[0].stem)
    return not is_screened and any(part.get("tested") for part in job.plan_settings()["parts"])


def _runs(job: FinishedJob) -> Sequence[Settings]:
    """Return the `settings` and `out` of a job, or of each classifier that it trains."""
    settings = job.plan_settings()
    return settings.get("runs", [{"settings": settings, "out": job.outputs[0]}])


def _mistook_footage(job: FinishedJob, run: Settings) -> bool:
    """Up to release 0.17, some copies were missed; up to 0.16, other trials passed for copies."""
    versions = json.loads(_read_stamp(Path(run["out"]))["versions"])
    release = [*map(int, versions.get("motion-pipelines", "0.0").split(".")[:2])]
    return release < [0, 18] and job.is_screened_wrongly(run)


def _withheld_wrongly(job: FinishedJob) -> bool:
    return _mistook_footage(job, *_runs(job))


def _selected_wrongly(job: FinishedJob) -> bool:
    is_screened = any(part.get("tested") for part in job.plan_settings()["parts"])
    return is_screened and _mistook_footage(job, *_runs(job))


def _screened_pool_wrongly(job: FinishedJob) -> bool:
    return any(
        _mistook_footage(job, run)
        for run in _runs(job)
        if run["settings"].get("clip_folders") and not run["settings"]["labels"]["test_clips"]
    )


def _has_independent_verdicts(job: FinishedJob) -> bool:
    """Detect a model card with verdicts from release 0.9, which may call itself 0.8.0."""
    card = job.outputs[0].with_name("README.md").read_text("utf-8")
    return bool(re.search(r"## Totals.*Written by motion-pipelines 0\.[89]\.", card, re.DOTALL))


def _is_stale_export(job: FinishedJob) -> bool:
    """Up to release 0.11, classifiers.txt had no digests, so retraining triggered no export."""
    config = job.outputs[0]
    inputs = _read_inputs("export_model", config.parent.name.removesuffix("_model"))["files"]
    return any(
        path.name == "classifiers.txt"
        and path.read_bytes().startswith(b"results/")
        and path.stat().st_mtime_ns > config.stat().st_mtime_ns
        for path in map(Path, inputs)
    )


def _scored_answers(job: FinishedJob) -> bool:
    """Up to release 0.12, a detector was also scored on the user's answers to `motion ask`."""
    recordings = json.loads(Path(job.plan_settings()["recordings"]).read_bytes())
    has_answers = any(recording.get("answers") for recording in recordings)
    return has_answers and "num_answers" not in _read_stamp(job.outputs[0])


def _had_late_seeks(job: FinishedJob) -> bool:
    tested = job.outputs[0]
    return had_late_seeks(tested.with_name("model.safetensors"), tested)


def _observed_lost_animals(job: FinishedJob) -> bool:
    """Up to release 0.15, `motion find` stored how long an animal was untracked, but not when."""
    searched = json.loads(job.outputs[0].read_bytes()).get("searched") or []
    if not 6 <= len(searched) < 14:
        return False
    seconds, lost = searched[1], searched[5] or {}
    return any(share * seconds > 1 and share < 1 for share in lost.values())


def _shared_a_teacher(job: FinishedJob) -> bool:
    """Up to release 0.15, UCF101's splits shared one teacher by default; now only on request."""
    has_remark = "include test videos of the other splits" in job.outputs[0].read_text("utf-8")
    return has_remark and not any(row.get("teacher_split") for row in job.plan_settings()["rows"])


def _trusted_headers(job: FinishedJob) -> bool:
    """Detect video metadata (the output of `probe_videos`) that may be wrong.

    Up to release 0.15, frame rates were read from file headers, and a video as large as 37 minutes
    of 4K was rejected. Probing an affected video again changes its checksum or frame rate, which
    outdates all its results.
    """
    probed, problems = job.outputs
    if "timed_by" in _read_stamp(probed):
        return False
    return job.is_probe_outdated(Path(job.plan_settings()["root"]), probed, problems)


WRONG_RESULTS = (
    WrongResult(
        ("probe_videos",),
        _trusted_headers,
        "release 0.15 or earlier had wrong times for one of these videos, or left out a long one",
    ),
    WrongResult(
        ("classify_videos", "learn_classifiers", "label_with_teacher"),
        _screened_pool_wrongly,
        "release 0.17 or earlier trained on test footage, or left out other unlabelled clips",
    ),
    WrongResult(
        ("select_source",),
        _is_unscreened_source,
        "the pretraining videos were not checked for test footage; affected networks are retrained",
    ),
    WrongResult(
        ("select_source",),
        _selected_wrongly,
        "release 0.17 or earlier pretrained on test footage, or left out other videos as such",
    ),
    WrongResult(
        ("build_manifest", "select_split"),
        _withheld_wrongly,
        "release 0.17 or earlier missed copies of test clips, or withheld other clips as copies",
    ),
    WrongResult(
        ("export_model", "export_fast_model"),
        _has_independent_verdicts,
        "the verdicts of release 0.9 treat all recordings as independent",
    ),
    WrongResult(
        ("export_model",),
        _is_stale_export,
        "release 0.11 or earlier did not export the model again when its classifiers changed",
    ),
    WrongResult(
        ("learn_events", "learn_fast_detector"),
        _scored_answers,
        "release 0.12 or earlier scored the answers to `motion ask` as annotations",
    ),
    WrongResult(("learn_events",), _had_late_seeks, LATE_SEEKS),
    WrongResult(
        ("search_recording",),
        _observed_lost_animals,
        "release 0.15 or earlier counted the time without a tracked animal as observed",
    ),
    WrongResult(
        ("build_table",),
        _shared_a_teacher,
        "the teacher of one split was trained on test videos of the other splits",
    ),
)
RULES = {rule for result in WRONG_RESULTS for rule in result.rules}


def explain_wrong_result(rule: str, job: FinishedJob) -> str:
    """Return why the stored outputs of a job are wrong, or ""."""
    for result in WRONG_RESULTS:
        # A missing or damaged file is reported by the job that reads it.
        with suppress(OSError, ValueError, KeyError, ContractError):
            if rule in result.rules and result.is_wrong(job):
                return result.reason
    return ""
