"""`batch.png`: the first clips that a training's network gets, after all augmentation."""

from contextlib import ExitStack
from pathlib import Path

import cv2
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor, nn

from pipelines.io.atomic import write_bytes
from pipelines.papers.training.tasks import Batch, Task
from pipelines.settings.clips import ClipConfig

FILE_NAME = "batch.png"
MAX_CLIPS, MAX_FRAMES, SIDE_PX, TITLE_PX = 6, 8, 96, 24
MODALITIES = ("rgb", "flow", "edges", "motion")


def draw_next_batch(task: Task, config: ClipConfig, folder: Path) -> None:
    """Write the figure during the task's next forward pass."""
    hooks, shown = ExitStack(), dict[str, Tensor]()

    def keep_input(backbone: nn.Module, arguments: tuple[Tensor, ...], output: Tensor) -> None:
        # Skip passes without gradients, which fill a memory bank or compute targets.
        if arguments and torch.is_grad_enabled() and not arguments[0].is_meta:
            shown.setdefault(task.modality, arguments[0])

    def draw(module: nn.Module, arguments: tuple[Batch], output: object) -> None:
        hooks.close()
        batch = arguments[0]
        # If the network got one clip per video, the batch's other modalities match row by row.
        has_one_clip = len(shown.get(task.modality, ())) == len(batch["video_id"])
        for name in MODALITIES:
            if name in batch:
                is_cut = has_one_clip and batch[name].ndim == 6
                shown.setdefault(name, batch[name][:, 0] if is_cut else batch[name])
        if panels := [_panel(name, clips.flatten(0, -5), config) for name, clips in shown.items()]:
            image = cv2.cvtColor(np.vstack(panels), cv2.COLOR_RGB2BGR)
            write_bytes(folder / FILE_NAME, cv2.imencode(".png", image)[1].tobytes())
        shown.clear()

    if backbone := getattr(task.model, "backbone", None):
        hooks.enter_context(backbone.observed(keep_input))
        hooks.enter_context(task.register_forward_hook(draw))


def _panel(name: str, clips: Tensor, config: ClipConfig) -> NDArray[np.uint8]:
    """Draw clips (N, C, T, H, W), one per row, below their name and shape."""
    step = -(-clips.shape[2] // MAX_FRAMES)
    values = clips[:MAX_CLIPS, :, ::step].detach().float().cpu().movedim(1, -1).nan_to_num()
    if name == "rgb":
        values = values * torch.tensor(config.rgb_std) + torch.tensor(config.rgb_mean)
    else:
        values = values / values.abs().max().clamp(min=1e-6)
    if values.shape[-1] == 2:  # Rightward flow adds red to grey, and downward flow green.
        values = (nn.functional.pad(values, (0, 1)) + 1) / 2
    levels = (255 * values.expand(-1, -1, -1, -1, 3).clamp(0, 1)).round().byte().numpy()
    cell = SIDE_PX + 2
    panel = np.full((TITLE_PX + len(levels) * cell, MAX_FRAMES * cell, 3), 255, np.uint8)
    for row, column in np.ndindex(levels.shape[:2]):
        top, left = TITLE_PX + row * cell, column * cell
        frame = cv2.resize(levels[row, column], (SIDE_PX,) * 2, interpolation=cv2.INTER_AREA)
        panel[top : top + SIDE_PX, left : left + SIDE_PX] = frame
    title = f"{name} {tuple(clips.shape)}" + (f", one frame in {step}" if step > 1 else "")
    cv2.putText(panel, title, (2, 17), cv2.FONT_HERSHEY_SIMPLEX, 0.5, (0, 0, 0), 1, cv2.LINE_AA)
    return panel
