import json
from contextlib import suppress

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pipelines.io.errors import ConfigError
from pipelines.io.provenance import project_folder
from pipelines.settings.load import read_settings
from pipelines.settings.overrides import combined, parse_entry
from pipelines.settings.sections import at_path


def config(*entries):
    return combined(map(parse_entry, entries))


def load(*entries):
    return read_settings(config(*entries), project_folder() / "workflow")


@pytest.mark.slow
@pytest.mark.parametrize(
    "entries",
    [
        ["set=clips.stride=3", "set=frames.size=[64, 90]"],
        ["set=clips.stride=3 frames.size=[64, 90]"],
        ["set='frames.size=[64,90] clips.stride=3'"],
        ["clips.stride=1", "frames.size=[64, 90]", "clips.stride=3"],
        ["set={clips.stride: 3, frames.size: [64, 90]}"],
        ["set=[clips.stride=3, 'frames.size=[64, 90]']"],
        ["clips={stride: 3}", "set=clips={num_frames: 4} frames={size: [64, 90]}"],
        ["presets.smoke.clips.stride=3", "presets={smoke: {frames: {size: [64, 90]}}}"],
    ],
)
def test_overrides_add_up_in_every_spelling(entries):
    preset = load(*entries).presets["smoke"]

    assert (preset["clips"]["stride"], preset["frames"]["size"]) == (3, [64, 90])


@pytest.mark.parametrize(
    ("entry", "path", "value"),
    [
        ("set=compute.tensorboard=yes", "compute.tensorboard", True),
        ("limits={max_skipped_fraction: .5}", "limits.max_skipped_fraction", 0.5),
        ("targets={a: {dataset: null}}", "targets.a.dataset", None),
        ("datasets={a: {root: 2024_01}}", "datasets.a.root", "2024_01"),
        ("datasets.a.classes=[yes, no, 7]", "datasets.a.classes", ["yes", "no", 7]),
        ("datasets.a.classes=7", "datasets.a.classes", 7),
        ("set=datasets.a.root='my a=b' clips.stride=2", "datasets.a.root", "my a=b"),
        (r"datasets.a.root=C:\my clips", "datasets.a.root", r"C:\my clips"),
        ("set=looks=", "set.looks", ""),
        ('set=looks=""', "set.looks", ""),
    ],
)
def test_a_value_is_yaml_and_names_stay_text(entry, path, value):
    assert at_path(config(entry), path) == value


@pytest.mark.parametrize(
    ("entry", "named"),
    [
        ("mine.yaml", "--configfile"),
        ("results/a.csv", "outputs"),
        ("set=frames.size=[64,", "frames.size"),
        ("set=clips.strid=2", "clips.stride"),
        ("compuute.num_workers=2", "compute"),
        ("compute.workers=2", "num_workers"),
        ("set=5", "KEY=VALUE"),
        ("+compute=2", "compute"),
    ],
)
def test_a_wrong_override_gets_one_sentence(entry, named):
    with pytest.raises(ConfigError, match=named) as failure:
        load(entry)

    assert "\n" not in str(failure.value)


@pytest.mark.parametrize("key", ["clips.stride", "presets.modist.clips.stride"])
def test_only_a_preset_in_use_can_refuse_a_value(key):
    presets = load(f"{key}=3", "presets.modist_ava.clips.frame_size=300").presets

    assert presets["modist"]["clips"]["stride"] == 3
    with pytest.raises(ConfigError, match="modist_ava"):
        presets["modist_ava"]
    with pytest.raises(ConfigError, match="modist_ava"):
        presets.variant("modist_ava", {"clips.stride": 5})


def test_only_a_sweep_in_use_can_refuse_a_value():
    sweep = "{target: smoke, grids: {random: {validation.fraction: [0.5]}}}"

    trials = load(f"sweeps.tune={sweep}", "presets.smoke.clips.frame_size=96").trials

    with pytest.raises(ConfigError, match="frame_size"):
        trials["tune"]


def test_values_are_validated_together():
    presets = load("presets.smoke.frames.size=[26, 40]", "clips.crop_px=24").presets

    assert presets["smoke"]["frames"]["size"] == [26, 40]


SCALARS = st.none() | st.booleans() | st.integers() | st.text(" ab=,:#[]{}'")
VALUES = st.recursive(
    SCALARS, lambda inner: st.lists(inner) | st.dictionaries(st.text("ab ="), inner), max_leaves=5
)


@pytest.mark.slow
@settings(derandomize=True, deadline=None, max_examples=50)
@given(VALUES, VALUES)
def test_any_two_values_can_share_one_set(first, second):
    entry = f"set=a.x={json.dumps(first)} a.y={json.dumps(second)}"

    assert config(entry)["set"] == {"a.x": first, "a.y": second}


@settings(derandomize=True, deadline=None, max_examples=200)
@given(st.sampled_from(["", "set=", "set=a=", "compute="]), st.text("a1.=-:, []{}'\"!&*#?<\t\0"))
def test_any_text_gives_a_configuration_or_a_message(start, text):
    with suppress(ConfigError):
        assert isinstance(config(start + text)["set"], dict)
