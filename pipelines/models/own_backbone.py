"""A user's `nn.Module` as a backbone. A forward pass reveals its feature size and its stages."""

import inspect
from collections.abc import Sequence
from contextlib import ExitStack

import torch
from torch import Tensor, nn

from pipelines.io import code_loading
from pipelines.io.errors import ConfigError
from pipelines.models.stages import RGB_CHANNELS, Backbone
from pipelines.settings.clips import ClipConfig

# With fewer children, such as `features` alone, the largest is replaced by its own children.
MIN_STAGES = 3


def _keep_weights(layer: nn.Module, generator: torch.Generator) -> None:
    """Leave a layer as its builder has initialised it."""


class OwnBackbone(Backbone):
    """Wrapper of a network from clips (N, C, T, H, W) to features (N, D) or (N, D, T', H', W')."""

    def __init__(self, network: nn.Module, clips: Tensor) -> None:
        super().__init__({}, 0, _keep_weights)
        self.network = network
        names = {module: name for name, module in network.named_modules()}
        shapes: dict[str, Sequence[int]] = {}  # Of each module's output, in the order of execution.

        def record(module: nn.Module, arguments: object, output: object) -> None:
            shapes[names[module]] = output.shape if isinstance(output, Tensor) else ()

        with torch.no_grad(), ExitStack() as hooks:
            for module in names:
                hooks.enter_context(module.register_forward_hook(record))
            self.num_features = self.eval()(clips).shape[1]
        self.train()
        maps = [name for name, shape in shapes.items() if len(shape) == 5 and max(shape[2:]) > 1]
        # The last module before global pooling; "" is the network itself.
        self.map_layer = maps[-1] if maps else ""
        # A transformer's maps can be (N, T, H, W, D).
        self._is_channels_last = bool(maps) and (
            shapes[self.map_layer][-1] == self.num_features != shapes[self.map_layer][1]
        )
        self.layers = {
            f"layer{number}" if number else "stem": group
            for number, group in enumerate(_stages(network, [*shapes]))
        }
        self.stage_names = tuple(self.layers)

    def stage(self, name: str) -> nn.Module:
        """Return a view of a stage's modules. Weights outside all stages belong to the stem."""
        modules = nn.ModuleList(map(self.network.get_submodule, self.layers[name]))
        if name == "stem":
            later = {
                weight for key in self.stage_names[1:] for weight in self.stage(key).parameters()
            }
            modules.append(nn.ParameterList(w for w in self.parameters() if w not in later))
        return modules

    def forward(self, clips: Tensor) -> Tensor:
        output = self.network(clips)
        has_features = isinstance(output, Tensor) and output.ndim in (2, 5)
        if not has_features or output.shape[0] != clips.shape[0]:
            shape = tuple(output.shape) if isinstance(output, Tensor) else type(output).__name__
            raise ConfigError(
                f"expected features (N, D) or a feature map (N, D, T, H, W) for the clips "
                f"{tuple(clips.shape)}, found {shape}; return one row per clip",
            )
        return output if output.ndim == 2 else output.mean(dim=(2, 3, 4))

    def forward_map(self, clips: Tensor) -> Tensor:
        """Return the last feature map; if the network has none, its features as (N, D, 1, 1, 1)."""
        outputs: list[Tensor] = []
        with self.last_layer().register_forward_hook(lambda *call: outputs.append(call[-1])):
            features = self(clips)
        if outputs[-1].ndim != 5:
            return features[:, :, None, None, None]
        return outputs[-1].movedim(-1, 1) if self._is_channels_last else outputs[-1]

    def last_layer(self) -> nn.Module:
        return self.network.get_submodule(self.map_layer)


def _stages(network: nn.Module, executed: Sequence[str]) -> list[list[str]]:
    """Return the names of each stage's modules: a child with weights, and the layers after it."""

    def position(name: str) -> int:
        inside = (i for i, other in enumerate(executed) if f"{other}.".startswith(f"{name}."))
        return next(inside, -1)

    def children(parent: str) -> list[str]:
        names = []
        for key, child in network.get_submodule(parent).named_children():
            name = f"{parent}.{key}" if parent else key
            names += children(name) if isinstance(child, nn.ModuleList | nn.ModuleDict) else [name]
        return sorted((name for name in names if position(name) >= 0), key=position)

    def num_weights(name: str) -> int:
        # Normalisation layers have only vectors, and so join the preceding stage.
        weights = network.get_submodule(name).parameters()
        return sum(weight.numel() for weight in weights if weight.ndim > 1)

    names = [""]
    while sum(num_weights(name) > 0 for name in names) < MIN_STAGES:
        if not (divisible := [name for name in names if children(name)]):
            break
        index = names.index(max(divisible, key=num_weights))
        names[index : index + 1] = children(names[index])
    stages: list[list[str]] = [[]]
    for name in names:
        if num_weights(name) and any(map(num_weights, stages[-1])):
            stages.append([])
        stages[-1].append(name)
    return stages


def build_own_backbone(reference: str, in_channels: int) -> Backbone:
    """Build allowed code. It gets `in_channels` if it takes that, or if the input is not RGB."""
    builder = code_loading.load(reference)
    is_told = in_channels != RGB_CHANNELS or "in_channels" in inspect.signature(builder).parameters
    network = code_loading.call(builder, **({"in_channels": in_channels} if is_told else {}))
    if not isinstance(network, nn.Module):
        raise code_loading.error_at(
            builder, f"expected an nn.Module, found {type(network).__name__}"
        )
    default = ClipConfig().num_frames, ClipConfig().crop_px
    num_frames, side_px = code_loading.allowed[reference].clip_shape or default
    try:
        return OwnBackbone(network, torch.randn(2, in_channels, num_frames, side_px, side_px))
    except ConfigError as error:
        place = network.forward if inspect.isclass(builder) else builder
        raise code_loading.error_at(place, str(error)) from None
