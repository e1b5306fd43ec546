"""A user's `nn.Module` as a backbone; docs/own_code.md describes its optional attributes."""

import inspect
from annotationlib import Format
from collections.abc import Iterable
from typing import Any

import torch
from torch import Tensor, nn

from pipelines.io import code_loading
from pipelines.io.errors import ConfigError, check_one_of
from pipelines.models import inspection
from pipelines.models.stages import RGB_CHANNELS, Backbone
from pipelines.settings.clips import ClipConfig

STATE_THE_MAP = "give the network a method forward_map(clips) that returns (N, D, T', H', W')"


def _keep_weights(layer: nn.Module, generator: torch.Generator) -> None:
    """Leave a layer as its builder has initialised it."""


class OwnBackbone(Backbone):
    """Wrapper of a network from clips (N, C, T, H, W) to features (N, D) or (N, D, T', H', W').

    Attributes:
        stage_layers: The names of each stage's modules.
        map_layer: The layer that makes the last feature map, or else why none does.
    """

    def __init__(self, network: nn.Module, clips: Tensor) -> None:
        """Inspect a network on two clips that differ clearly."""
        super().__init__({}, 0, _keep_weights)
        self.network = network
        frozen = {weight for weight in network.parameters() if not weight.requires_grad}
        self.frozen_weights = tuple(n for n, weight in self.named_parameters() if weight in frozen)
        # `from_pretrained` puts all layers in evaluation mode. Only frozen layers keep that mode.
        self._frozen_layers = [
            name
            for name, layer in network.named_modules()
            if not layer.training
            and [*layer.parameters()]
            and frozen.issuperset(layer.parameters())
        ]
        run = inspection.trace(network.eval(), clips)
        self.num_features = _features(run.output, clips).shape[1]
        self.map_layer = inspection.find_map(network, run)
        self._has_any_map = any(inspection.is_map(call.output_shape) for call in run.calls)
        if self._states_map:
            with torch.no_grad():
                self.forward_map(clips)
        stated = getattr(network, "stage_names", None)
        stages = _checked(network, stated) if stated else inspection.find_stages(network, run)
        self.stage_names = ("stem", *(f"layer{number}" for number in range(1, len(stages))))
        self.stage_layers = dict(zip(self.stage_names, stages, strict=True))
        loose_weights = inspection.place_loose_weights(network, run, stages)
        self._loose_weights = dict(zip(self.stage_names, loose_weights, strict=True))
        self.train()

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - any attribute
        """Let an objective reach the network's own attributes, such as `config`."""
        try:
            return super().__getattr__(name)
        except AttributeError:
            if name.startswith("_") or name == "network":
                raise
            return getattr(self.network, name)

    def __setattr__(self, name: str, value: Any) -> None:  # noqa: ANN401 - any attribute
        """Let an objective set the network's own attributes, as in `backbone.mask_ratio = 0.9`."""
        is_built = "_loose_weights" in vars(self)
        is_ours = name.startswith("_") or name in (*vars(self), "network", *dir(type(self)))
        if is_built and not is_ours and hasattr(self.network, name):
            setattr(self.network, name, value)
        else:
            super().__setattr__(name, value)

    def train(self, mode: bool = True) -> OwnBackbone:
        super().train(mode)
        for name in self._frozen_layers:
            layer = self.network.get_submodule(name)
            if not any(weight.requires_grad for weight in layer.parameters()):
                layer.eval()
        return self

    def stage(self, name: str) -> nn.Module:
        """Return a container with a stage's modules and its weights outside those modules."""
        modules = nn.ModuleList(map(self.network.get_submodule, self.stage_layers[name]))
        weights = map(self.network.get_parameter, self._loose_weights[name])
        return modules.append(nn.ParameterList(weights))

    def forward(self, clips: Tensor, *args: object, **kwargs: object) -> Tensor:
        """Return features (N, D); with further arguments, such as a mask, also other outputs."""
        output = self.network(clips, *args, **kwargs)
        if (args or kwargs) and not _is_features(output, clips):
            return output
        return _features(output, clips)

    @property
    def _states_map(self) -> bool:
        return hasattr(self.network, "forward_map")

    def forward_map(self, clips: Tensor, *args: object, **kwargs: object) -> Tensor:
        """Return the last feature map; if the network has none, its features as (N, D, 1, 1, 1)."""
        if self._states_map:
            method = self.network.forward_map
            assert callable(method)
            feature_map = method(clips, *args, **kwargs)
            if not _is_features(feature_map, clips) or feature_map.ndim != 5:
                expected = f"expected (N, D, T', H', W') for the clips {tuple(clips.shape)}"
                raise code_loading.error_at(method, f"{expected}, found {_described(feature_map)}")
            for hook in self._map_hooks:
                hook(self, (clips,), feature_map)
            return feature_map
        if not self._has_any_map:
            return self(clips, *args, **kwargs)[:, :, None, None, None]
        self.check_map("forward_map")
        assert isinstance(self.map_layer, inspection.MapLayer)
        outputs: list[Tensor] = []
        layer = self.network.get_submodule(self.map_layer.name)
        with layer.register_forward_hook(lambda *call: outputs.append(call[-1])):
            self(clips, *args, **kwargs)
        return outputs[-1].movedim(self.map_layer.channel_axis, 1)

    def check_map(self, purpose: str, alternative: str = "") -> None:
        if isinstance(self.map_layer, str) and not self._states_map:
            raise ConfigError(
                f"{purpose} needs the backbone's last feature map, but {self.map_layer}; "
                f"{STATE_THE_MAP}{alternative and ', or '}{alternative}"
            )

    def last_layer(self) -> nn.Module:
        layer = self.map_layer
        if isinstance(layer, str) or layer.channel_axis != 1:
            reason = layer if isinstance(layer, str) else f"{layer.name} has another layout"
            raise ConfigError(
                f"Grad-CAM needs a layer that returns the last feature map, but {reason}; let the "
                "network return its map (N, D, T', H', W') instead of pooling it"
            )
        return self.network.get_submodule(layer.name)


def _is_features(output: object, clips: Tensor) -> bool:
    return (
        isinstance(output, Tensor) and output.ndim in (2, 5) and output.shape[0] == clips.shape[0]
    )


def _described(output: object) -> object:
    return tuple(output.shape) if isinstance(output, Tensor) else type(output).__name__


def _features(output: Tensor, clips: Tensor) -> Tensor:
    if not _is_features(output, clips):
        raise ConfigError(
            f"expected features (N, D) or a feature map (N, D, T, H, W) for the clips "
            f"{tuple(clips.shape)}, found {_described(output)}; return one row per clip",
        )
    return output if output.ndim == 2 else output.mean(dim=(2, 3, 4))


def _checked(network: nn.Module, stage_names: Iterable[str | Iterable[str]]) -> list[list[str]]:
    """Validate a network's `stage_names`, and return each stage as a list of submodule names."""
    stages = [[stage] if isinstance(stage, str) else [*stage] for stage in stage_names]
    submodules = dict(network.named_modules(remove_duplicate=False))
    for stage in stages:
        for name in stage:
            check_one_of("stage_names", name, submodules)
    return stages


def build_own_backbone(reference: str, in_channels: int) -> Backbone:
    """Build a user's network. It gets `in_channels` if it accepts that or the input is not RGB."""
    builder = code_loading.load(reference)
    parameters = inspect.signature(builder, annotation_format=Format.FORWARDREF).parameters
    is_told = in_channels != RGB_CHANNELS or "in_channels" in parameters
    network = code_loading.call(builder, **({"in_channels": in_channels} if is_told else {}))
    if not isinstance(network, nn.Module):
        raise code_loading.error_at(
            builder, f"expected an nn.Module, found {type(network).__name__}"
        )
    default = ClipConfig().num_frames, ClipConfig().crop_px
    num_frames, side_px = code_loading.allowed[reference].clip_shape or default
    try:
        return OwnBackbone(network, example_clips(in_channels, num_frames, side_px))
    except ConfigError as error:
        place = network.forward if inspect.isclass(builder) else builder
        raise code_loading.error_at(place, str(error)) from None


def example_clips(num_channels: int, num_frames: int, side_px: int) -> Tensor:
    """Return two clips of noise in different colours, whose features differ even after pooling."""
    noise = torch.randn(2, num_channels, num_frames, side_px, side_px)
    return noise + 2 * torch.randn(2, num_channels, 1, 1, 1)
