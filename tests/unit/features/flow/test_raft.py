import hashlib
import json
import sys

import cv2
import numpy as np
import pytest
import torch
from torch import nn

from pipelines.features.flow.raft import RaftFlow, RaftNetwork, build_raft, load_weights
from pipelines.io.errors import ConfigError
from pipelines.papers.pretraining import fetch_weights
from pipelines.settings.motion import RaftParameters
from tests.commands import run_command

CPU = torch.device("cpu")


def texture(height: int, width: int, seed: int = 0) -> np.ndarray:
    noise = np.random.default_rng(seed).normal(size=(height, width, 3)).astype(np.float32)
    smooth = cv2.GaussianBlur(noise, (0, 0), 2)
    return (127 + 60 * smooth / smooth.std()).clip(0, 255).astype(np.uint8)


def sliding(num_frames: int, size: tuple[int, int] = (128, 136)) -> list[np.ndarray]:
    """Texture that moves 1 px to the right per frame."""
    wide = texture(size[0], size[1] + num_frames)
    return [wide[:, num_frames - t : num_frames - t + size[1]] for t in range(num_frames)]


class Marked(RaftNetwork):
    """Gives flow that names the two frames: their mean grey level, right and down."""

    def __init__(self) -> None:
        nn.Module.__init__(self)
        self.module, self.num_encoded = nn.Linear(1, 1), 0
        self.module.fnet, self.module.cnet = self.features, self.context

    def features(self, images):
        self.num_encoded += len(images)
        return 127.5 * (images[:, :1] + 1)

    def context(self, images):
        return 127.5 * (images[:, :1] + 1)

    def flow(self, first, second, context, num_updates):
        assert torch.equal(first, context)
        return torch.cat([first, second], dim=1)


def numbered(num_frames: int, size: tuple[int, int] = (10, 12)) -> list[np.ndarray]:
    return [np.full((*size, 3), t, np.uint8) for t in range(num_frames)]


@pytest.mark.parametrize("batch_pairs", [1, 3, 8])
@pytest.mark.parametrize("offset", [-5, -1, 1, 3])
@pytest.mark.parametrize("num_frames", [0, 1, 2, 5, 6, 13])
def test_pairs_are_aligned_and_each_frame_is_encoded_once(num_frames, offset, batch_pairs):
    network = Marked()
    raft = RaftFlow(network, RaftParameters(batch_pairs=batch_pairs), CPU)

    flows = list(raft.stream(numbered(num_frames), offset))

    gap = abs(offset)
    firsts = range(gap, num_frames) if offset < 0 else range(max(0, num_frames - gap))
    assert len(flows) == max(0, num_frames - gap)
    for flow, first in zip(flows, firsts, strict=True):
        assert flow.shape == (2, 10, 12)
        assert flow.dtype == np.float32
        np.testing.assert_allclose(flow[0], first, atol=1e-4)
        np.testing.assert_allclose(flow[1], first + offset, atol=1e-4)
    assert network.num_encoded == num_frames


def test_resized_frames_give_flow_in_their_own_pixels():
    class Ones(Marked):
        def flow(self, first, second, context, num_updates):
            assert first.shape[-2:] == (128, 256)
            return torch.ones(len(first), 2, 128, 256)

    raft = RaftFlow(Ones(), RaftParameters(short_side_px=128), CPU)

    [flow] = raft.stream(numbered(2, (32, 64)), -1)

    # Four times larger frames: one px there is a quarter of a px here.
    np.testing.assert_allclose(flow, np.full((2, 32, 64), 0.25), atol=1e-6)


def rubber_whale(folder):
    """Return the Middlebury pair in RGB, its true flow, and where that is known."""
    paths = (folder / f"rubberwhale{number}.png" for number in (1, 2))
    frames = [cv2.cvtColor(cv2.imread(str(path)), cv2.COLOR_BGR2RGB) for path in paths]
    truth = cv2.readOpticalFlow(str(folder / "rubberwhale.flo")).transpose(2, 0, 1)
    return frames, truth, (np.abs(truth) < 1e9).all(axis=0)


def end_point_error(flow: np.ndarray, truth: np.ndarray, known: np.ndarray) -> float:
    return float(np.hypot(*(flow - truth))[known].mean())


@pytest.mark.slow
def test_small_weights_reach_their_error_on_rubber_whale(shared_data):
    weights = shared_data / "weights" / "raft-small.pth"
    frames, truth, known = rubber_whale(shared_data / "flow")
    parameters = RaftParameters("small", 20, weights=str(weights))
    raft, record = build_raft(parameters, CPU)

    [forward] = raft.stream(frames, 1)
    [backward] = raft.stream(frames[::-1], -1)

    # 0.320 px.
    assert end_point_error(forward, truth, known) <= 0.35
    np.testing.assert_array_equal(backward, forward)
    assert json.loads(record)["name"] == "raft-small.pth"


@pytest.mark.slow
@pytest.mark.parametrize("variant", ["things", "small"])
def test_the_cached_path_gives_what_the_library_gives(variant):
    torch.manual_seed(0)
    network = RaftNetwork(variant)
    frames = sliding(4)
    raft = RaftFlow(network, RaftParameters(num_updates=3, batch_pairs=2), CPU)

    found = list(raft.stream(frames, -2))

    for flow, t in zip(found, (2, 3), strict=True):
        expected = library_flow(network.module, frames[t], frames[t - 2])
        assert np.abs(expected).max() > 0.01
        np.testing.assert_allclose(flow, expected, atol=2e-3 * np.abs(expected).max())


def library_flow(module, first, second) -> np.ndarray:
    """Three updates by the library's own forward pass."""
    images = torch.from_numpy(np.stack([first, second])).permute(0, 3, 1, 2).float() / 255
    with torch.inference_mode():
        module.iters = 3
        # ptlflow takes BGR.
        return module({"images": images.flip(1)[None]})["flows"][0, 0].numpy()


@pytest.mark.gpu
@pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU in this machine")
def test_the_gpu_agrees_with_the_cpu(shared_data):
    weights = str(shared_data / "weights" / "raft-small.pth")
    frames = sliding(9, (256, 344))
    flows = {}
    for name, batch in (("cpu", 1), ("cuda", 32)):
        parameters = RaftParameters("small", 20, weights=weights, batch_pairs=batch)
        raft, _ = build_raft(parameters, torch.device(name))
        flows[name] = np.stack(list(raft.stream(frames, -5)))

    assert np.hypot(*(flows["cuda"] - flows["cpu"]).transpose(1, 0, 2, 3)).mean() < 0.05


@pytest.mark.gpu
@pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU in this machine")
def test_half_precision_keeps_the_error_on_rubber_whale(shared_data):
    frames, truth, known = rubber_whale(shared_data / "flow")
    errors = []
    for precision in ("float16", "float32"):
        network = RaftNetwork("small")
        load_weights(network.module, "small", str(shared_data / "weights" / "raft-small.pth"))
        raft = RaftFlow(network, RaftParameters("small", 20), torch.device("cuda"), precision)
        errors.append(end_point_error(*raft.stream(frames), truth, known))

    assert errors[0] == pytest.approx(errors[1], rel=0.02)


@pytest.fixture(scope="module")
def small():
    return RaftNetwork("small").module


@pytest.fixture
def saved(tmp_path, small):
    """Weights as data-parallel training leaves them."""
    path = tmp_path / "mine.pth"
    state = {f"module.{name}": torch.full_like(v, 0.5) for name, v in small.state_dict().items()}
    torch.save(state, path)
    return path


@pytest.mark.slow
def test_weights_are_loaded_and_recorded(small, saved):
    record = json.loads(load_weights(small, "small", str(saved)))

    assert all((weight == 0.5).all() for weight in small.parameters())
    assert record["name"] == "mine.pth"
    assert record["sha256"] == hashlib.sha256(saved.read_bytes()).hexdigest()
    assert "BSD-3-Clause" in record["licence"]


def test_weights_may_have_any_prefix(small, saved):
    state = torch.load(saved, weights_only=True)
    torch.save({f"flow._orig_mod.{key}": 2 * value for key, value in state.items()}, saved)

    load_weights(small, "small", str(saved))

    assert all((weight == 1).all() for weight in small.parameters())


def test_every_key_that_does_not_fit_is_named(small, saved):
    state = torch.load(saved, weights_only=True)
    lost = "update_block.flow_head.conv1"
    gone = [state.pop(f"module.{lost}.{part}") for part in ("weight", "bias")]
    state |= {"module.one": gone[0], "module.two": gone[1]}
    torch.save(state, saved)

    with pytest.raises(ConfigError) as failure:
        load_weights(small, "small", str(saved))

    for name in (f"{lost}.weight", f"{lost}.bias", '"one", "two"', "princeton-vl/RAFT"):
        assert name in str(failure.value)


class Evil:
    """Would write a file when unpickled."""

    def __reduce__(self):
        return (print, ("unpickled",))


@pytest.mark.parametrize("content", [b"", b"not weights", {"a": Evil()}, [1, 2], {"a": "b"}])
def test_files_without_readable_weights_are_refused(small, tmp_path, content, capsys):
    path = tmp_path / "bad.pth"
    if isinstance(content, bytes):
        path.write_bytes(content)
    else:
        torch.save(content, path)

    with pytest.raises(ConfigError, match=r"bad\.pth"):
        load_weights(small, "small", str(path))
    assert "unpickled" not in capsys.readouterr().out


def test_only_a_required_download_fails_without_ptlflow(tmp_path, monkeypatch):
    monkeypatch.setitem(sys.modules, "ptlflow", None)
    flag = tmp_path / "flag"

    with pytest.raises(ConfigError, match="ptlflow"):
        run_command(fetch_weights, name="raft-small", need="required", out=flag)
    assert not flag.exists()

    run_command(fetch_weights, name="raft-small", need="optional", out=flag)
    assert flag.exists()


def test_a_download_is_kept_and_used_again(tmp_path, monkeypatch, small, saved):
    downloads = []

    def download(url, target, hash_prefix, progress):
        downloads.append(url)
        torch.save(torch.load(saved, weights_only=True), target)

    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path))
    monkeypatch.setattr(torch.hub, "download_url_to_file", download)

    run_command(fetch_weights, name="raft-small", out=tmp_path / "flag")
    assert downloads
    records = [load_weights(small, "small", None) for _ in range(2)]

    assert len(downloads) == 1
    assert records[0] == records[1]
    assert "raft_small-things-b7d9f997.ckpt" in records[0]


@pytest.mark.slow
def test_a_batch_has_no_more_pairs_than_fit_the_budget(monkeypatch):
    monkeypatch.setenv("PIPELINE_DEVICE_MEMORY_GB", "0.015")
    network, sizes = RaftNetwork("small"), []
    network.module.cnet.register_forward_hook(lambda *call: sizes.append(len(call[-1])))
    raft = RaftFlow(network, RaftParameters(batch_pairs=8, num_updates=1), CPU)

    assert len([*raft.stream(sliding(9))]) == 8
    assert 1 < max(sizes) < 8
