"""Write docs/artifacts.md from the rules' outputs and the classes that declare what files hold.

A class's docstring describes the file, and the comment of each field its meaning and unit.
"""

import argparse
import inspect
import re
import sys
import tempfile
from collections.abc import Iterator
from contextlib import chdir
from fnmatch import fnmatchcase
from pathlib import Path
from pkgutil import resolve_name
from types import NoneType
from typing import Annotated, Any, NamedTuple, get_args, get_origin, get_type_hints

import pyarrow as pa
from snakemake.api import SnakemakeApi
from snakemake.settings.types import ResourceSettings

from pipelines.features.flow.motion_jpeg import JpegMotionLayout
from pipelines.io.atomic import write_text
from pipelines.io.command import field_comments, run
from pipelines.io.errors import ConfigError
from pipelines.io.parquet import schema_of
from pipelines.io.provenance import Stamp
from pipelines.runner.snakemake_run import documented_pattern
from pipelines.settings.checks import members
from pipelines.video.frame_store import H264Layout

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/artifacts.md"

# Each artifact has its outputs and the classes in `pipelines` that declare it. An output is named
# as `rule.name` or by its path, with wildcards. The first line that matches counts.
ARTIFACTS = {
    "probed files": ("probe_videos.out", "video.probed_files:ProbedFile"),
    "problems": ("*.problems *.skipped", "video.probed_files:Problem"),
    "manifest": ("build_manifest.out select_split.out", "video.datasets.manifest:ProbedVideo"),
    "action boxes": ("list_action_boxes.out", "video.datasets.listing:ActionBox"),
    "source": (
        "select_source.out select_unscreened.out",
        "video.datasets.select_source:SourceVideo",
    ),
    "pretraining videos": (
        "record_pretraining.out",
        "video.datasets.pretraining_videos:PretrainingVideo",
    ),
    "overlap": ("report_overlap.out *.overlap", "video.datasets.report_overlap:Overlap"),
    "recordings": ("*_recordings.csv", "labs.datasets.recording_summary:SummaryRow"),
    "frames": ("decode_frames.out", "video.frame_store:FrameLayout"),
    "frame index": ("index_frames.out", "video.frame_store:IndexedVideo"),
    "flow": ("extract_flow.out", "features.flow.extract_flow:FlowLayout"),
    "edges": ("extract_edges.out", "features.flow.edge_store:EdgeLayout"),
    "edge index": ("index_edges.out", "features.flow.edge_store:IndexedEdges"),
    "images": ("extract_images.out", "features.artifacts.image_store:ImagesLayout"),
    "artifact index": ("index_artifact.out", "features.artifacts.index_artifact:ArtifactRow"),
    "boxes": ("detect_people.out", "features.trajectories.boxes_store:BoxRow"),
    "tracks": ("track_trajectories.out", "features.trajectories.track_trajectories:TracksLayout"),
    "track index": ("index_tracks.out", "features.trajectories.track_trajectories:IndexedTracks"),
    "descriptor sample": (
        "sample_descriptors.out",
        "features.trajectories.sample_descriptors:SampleLayout",
    ),
    "encoder": ("fit_encoder.out", "features.trajectories.fit_encoder:EncoderLayout"),
    "vectors": ("encode_fisher.out", "features.trajectories.encode_fisher:VectorsLayout"),
    "features": (
        "extract_features.out describe_*.out encode_videos.out encode_frames.out "
        "extract_*thumbnails.out "
        "compare_motion.out extract_student_inputs.out extract_student_inputs.appearance",
        "io.features_store:FeaturesLayout",
    ),
    "step features": ("extract_steps.out", "labs.features.step_store:StepsLayout"),
    "clusters": ("fit_clusters.out", "features.clustering.fit_clusters:ClustersLayout"),
    "pseudo-labels": (
        "assign_pseudolabels.out",
        "features.clustering.assign_pseudolabels:PseudoLabel",
    ),
    "diagnostics": (
        "assign_pseudolabels.diagnostics",
        "features.clustering.assign_pseudolabels:Diagnostic",
    ),
    "vector clusters": (
        "cluster_vectors.out",
        "features.clustering.cluster_vectors:VectorClustersLayout",
    ),
    "assignments": ("*.assignments", "features.clustering.cluster_vectors:Assignment"),
    "vector diagnostics": ("*.diagnostics", "features.clustering.cluster_vectors:VectorDiagnostic"),
    "model": ("*.pt", "models.weights:ModelFile models.weights:ModelMeta"),
    "history": ("*.history", "papers.training.history_store:HistoryRow"),
    "predictions": (
        "test_model.out classify_*.out label_with_teacher.out train_student.out",
        "papers.evaluation.prediction_store:PredictionRow",
    ),
    "tested events": ("*.tested", "labs.events.tested_store:_Row"),
    "retrieved": ("retrieve.out", "papers.evaluation.prediction_store:Retrieved"),
    "detections": ("detect_actions.out", "papers.action_boxes.detection_store:DetectionRow"),
    "motion sheet": (
        "draw_motion.*",
        "papers.figures.plotting:FigureTexts papers.figures.draw_motion:SheetTexts",
    ),
    "figure": ("*.png *.svg", "papers.figures.plotting:FigureTexts"),
    "comparison": ("compare_methods.out", "papers.tables.compare_methods:Compared"),
    "model config": ("*/config.json", "labs.inference.model:ModelConfig"),
    "student targets": ("*.targets", "labs.student.label_with_teacher:StudentTarget"),
    "student comparison": ("*.comparison", "labs.student.comparison:StudentComparison"),
    "results": (
        "predict_videos.out",
        "features.embedding.table_store:FeatureRow features.embedding.table_store:ClassCells",
    ),
    "embeddings": (
        "embed_shard.out join_embeddings.out",
        "features.embedding.table_store:FeatureRow",
    ),
    "classes": ("join_predictions.out", "labs.inference.predict_videos:ClassRow"),
    "clips to label": ("choose_clips.table", "labs.datasets.manual_labels:ClipToLabel"),
    "table": ("*_table5.csv", "papers.tables.headline:HeadlineRow"),
    "leaderboard": ("*_leaderboard.csv", "papers.tables.headline:LeaderboardRow"),
    "claims": ("*_verdicts.csv", "papers.tables.claims:ClaimLine"),
    "defined table": ("build_table.out", "papers.tables.measures:TableLine"),
    "runs": ("*_table5_runs.* *_leaderboard_runs.*", "papers.tables.runs_store:MeasuredRun"),
    "row runs": ("build_table.runs", "papers.tables.runs_store:RowRun"),
    "counts": ("build_table.counts", "papers.tables.counts_store:CountsLine"),
    "sweep": ("build_sweep.out", "papers.tables.build_sweep:TrialRow"),
    "plan": ("build_plan.out", "runner.costs.cost_table:PlanRow"),
    # These have no section.
    "annotations, as in training.md": ("generate_demo.annotations", ""),
    "digests of the classifiers' files": ("learn_classifiers.out", ""),
    "detections, for join_events": ("search_recording.out", ""),
    "events and time budget, as from motion find": ("join_events.*", ""),
    "the preset's `frames` settings": ("export_network.frames_file", ""),
    "weights": ("*.safetensors *.onnx", ""),
    "report": ("*.md *.html *.tex", ""),
}
# The datasets that an artifact has with its compact codec.
COMPACT_LAYOUTS = {"frames": H264Layout, "flow": JpegMotionLayout, "edges": JpegMotionLayout}
# The tables whose files have other columns than the rest.
OWN_LAYOUTS = ("table5", "leaderboard", "verdicts")
# Planning writes this file, and no rule does.
RECORDINGS = "results/{dataset}_recordings.csv"

INTRODUCTION = """\
# Artifacts

This page lists the files that the workflow writes and describes their contents.
[Extraction](extract.md#one-target-for-each-artifact) shows how to get those of a whole dataset.
`python -m tests.contract.write_artifacts` writes it from the rules and the code.

- Identify videos by `video_id`, which begins with the dataset name, and never by row position.
- Frame numbers are zero-based indices of stored frames. Frame ranges are inclusive.
- Offsets index ragged arrays: entry i has the rows `offsets[i]` to `offsets[i + 1]`, exclusive.
- Images are RGB. Flow is rightward, then downward, in px per stored frame at the stored size.
- Files are written atomically. Text is UTF-8.
- HDF5 files, Parquet tables and models include their [provenance](#provenance) and checksums.
  Readers reject an unexpected `artifact` or Parquet schema, and a newer `version`
  (in Parquet metadata: `format`, which is 1 if it is absent).
- Flow, edges and tracks are compressed: h5py needs `import hdf5plugin`. Parquet maps are read as
  lists of pairs.

```python
import h5py, hdf5plugin

# Read the ids of a lossless flow shard, and the fields of its first video in px.
with h5py.File(path) as file:
    video_ids = [text.decode() for text in file["video_id"][:]]
    offsets = file["field_offsets"][:]
    fields = file["fields"][offsets[0] : offsets[1]] / file.attrs["units_per_px"]
```

Frames are stored compressed, as one packet of bytes each. So are flow and edges with a
[compact codec](costs.md#storage). These functions decode the video with the index `video` from an
open shard:

```python
import itertools
import av, cv2, numpy as np


def packets(file, codec, offsets_name, video):
    first, end = file[offsets_name][video : video + 2]
    offsets = file[f"{codec}_offsets"][first : end + 1]
    return [file[codec][start:stop] for start, stop in itertools.pairwise(offsets)]


def jpeg_frames(file, video):
    for packet in packets(file, "jpeg", "frame_offsets", video):
        yield cv2.imdecode(packet, cv2.IMREAD_COLOR)[..., ::-1]


def h264_frames(file, video):
    decoder, (height, width) = av.CodecContext.create("h264", "r"), file["sizes"][video]
    for packet in packets(file, "h264", "frame_offsets", video):
        for frame in decoder.decode(av.Packet(packet.tobytes())):
            yield cv2.cvtColor(frame.to_ndarray(), cv2.COLOR_YUV2RGB_I420)[:height, :width]


def jpeg_flow(file, video, offsets_name="field_offsets"):  # for raw-flow maps: "map_offsets"
    for packet in packets(file, "jpeg", offsets_name, video):
        levels = np.stack(np.split(cv2.imdecode(packet, cv2.IMREAD_GRAYSCALE), 2))
        yield (levels - 128.0) * packet[-2:, None, None] / 64  # px


def jpeg_maps(file, video):  # edges and frame-difference
    for packet in packets(file, "jpeg", "map_offsets", video):
        yield cv2.imdecode(packet, cv2.IMREAD_GRAYSCALE)[None] / file.attrs["units_per_value"]
```

## Files

Paths in `results/evaluation/` are links. So are paths with `{preset}`, except for figures. Each
points into a folder named after the content hash of their settings, such as
`results/frames/1a2b3c4d5e6f/`, whose `settings.json` lists these settings and upstream stages.
Equal settings share a folder. The runs of the papers' tables have no such links;
`results/{target}_{table}_runs.parquet` names their files. `motion clean` lists the folders that
are no longer referenced, and `motion clean --remove` removes them.

`{labels}` is a name such as `demo.split1`, and `{source}` one or more of these, joined by `+`.
`{teacher}` looks like `demo.split1.flow.seed0`, and `{shard}` like `0000-of-0004`. `{labelled}` is
labelled, unlabelled or student. `{hash}` is the content hash of a recording's
[features](recordings.md#stored-features).
"""
OTHER_FILES = """\
Other files:

- `results/data/{dataset}/videos/` holds the videos of the built-in datasets.
- `results/settings/` holds the settings of results outside hashed folders; a change reruns their
  job. To move a project, copy all of `results/` with its links and file times.
- `results/former/` holds [replaced networks](reruns.md#former-networks). `.NAME.inputs` or
  `.NAME.digest` beside an expensive file identifies the content that it was made from.
  `results/settings/forced_*/` records [what was forced](reruns.md#compute-anyway).
- `history.csv`, `steps.csv`, `tensorboard/` and `batch.png` beside a training's history are its
  [live curves and its first batch](figures.md#training-curves).
- `checkpoints/` beside a pretraining's model holds
  [intermediate networks](gpu.md#long-trainings) in the same format, and `.monitor.json` lists
  the inputs of its k-NN monitor.
- `scratch/` holds checkpoints of interrupted training jobs, and `non_finite.json` with the step
  and the videos that produced a NaN.
- `scratch/` also holds caches of single videos' features, from which a changed shard is rebuilt:
  `motion/` (0.15 MB a clip), `looks/`, `encoded/`, `matches/` and `recordings/`. You can delete
  them when nothing runs; `motion clean` shows their sizes.
- `scratch/embeddings/` and `scratch/probe/` [cache embeddings](features.md#on-a-cluster), of the
  workflow and of `motion evaluate`. You can delete them too.
- `scratch/listings/` [caches the listing](datasets.md#large-datasets) of each dataset.
"""


class File(NamedTuple):
    path: str
    rule: str
    artifact: str


def files_of_rules() -> Iterator[File]:
    # In an empty folder no config.yaml is read. Snakemake's API has no public list of outputs.
    with tempfile.TemporaryDirectory() as folder, chdir(folder), SnakemakeApi() as api:
        workflow = api.workflow(ResourceSettings(cores=1), snakefile=ROOT / "workflow/Snakefile")
        without_artifact = "link_result", "fetch_weights"
        rules = [rule for rule in workflow._workflow.rules if rule.name not in without_artifact]
    for rule in rules:
        names = {output: f"{rule.name}.{name}" for name, output in rule.output.items()}
        for output in rule.output:
            path = documented_pattern(output)
            tables = ("{table}", *OWN_LAYOUTS) if rule.name == "build_table" else ("{table}",)
            for one in (path.replace("{table}", table) for table in tables):
                yield File(one, rule.name, artifact_of(one, names.get(output, "")))


def artifact_of(path: str, output: str = "") -> str:
    for artifact, (patterns, _) in ARTIFACTS.items():
        if any(fnmatchcase(name, one) for one in patterns.split() for name in (path, output)):
            return artifact
    raise ConfigError(f"{path}: add the class that declares it to ARTIFACTS in {__file__}")


def declarations(artifact: str) -> list[type]:
    return [resolve_name(f"pipelines.{name}") for name in ARTIFACTS[artifact][1].split()]


def version_of(artifact: str) -> str:
    return str(inspect.getmodule(declarations(artifact)[0]).VERSION)


def field_types(declaration: type, suffix: str) -> dict[str, str]:
    """Return the name of each field's type, as stored in a file with this suffix."""
    if suffix == ".parquet":
        return {field.name: arrow_type(field.type) for field in schema_of(declaration)}
    hints = get_type_hints(declaration, include_extras=True)
    if suffix != ".h5":
        return {name: python_type(hint) for name, hint in hints.items()}
    datasets = {name: get_args(h) for name, h in hints.items() if get_origin(h) is Annotated}
    wide = {int: "int64", float: "float64", str: "text"}
    return {name: f"{python_type(dtype)} ({axes})" for name, (dtype, axes) in datasets.items()} | {
        name: f"{wide[hint]} attribute" for name, hint in hints.items() if name not in datasets
    }


def python_type(hint: Any) -> str:
    names = [part.__name__ for part in members(hint) if part is not NoneType]
    return " or ".join({"str": "text", "tuple": "list"}.get(name, name) for name in names)


def arrow_type(kind: pa.DataType) -> str:
    if pa.types.is_map(kind):
        return f"map of {arrow_type(kind.key_type)} to {arrow_type(kind.item_type)}"
    if pa.types.is_list(kind):
        return f"list of {arrow_type(kind.value_type)}"
    return {"string": "text", "double": "float64", "float": "float32"}.get(str(kind), str(kind))


def described(declaration: type, suffix: str) -> Iterator[str]:
    """Yield a class's docstring and field table, expanding constants in backticks."""
    meanings = {"video_id": "Id of the video."} | field_comments(declaration)
    constants = vars(sys.modules[declaration.__module__])
    yield from (inspect.getdoc(declaration), "", "| name | type | meaning |", "|---|---|---|")
    for name, kind in field_types(declaration, suffix).items():
        if name not in meanings:
            raise ConfigError(f"{declaration.__name__}.{name}: add a comment with its meaning")
        meaning = re.sub(r"`([A-Z_]+)`", lambda m: ", ".join(constants[m[1]]), meanings[name])
        yield f"| `{name}` | {kind} | {meaning} |"
    yield ""


def page() -> str:
    files = [*files_of_rules(), File(RECORDINGS, "-", artifact_of(RECORDINGS))]
    lines = [INTRODUCTION, "| path | rule | artifact |", "|---|---|---|"]
    for path, rule, artifact in files:
        link = f"[{artifact}](#{artifact.replace(' ', '-')})"
        lines.append(f"| `{path}` | {rule} | {link if declarations(artifact) else artifact} |")
    lines += ["", OTHER_FILES]
    for artifact in filter(declarations, ARTIFACTS):
        suffix = next(Path(file.path).suffix for file in files if file.artifact == artifact)
        has_version = suffix not in (".parquet", ".csv", ".json")
        version = f", version {version_of(artifact)}" if has_version else ""
        module = declarations(artifact)[-1].__module__
        lines += [f"## {artifact}", "", f"Format `{suffix}`{version}, declared in `{module}`.", ""]
        lines += [line for part in declarations(artifact) for line in described(part, suffix)]
        if artifact in COMPACT_LAYOUTS:
            lines += described(COMPACT_LAYOUTS[artifact], suffix)
    return "\n".join([*lines, "## Provenance", "", *described(Stamp, ".json")])


def main(args: argparse.Namespace) -> None:
    text = page()
    if not args.check:
        write_text(PAGE, text)
    elif PAGE.read_text() != text:
        raise ConfigError(f"{PAGE} is out of date; run python -m tests.contract.write_artifacts")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, fail if it would")
    run(main, parser)
