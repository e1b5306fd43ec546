import pytest
import torch

from pipelines.models.tiny3d import FrameDifferences


@pytest.mark.parametrize("num_frames", [4, 5])
def test_every_second_frame_becomes_a_scaled_difference(num_frames):
    clips = torch.randn(2, 3, num_frames, 6, 6, generator=torch.Generator().manual_seed(0))

    paired = FrameDifferences()(clips)

    assert torch.equal(paired[:, :, ::2], clips[:, :, [0, 2]])
    for clip, output in zip(clips, paired, strict=True):
        differences = clip[:, [1, 3]] - clip[:, [0, 2]]
        expected = (differences / (2 * differences.abs().mean() + 0.02)).clamp(-2, 2)
        torch.testing.assert_close(output[:, 1::2], expected)


def test_a_static_clip_has_no_differences():
    assert not FrameDifferences()(torch.ones(1, 3, 4, 6, 6))[:, :, 1::2].any()


def test_the_clips_stay_unchanged_and_have_gradients_for_saliency_maps():
    clips = torch.randn(1, 3, 2, 2, 2, generator=torch.Generator().manual_seed(0)).double()
    given = clips.contiguous(memory_format=torch.channels_last_3d)

    FrameDifferences()(given)

    assert torch.equal(given, clips)
    assert torch.autograd.gradcheck(FrameDifferences(), clips.requires_grad_())
