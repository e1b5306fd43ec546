import msgspec
import numpy as np
import pytest
import torch
from torch.utils.data import default_collate

from pipelines.features.clips.augment import clip_generators, draw_clip_colours, normalise_clips
from pipelines.features.clips.colour import (
    BRIGHTNESS,
    CONTRAST,
    HUE,
    HUE_PERIOD,
    NO_STEP,
    SATURATION,
    chained,
    draw_colours,
    recoloured_batched,
    recoloured_per_frame,
)
from pipelines.settings.clips import ClipConfig, ColourConfig
from tests.literal_mosi import ADJUST, literal_jitters

STRONG = ColourConfig(
    brightness=0.5,
    contrast=0.5,
    saturation=0.5,
    hue=0.25,
    probability=1.0,
    grey_probability=0.3,
    grey_first=True,
)
MEAN, STD = (0.4, 0.5, 0.6), (0.2, 0.25, 0.3)
CLIPS = ClipConfig(rgb_mean=MEAN, rgb_std=STD)
both_implementations = pytest.mark.parametrize("change", [recoloured_per_frame, recoloured_batched])


def pictures(count=6, size=(5, 7)):
    """Random frames, one of them grey, one with equal channels in pairs, one black."""
    frames = torch.from_numpy(
        np.random.default_rng(0).integers(0, 256, (count, 3, *size), np.uint8)
    )
    frames[0] = frames[0, :1]
    frames[1, 1] = frames[1, 0]
    frames[-1] = 0
    return frames


def config(**changes):
    return msgspec.structs.replace(STRONG, **changes)


def one_by_one(frames, *jitters):
    """The literal loop: each frame's jitters in turn, then the normalisation. (F, 3, H, W)."""
    results = list(frames / 255)
    for of_frames in jitters:
        results = [jitter(frame) for jitter, frame in zip(of_frames, results, strict=True)]
    mean, std = torch.tensor([MEAN, STD])[:, :, None, None]
    return (torch.stack(results) - mean) / std


def in_two_clips(change, frames, colours):
    """Jitter frames (F, 3, H, W) by their `colours` (F, K, 2), as a batch of two clips."""
    clips, steps = frames.unflatten(0, (2, -1)), torch.from_numpy(colours).unflatten(0, (2, -1))
    return change(clips, steps, MEAN, STD).transpose(1, 2).flatten(0, 1)


@both_implementations
@pytest.mark.parametrize(
    ("name", "code", "amounts"),
    [
        ("brightness", BRIGHTNESS, [0.0, 0.5, 1.0, 1.3, 1.7, 3.0]),
        ("contrast", CONTRAST, [0.0, 0.5, 1.0, 1.3, 1.7, 3.0]),
        ("saturation", SATURATION, [0.0, 0.5, 1.0, 1.3, 1.7, 3.0]),
        ("hue", HUE, [-0.5, -0.31, 0.0, 0.1, 0.25, 0.5]),
    ],
)
def test_each_operation_is_torchvisions(change, name, code, amounts):
    frames, colours = pictures(), np.full((1, 6, HUE_PERIOD, 2), NO_STEP, np.float32)
    colours[0, :, -1 if code == HUE else 0] = [(code, amount) for amount in amounts]

    adjusted = change(frames[None], torch.from_numpy(colours), (0, 0, 0), (1, 1, 1))

    expected = [ADJUST[name](f, a) for f, a in zip(frames / 255, amounts, strict=True)]
    torch.testing.assert_close(adjusted[0], torch.stack(expected, dim=1), atol=2e-6, rtol=0)


@both_implementations
@pytest.mark.parametrize("grey_first", [True, False])
@pytest.mark.parametrize("hue", [0.0, 0.25])
def test_all_orders_are_what_the_loop_gives(change, grey_first, hue):
    # Strong enough for a factor below zero, which is cut.
    settings = config(brightness=1.2, hue=hue, grey_first=grey_first, grey_probability=0.5)
    frames, jitters = pictures(400), literal_jitters(np.random.default_rng(1), settings, 400)
    assert len({(*jitter.amounts, jitter.is_grey) for jitter in jitters}) == 24 * 2

    found = in_two_clips(change, frames, draw_colours(np.random.default_rng(1), settings, 400))

    torch.testing.assert_close(found, one_by_one(frames, jitters), atol=3e-5, rtol=0)


@both_implementations
@pytest.mark.parametrize("first_hue", [0.0, 0.25])
@pytest.mark.parametrize("second_hue", [0.0, 0.4])
def test_chained_jitters_apply_one_after_the_other(change, first_hue, second_hue):
    frames = pictures(40)
    configs = config(hue=first_hue), config(hue=second_hue, grey_first=False, probability=0.7)
    colours, jitters = (
        [draw(np.random.default_rng(seed), one, 40) for seed, one in enumerate(configs)]
        for draw in (draw_colours, literal_jitters)
    )

    found = in_two_clips(change, frames, chained(*colours))

    torch.testing.assert_close(found, one_by_one(frames, *jitters), atol=5e-5, rtol=0)


@both_implementations
def test_one_jitter_per_clip_applies_to_all_its_frames(change):
    clips = pictures(12).unflatten(0, (3, 4))
    colours = torch.from_numpy(draw_colours(np.random.default_rng(0), STRONG, 3))[:, None]

    found = change(clips, colours, MEAN, STD)

    torch.testing.assert_close(found, change(clips, colours.repeat(1, 4, 1, 1), MEAN, STD))


def items(of_clips, of_recipe):
    """Three videos of two clips of four frames, with their jitters."""
    videos = pictures(24).unflatten(0, (3, 2, 4)).transpose(2, 3).contiguous()
    samples = zip(videos, (7, 2**63 - 1, 9), (0, 1, 1), strict=True)
    raw = [{"rgb": rgb, "seed": seed, "index": index} for rgb, seed, index in samples]
    return [item | draw_clip_colours(of_clips, of_recipe, item) for item in raw]


@pytest.mark.parametrize("of_clips", [None, STRONG])
@pytest.mark.parametrize("of_recipe", [None, config(grey_first=False)])
def test_every_clip_of_a_batch_is_jittered_on_its_own_then_normalised(of_clips, of_recipe):
    videos = items(of_clips, of_recipe)

    found = normalise_clips(default_collate(videos), CLIPS)

    assert "colours" not in found
    for item, clips in zip(videos, found["rgb"], strict=True):
        for number, clip in enumerate(clips):
            jitters = []
            if of_clips:
                rng = np.random.default_rng(item["seed"])
                jitters.append(literal_jitters(rng, of_clips, 2)[number])
            if of_recipe:
                rng = np.random.default_rng([item["seed"] + number, item["index"], 3])
                jitters += literal_jitters(rng, of_recipe, 1)
            frames = item["rgb"][number].transpose(0, 1)
            expected = one_by_one(frames, *([jitter] * 4 for jitter in jitters))
            torch.testing.assert_close(clip.transpose(0, 1), expected, atol=5e-5, rtol=0)


def test_a_clip_depends_on_its_own_seed_alone():
    videos = items(STRONG, STRONG)

    whole = normalise_clips(default_collate(videos), CLIPS)["rgb"]

    assert torch.equal(
        whole, torch.stack([normalise_clips(video, CLIPS)["rgb"] for video in videos])
    )


def test_every_clip_has_a_stream_of_its_own():
    videos = [{"rgb": torch.zeros(3), "seed": 50, "index": index} for index in (7, 4)]

    rngs = [rng for item in videos for stream in (1, 2) for rng in clip_generators(item, stream)]

    assert len({rng.random() for rng in rngs}) == 12
