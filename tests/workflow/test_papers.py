"""What the papers take, planned on made-up files in the layouts of their datasets."""

import msgspec
import pytest

from pipelines.runner.costs import estimates, work
from tests.benchmarks.paper_jobs import Paper
from tests.papers import write_papers_datasets
from tests.workflow.workspace import Workspace

pytestmark = pytest.mark.slow

KINETICS = 234_619


@pytest.fixture(scope="module")
def papers(tmp_path_factory):
    """The tables and the work of each paper."""
    views = {"kinetics400_without_ucf101": {"exclude_classes": ["waving hand"]}}
    work = Workspace.create(tmp_path_factory.mktemp("papers") / "work", {"views": views})
    write_papers_datasets(work.folder / "data")
    answer = work.execute(["tests.benchmarks.paper_jobs", *work.arguments()])
    assert answer.returncode == 0, answer.stdout
    return msgspec.json.decode((work.folder / "papers.json").read_bytes(), type=dict[str, Paper])


def test_every_table_counts_on_the_dataset_that_it_is_about(papers):
    assert {name: len(paper.tables) for name, paper in papers.items()} == {
        "MotionFit": 9,
        "MoDist": 8,
        "MoSI": 11,
        "VideoLA_IDT": 8,
    }
    assert {"ssv2_modist_table4", "ava_modist_table5"} < set(papers["MoDist"].tables)


def test_kinetics_is_decoded_once_in_each_size_for_all_tables(papers):
    groups = [group for paper in papers.values() for group in paper.jobs]

    decoded = [
        (group.work.frames.size, group.repeats)
        for group in groups
        if group.rule == "decode_frames" and group.videos[0].dataset == "kinetics400"
    ]

    # These are MotionFit's two squeezed sizes, and the shorter sides of the other papers.
    assert sorted(decoded, key=str) == [
        ((128, 171), 1),
        ((256, 342), 1),
        (240, 1),
        (256, 1),
        (320, 1),
    ]


def test_trajectories_of_kinetics_are_followed_with_and_without_boxes_of_people_alone(papers):
    repeats = {
        group.videos[0].dataset: group.repeats
        for group in papers["VideoLA_IDT"].jobs
        if group.rule == "encode_fisher"
    }

    assert repeats == {"kinetics400": 2, "kinetics600": 1, "ucf101": 1}


def test_clusters_of_kinetics_take_what_was_measured(papers):
    """An epoch of the joint space: 3 clusterings, 20 iterations, K = 6000, 128 and 2000 columns."""
    groups = [group for group in papers["VideoLA_IDT"].jobs if group.rule == "pretrain"]
    # The paper's method, as most rows have it.
    [joint] = [
        group.work
        for group in groups
        if isinstance(group.work, work.Clustering)
        and (group.work.num_features, group.work.num_clusters) == (2128, 6000)
        and group.videos[0].percent == 100
        and group.videos[0].dataset == "kinetics400"
    ]

    hours = (
        joint.volume(range(KINETICS)).amount
        / estimates.measured_throughputs()["cluster", "", "cpu"]
    )

    # 6,000 rows in 600 clusters took 2.06 s for 5 passes over all pairs.
    epoch = 3 * 22 / 5 * 2.06 * (KINETICS / 6000) * 10 / 3600
    assert hours / 25 == pytest.approx(epoch, rel=0.05)
    assert joint.memory_gb(KINETICS) == pytest.approx(8, rel=0.01)


def test_modist_loads_a_query_and_a_key_of_frames_and_of_maps(papers):
    loadings = {group.work.loading for group in papers["MoDist"].jobs if group.rule == "pretrain"}

    frames = work.Loading("MoDist pretraining jpeg", 256, 16)
    maps = work.Loading("motion maps jpeg", 256, 32)
    assert {(frames, maps), (frames,)} <= loadings


def test_every_paper_has_a_price_before_any_video_is_probed(papers):
    for paper in papers.values():
        samples = {name: [work.OTHER_VIDEO] for name in estimates.datasets_of(paper.jobs)}
        table = estimates.estimate_from_samples(
            [group for group in paper.jobs if group.work], samples
        )
        assert table["gpu_hours"].sum() > 0
        assert table[["cpu_hours", "gpu_hours"]].notna().any(axis=1).all()
