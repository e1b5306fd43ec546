"""Test the GPU and core requests of flow jobs, and that the device changes no path."""

import re
from dataclasses import replace
from importlib.util import find_spec

import pytest

from tests.simulated_cuda.machines import with_gpus
from tests.workflow.workspace import REPOSITORY, environment

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not find_spec("triton"), reason="no Triton")]

FILES = [
    f"results/artifacts/smoke/demo_smoke/{kind}.parquet"
    for kind in ("flow", "edges", "flow_images", "edge_images")
]
FLOW_RULES = "extract_flow", "extract_edges", "extract_images"
ONE_GPU, NO_GPU = {"CUDA_VISIBLE_DEVICES": "0"}, {"CUDA_VISIBLE_DEVICES": ""}
SLURM = "--workflow-profile", str(REPOSITORY / "workflow/profiles/slurm")
ON_CPU = {(rule, 0, 1) for rule in FLOW_RULES}


def requests(work, variables, *options, method="tvl1", **compute):
    """Return each flow rule's (name, GPUs, threads), and the outputs of their jobs."""
    motion = {"flow": {"source": method}, "edges": {"flow": method}}
    overlay = {
        "presets": {"smoke": {"motion": motion}},
        "compute": {"flow_device": "auto"} | compute,
    }
    options = options or ("--cores", "16")
    answer = replace(work, variables=variables).snakemake(*FILES, "-n", *options, overlay=overlay)
    assert answer.returncode == 0, answer.stdout
    pattern = rf"rule ({'|'.join(FLOW_RULES)}):\n((?: +\w+: .*\n)+)"
    needs, outputs = set(), set()
    for rule, text in re.findall(pattern, answer.stdout):
        threads = re.search(r"threads: (\d+)", text)
        needs.add((rule, int("gpu=1" in text), int(threads[1]) if threads else 1))
        outputs.add(re.search(r"output: (.*)", text)[1])
    return needs, outputs


@pytest.mark.parametrize("method", ["tvl1", "tvl1-dis"])
def test_tvl1_takes_a_gpu_and_its_cores_and_keeps_its_paths(workspace, method):
    on_gpu, paths = requests(workspace(), ONE_GPU, method=method)

    assert on_gpu == {(rule, 1, 16) for rule in FLOW_RULES}
    assert requests(workspace(), ONE_GPU, method=method, flow_device="cpu") == (ON_CPU, paths)


def test_two_gpus_divide_the_cores(workspace):
    needs, _ = requests(workspace(), {"CUDA_VISIBLE_DEVICES": "0,1"})

    assert needs == {(rule, 1, 8) for rule in FLOW_RULES}


@pytest.mark.parametrize(
    ("variables", "settings"),
    [
        (NO_GPU, {}),
        (ONE_GPU, {"device": "cpu"}),
        (ONE_GPU, {"method": "dis"}),
        (with_gpus(environment(REPOSITORY)), {}),  # The simulated GPU has no Triton.
    ],
)
def test_otherwise_a_job_takes_one_core(workspace, variables, settings):
    assert requests(workspace(), variables, **settings)[0] == ON_CPU


def test_a_clusters_user_can_keep_flow_off_the_gpu_nodes(workspace):
    assert requests(workspace(), NO_GPU, *SLURM)[0] == {(rule, 1, 9) for rule in FLOW_RULES}
    assert requests(workspace(), NO_GPU, *SLURM, flow_device="cpu")[0] == ON_CPU
