import msgspec
import numpy as np
import pytest
import torch
from torchvision.transforms import functional

from pipelines.features.clips.colour import (
    IDENTITY,
    OPERATIONS,
    ORDERS,
    ClipColours,
    adjust_brightness,
    adjust_contrast,
    adjust_hue,
    adjust_saturation,
    draw_colours,
    network_input,
    recoloured,
    recoloured_batched,
    recoloured_per_frame,
)
from pipelines.settings.clips import ColourConfig

STRONG = ColourConfig(
    brightness=0.5,
    contrast=0.5,
    saturation=0.5,
    hue=0.25,
    probability=1.0,
    grey_probability=0.3,
    grey_first=True,
)
TORCHVISION = {
    "brightness": functional.adjust_brightness,
    "contrast": functional.adjust_contrast,
    "saturation": functional.adjust_saturation,
    "hue": functional.adjust_hue,
}


def pictures(count=6, size=(5, 7)):
    """Random frames, one of them grey, one with equal channels in pairs, one black."""
    frames = torch.from_numpy(np.random.default_rng(0).random((count, 3, *size), np.float32))
    frames[0] = frames[0, :1]
    frames[1, 1] = frames[1, 0]
    frames[-1] = 0
    return frames


def config(**changes):
    return msgspec.structs.replace(STRONG, **changes)


def one_by_one(frames, colours, grey_first):
    """The literal loop: torchvision's operations, frame by frame, in the row's order."""
    results = []
    for row, frame in enumerate(frames):
        if grey_first and colours.is_grey[row]:
            frame = functional.rgb_to_grayscale(frame, 3)
        for operation in ORDERS[colours.order[row]]:
            name = OPERATIONS[operation]
            frame = TORCHVISION[name](frame, float(getattr(colours, name)[row]))
        if not grey_first and colours.is_grey[row]:
            frame = functional.rgb_to_grayscale(frame, 3)
        results.append(frame)
    return torch.stack(results)


@pytest.mark.parametrize(
    ("name", "ours", "amounts"),
    [
        ("brightness", adjust_brightness, [0.0, 0.5, 1.0, 1.3, 1.7, 3.0]),
        ("contrast", adjust_contrast, [0.0, 0.5, 1.0, 1.3, 1.7, 3.0]),
        ("saturation", adjust_saturation, [0.0, 0.5, 1.0, 1.3, 1.7, 3.0]),
        ("hue", adjust_hue, [-0.5, -0.31, 0.0, 0.1, 0.25, 0.5]),
    ],
)
def test_each_operation_is_torchvisions(name, ours, amounts):
    frames = pictures()
    found = frames.clone()

    ours(found, torch.tensor(amounts))

    expected = [TORCHVISION[name](f, a) for f, a in zip(frames, amounts, strict=True)]
    torch.testing.assert_close(found, torch.stack(expected), atol=2e-6, rtol=0)


@pytest.mark.slow
@pytest.mark.parametrize("change", [recoloured_per_frame, recoloured_batched])
@pytest.mark.parametrize("grey_first", [True, False])
def test_a_batch_is_what_the_loop_gives(change, grey_first):
    frames = pictures(30)
    colours = draw_colours([np.random.default_rng(1)], STRONG, 30)
    assert len(set(colours.order.tolist())) > 10
    assert 0 < colours.is_grey.sum() < 30

    clips = frames.reshape(2, 15, *frames.shape[1:])

    found = change(clips, colours, grey_first, MEAN, STD)

    mean, std = MOMENTS
    expected = one_by_one(frames, colours, grey_first).reshape(clips.shape).transpose(1, 2)
    torch.testing.assert_close(found, (expected - mean) / std, atol=3e-5, rtol=0)


def test_rows_are_those_of_one_draw_after_the_other():
    # Strong enough for a factor below zero, which is cut.
    strong, rng = config(brightness=1.5), np.random.default_rng(8)
    found = draw_colours([np.random.default_rng(8)], strong, 500)

    is_jittered = rng.random(500) < strong.probability
    for name in OPERATIONS:
        strength, neutral = getattr(strong, name), IDENTITY[name]
        low = -strength if name == "hue" else max(0.0, 1 - strength)
        drawn = rng.uniform(low, neutral + strength, 500)
        expected = np.where(is_jittered, drawn, neutral).astype(np.float32)
        assert np.array_equal(getattr(found, name), expected), name
    assert np.array_equal(found.order, rng.integers(0, 24, 500))
    assert np.array_equal(found.is_grey, rng.random(500) < strong.grey_probability)


MEAN, STD = (0.4, 0.5, 0.6), (0.2, 0.25, 0.3)
MOMENTS = torch.tensor([MEAN, STD])[:, :, None, None, None]


def some_clips():
    return torch.rand(3, 3, 4, 5, 5, generator=torch.Generator().manual_seed(0))


@pytest.mark.slow
def test_every_frame_of_a_clip_gets_the_same_colours():
    mean, std = MOMENTS
    clips, seeds = some_clips(), [[7, 0], [7, 1], [8, 0]]
    brightness = config(contrast=0.0, saturation=0.0, hue=0.0, grey_probability=0.0)

    found = ClipColours(brightness, MEAN, STD)((clips - mean) / std, seeds) * std + mean

    factors = []
    for clip, seed in enumerate(seeds):
        drawn = draw_colours([np.random.default_rng([*seed, 3])], brightness, 1)
        factor = torch.from_numpy(drawn.brightness)
        expected = (clips[clip] * factor).clamp(0, 1)
        assert torch.allclose(found[clip], expected, atol=1e-5)
        factors.append(float(factor))
    assert len(set(factors)) == 3


def test_a_clip_depends_on_its_own_seed_alone():
    clips, jitter = some_clips(), ClipColours(STRONG, MEAN, STD)
    seeds = [[5, 0], [-6, 1], [7, 2]]

    whole = jitter(clips, seeds)
    single = torch.cat([jitter(clips[n : n + 1], seeds[n : n + 1]) for n in range(3)])

    assert torch.equal(whole, single)


@pytest.mark.slow
def test_every_clip_of_a_batch_is_jittered_on_its_own_then_normalised():
    clips = torch.randint(0, 256, (5, 2, 3, 4, 9, 9), dtype=torch.uint8)

    found = network_input(clips, MEAN, STD, STRONG, range(5))

    rows = draw_colours([np.random.default_rng(seed) for seed in range(5)], STRONG, 2)
    values = clips.flatten(0, 1).transpose(1, 2) / 255
    expected = recoloured(values, rows.repeated(4), STRONG.grey_first)
    mean, std = MOMENTS
    assert torch.equal(found, ((expected - mean) / std).reshape(clips.shape))
