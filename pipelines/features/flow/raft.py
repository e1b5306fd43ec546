"""RAFT optical flow for video, encoding each frame once (MoDist, section 4).

Teed and Deng, "RAFT: Recurrent All-Pairs Field Transforms for Optical Flow", ECCV 2020. The network
is ptlflow's implementation.

- Frames are ``(H, W, 3)`` uint8 RGB. They are replicate-padded on both sides to a multiple of 8 px
  and at least 128 px, and the flow is cropped back.
- Images are padded frames ``(N, 3, H, W)`` float32, RGB in [-1, 1].
- Flow is ``(2, H, W)`` float32: (rightward, downward) in px, from the first frame of a pair to the
  second.
"""

import itertools
import json
import re
import socket
import sys
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from types import ModuleType
from typing import Any, NamedTuple, cast

import cv2
import numpy as np
import torch
from torch import Tensor, nn
from torch.nn import functional

from pipelines.io.errors import ConfigError, ContractError
from pipelines.io.file_identity import file_digest
from pipelines.models.device import arithmetic
from pipelines.models.memory import inference_batch_size
from pipelines.models.preparation import prepare_network
from pipelines.models.weights import read_state_of
from pipelines.settings.motion import RaftParameters
from pipelines.settings.training import Precision
from pipelines.settings.values import short_side_size
from pipelines.video.decoding import FlowArray, FrameArray, resized

# RAFT variant -> ptlflow's model name; "things" is the full-size network.
MODELS = {"things": "raft", "small": "raft_small"}
STRIDE_PX = 8
# The coarsest correlation level has stride 64 and needs two cells for interpolation.
MIN_SIDE_PX = 128
DOWNLOAD_SECONDS = 30.0
# Maximum number of frame pairs, and of correlation volume entries (1 GB), in one GPU batch.
GPU_PAIRS = 16
GPU_CORRELATIONS = 2**28

_REMEDY = (
    "download raft-things.pth or raft-small.pth of the official release (models.zip, linked from "
    "the GitHub repository princeton-vl/RAFT) or ptlflow's checkpoint, and set "
    "motion.raft.weights to its path"
)
_LICENCES = {
    "local": "none in the file; the official RAFT release states BSD-3-Clause",
    "ptlflow": "BSD-3-Clause (princeton-vl/RAFT), retrained by ptlflow (Apache-2.0)",
}


class RaftNetwork(nn.Module):
    """Randomly initialised RAFT in evaluation mode on the CPU.

    `module.fnet` is the feature encoder and `module.cnet` the context encoder. Both return
    ``(N, D, H / 8, W / 8)``.
    """

    def __init__(self, variant: str) -> None:
        super().__init__()
        library = import_ptlflow()
        from ptlflow.models.raft import corr, utils

        raft = library.get_model_reference(MODELS[variant])()
        self._correlate, self._enlarge = corr.CorrBlock, utils.upflow8
        self.module: Any = raft.eval().requires_grad_(False)

    def forward(self, pairs: Tensor) -> Tensor:
        """Run one update on images ``(N, 2, 3, H, W)``, which suffices to measure peak memory."""
        first, second = pairs.unbind(1)
        raft = self.module
        return self.flow(raft.fnet(first), raft.fnet(second), raft.cnet(first), num_updates=1)

    def flow(self, first: Tensor, second: Tensor, context: Tensor, num_updates: int) -> Tensor:
        """Estimate flow ``(N, 2, H, W)`` from both images' features and the first one's context.

        Only the final estimate is upsampled. ptlflow upsamples after every update, which only
        training needs. Under autocast, correlations and coordinates stay float32, as in the
        official code.
        """
        raft, block = self.module, self.module.update_block
        with torch.autocast("cuda", enabled=False):
            features = first.float(), second.float()
            correlation = self._correlate(*features, raft.corr_levels, raft.corr_radius)
        hidden = torch.tanh(context[:, : raft.hidden_dim])
        rest = functional.relu(context[:, raft.hidden_dim :])
        # (x, y) coordinates of the 1/8-resolution grid.
        rows, columns = torch.meshgrid(
            *(torch.arange(side, device=first.device) for side in first.shape[2:]), indexing="ij"
        )
        start = torch.stack([columns, rows]).float().expand(len(first), -1, -1, -1)
        coordinates = start
        for _ in range(num_updates):
            motion = block.encoder(coordinates - start, correlation(coordinates))
            hidden = block.gru(hidden, torch.cat([rest, motion], dim=1))
            coordinates = coordinates + block.flow_head(hidden)
        if hasattr(block, "mask"):
            mask = 0.25 * block.mask(hidden)
            return cast(Tensor, raft.upsample_flow(coordinates - start, mask))
        return cast(Tensor, self._enlarge(coordinates - start))


def import_ptlflow() -> ModuleType:
    """Import ptlflow with faiss hidden, which a user's environment may contain.

    ptlflow 0.4.2 accesses a GPU class of faiss on import and only catches ImportError, while
    faiss-cpu raises AttributeError. The import takes many seconds, so call this only to run RAFT.
    """
    # None in sys.modules makes `import faiss` raise ModuleNotFoundError.
    modules = cast("dict[str, Any]", sys.modules)
    faiss = modules.pop("faiss", None)
    modules["faiss"] = None
    try:
        import ptlflow
    except ModuleNotFoundError as error:
        raise ConfigError(
            f"RAFT requires {error.name}. Install it with `make setup` in the project's folder "
            "(pip would add a second OpenCV), or use the flow method tvl1"
        ) from error
    finally:
        del modules["faiss"]
        if faiss:
            modules["faiss"] = faiss
    return cast(ModuleType, ptlflow)


def load_weights(module: nn.Module, variant: str, path: str | None) -> str:
    """Load trained weights and return a JSON record of their file name, SHA-256 and licence.

    `path` is a local checkpoint, which may be from the original release (princeton-vl/RAFT). If it
    is None, ptlflow's checkpoint is downloaded once into torch's cache.
    """
    file = Path(path) if path else published_checkpoint(variant)
    if not file.is_file():
        raise ConfigError(f"motion.raft.weights: {file} is not a file; {_REMEDY} or to null")
    # Checkpoints may omit BatchNorm's step counters, which inference does not use.
    state = {k: v for k, v in module.state_dict().items() if k.endswith("num_batches_tracked")}
    try:
        module.load_state_dict(state | read_state_of(module, file))
    except (ContractError, RuntimeError) as error:
        raise ConfigError(
            f"motion.raft.weights: {file} does not match RAFT {variant}: {error}; choose the "
            f"checkpoint's variant, or {_REMEDY}"
        ) from error
    licence = _LICENCES["local" if path else "ptlflow"]
    digest = file_digest(file)
    return json.dumps({"licence": licence, "name": file.name, "sha256": digest})


def published_checkpoint(variant: str) -> Path:
    """Return the path of ptlflow's checkpoint in torch's cache, downloading it if needed."""
    model = import_ptlflow().get_model_reference(MODELS[variant])
    # Trained on FlyingChairs and FlyingThings3D.
    url = str(model.pretrained_checkpoints["things"])
    file = Path(torch.hub.get_dir()) / "checkpoints" / url.rsplit("/", 1)[1]
    if file.is_file():
        return file
    # The file name contains a prefix of the file's SHA-256.
    digest = re.search(r"-([0-9a-f]{8,})\.", file.name)
    previous_timeout = socket.getdefaulttimeout()
    socket.setdefaulttimeout(DOWNLOAD_SECONDS)
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        prefix = digest[1] if digest else None
        torch.hub.download_url_to_file(url, str(file), hash_prefix=prefix, progress=False)
    except (OSError, RuntimeError) as error:
        raise ConfigError(
            f"RAFT {variant} has no weights: motion.raft.weights is null, {file} is missing and "
            f"{url} could not be downloaded ({error}); {_REMEDY}"
        ) from error
    finally:
        socket.setdefaulttimeout(previous_timeout)
    return file


class _Encoded(NamedTuple):
    image: Tensor
    features: Tensor


class RaftFlow:
    """Streaming RAFT inference on the frames of a video.

    Jobs use float32. `make bench` compares it with float16, the official code's mixed precision.
    """

    def __init__(
        self,
        network: RaftNetwork,
        parameters: RaftParameters,
        device: torch.device,
        precision: Precision = "float32",
    ) -> None:
        self._network, self._parameters, self._device = network, parameters, device
        self._precision = prepare_network(network.module, device, precision, is_brief=True)

    def stream(self, frames: Iterable[FrameArray], offset: int = 1) -> Iterator[FlowArray]:
        """Yield the flow from each frame t to frame t + `offset`, in order.

        With a negative offset the first field is that of t = -offset. At most
        ``abs(offset) + batch_pairs`` frames are in memory.
        """
        recent: deque[_Encoded] = deque(maxlen=abs(offset))
        remaining, num_pairs = iter(frames), 1
        while block := list(itertools.islice(remaining, num_pairs)):
            # The batch size depends on the frame size, known once the first frame is read.
            num_pairs = self._batch_size(block[0].shape)
            pairs = []
            for current in self._encoded(block):
                if len(recent) == abs(offset):
                    earlier = recent[0]
                    pairs.append((current, earlier) if offset < 0 else (earlier, current))
                recent.append(current)
            if pairs:
                yield from self._flows(pairs, (block[0].shape[0], block[0].shape[1]))

    def _batch_size(self, shape: tuple[int, ...]) -> int:
        height, width = _input_size((shape[0], shape[1]), self._parameters.short_side_px)
        left, right, top, bottom = padding_of(height, width)
        pair_shape = 2, 3, top + height + bottom, left + width + right
        wanted = pairs_at_a_time(self._parameters, shape, self._device.type)
        return min(wanted, inference_batch_size(self._network, pair_shape))

    def _encoded(self, frames: Sequence[FrameArray]) -> list[_Encoded]:
        height, width, _ = frames[0].shape
        size = _input_size((height, width), self._parameters.short_side_px)
        small = np.stack([resized(frame, *size) for frame in frames])
        with torch.inference_mode(), arithmetic(self._precision, self._device):
            images = torch.from_numpy(small).to(self._device).permute(0, 3, 1, 2).float()
            images = 2 * (images / 255) - 1
            padding = padding_of(images.shape[-2], images.shape[-1])
            images = functional.pad(images, padding, mode="replicate")
            return list(map(_Encoded, images, self._network.module.fnet(images), strict=True))

    def _flows(
        self, pairs: Sequence[tuple[_Encoded, _Encoded]], size: tuple[int, int]
    ) -> list[FlowArray]:
        with torch.inference_mode(), arithmetic(self._precision, self._device):
            first = torch.stack([pair[0].features for pair in pairs])
            second = torch.stack([pair[1].features for pair in pairs])
            context = self._network.module.cnet(torch.stack([pair[0].image for pair in pairs]))
            flows = self._network.flow(first, second, context, self._parameters.num_updates)
            height, width = _input_size(size, self._parameters.short_side_px)
            left, _, top, _ = padding_of(height, width)
            cropped = flows[..., top : top + height, left : left + width].float().cpu().numpy()
        return [_scaled(flow, size) for flow in cropped]


def build_raft(parameters: RaftParameters, device: torch.device) -> tuple[RaftFlow, str]:
    """Return trained RAFT and the JSON record of its weights; see `load_weights`."""
    network = RaftNetwork(parameters.variant)
    record = load_weights(network.module, parameters.variant, parameters.weights)
    return RaftFlow(network, parameters, device), record


def pairs_at_a_time(parameters: RaftParameters, shape: tuple[int, ...], device: str) -> int:
    """Return the batch size for frames (H, W, 3); on a GPU, `batch_pairs` 1 means automatic.

    >>> [pairs_at_a_time(RaftParameters(), (side, 2 * side, 3), "cuda") for side in (240, 480, 960)]
    [16, 5, 1]
    """
    if parameters.batch_pairs > 1 or device != "cuda":
        return parameters.batch_pairs
    height, width = _input_size((shape[0], shape[1]), parameters.short_side_px)
    cells = -(-height // STRIDE_PX) * -(-width // STRIDE_PX)
    return max(1, min(GPU_PAIRS, GPU_CORRELATIONS // cells**2))


def padding_of(height: int, width: int) -> tuple[int, int, int, int]:
    """Return the (left, right, top, bottom) padding of an image, in px.

    >>> padding_of(256, 341)
    (1, 2, 0, 0)
    >>> padding_of(8, 130)
    (3, 3, 60, 60)
    """
    missing = [
        max(-(-side // STRIDE_PX) * STRIDE_PX, MIN_SIDE_PX) - side for side in (height, width)
    ]
    top, left = missing[0] // 2, missing[1] // 2
    return left, missing[1] - left, top, missing[0] - top


def _input_size(size: tuple[int, int], short_side_px: int | None) -> tuple[int, int]:
    return size if short_side_px is None else short_side_size(*size, short_side_px)


def _scaled(flow: FlowArray, size: tuple[int, int]) -> FlowArray:
    """Resize a flow field to `size` and scale its vectors accordingly."""
    height, width = flow.shape[1:]
    if (height, width) == size:
        return np.ascontiguousarray(flow)
    factors = (size[1] / width, size[0] / height)
    planes = [
        cv2.resize(plane, size[::-1], interpolation=cv2.INTER_LINEAR) * np.float32(factor)
        for plane, factor in zip(flow, factors, strict=True)
    ]
    return np.stack(planes).astype(np.float32)
