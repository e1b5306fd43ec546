import pytest
import torch
from torch import nn

from pipelines.features.clips import inference
from pipelines.features.clips.inference import CPU_CLIPS, clip_outputs

SHAPE = 3, 2, 4, 4
BATCH_SIZE = 4


@pytest.fixture
def network(monkeypatch):
    monkeypatch.setattr(inference, "GPU_PIXELS", BATCH_SIZE * 2 * 4 * 4)
    torch.manual_seed(0)
    return nn.Sequential(nn.Conv3d(3, 5, 1), nn.AdaptiveAvgPool3d(1), nn.Flatten()).eval()


def videos(*counts, shape=SHAPE):
    generator = torch.Generator().manual_seed(0)
    return [torch.randn(count, *shape, generator=generator) for count in counts]


@pytest.mark.parametrize("counts", [(), (1,), (3, 2 * CPU_CLIPS + 1, 1, CPU_CLIPS)])
def test_every_video_gets_its_own_outputs_in_order(network, counts):
    clips = videos(*counts)
    items = [{"video_id": number, "flow": flow} for number, flow in enumerate(clips)]

    found = [*clip_outputs(network, items, modality="flow")]

    assert [item for item, _ in found] == [{"video_id": number} for number in range(len(counts))]
    torch.testing.assert_close([rows for _, rows in found], [*map(network, clips)])


def test_on_a_gpu_batches_span_videos_and_the_padding_is_dropped(network):
    class OnGpu(nn.Module):
        """Claims a GPU to `clip_outputs`, which asks first, and computes on the CPU."""

        def parameters(self):
            return next(answers, network.parameters())

        def forward(self, clips):
            sizes.append(len(clips))
            return network(clips)

    class Weight:
        device = torch.device("cuda")

    answers, sizes, clips = iter([iter([Weight])]), [], videos(1, 1, 7, 2)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("pipelines.models.memory.budget_gb", lambda device: None)
        found = [rows for _, rows in clip_outputs(OnGpu(), [{"rgb": rgb} for rgb in clips])]

    assert sizes == [BATCH_SIZE] * 3
    torch.testing.assert_close(found, [*map(network, clips)])


def test_clips_of_another_shape_start_a_batch_of_their_own_size(network):
    small, large = videos(2, 3), videos(3, shape=(3, 4, 4, 4))

    batches = [*inference._full_batches(network, small + large)]

    assert [(len(batch), count) for batch, count in batches] == [(4, 4), (4, 1), (2, 2), (2, 1)]
    clips = [batch[:count] for batch, count in batches]
    assert torch.equal(torch.cat(clips[:2]), torch.cat(small))
    assert torch.equal(torch.cat(clips[2:]), large[0])


def test_the_caller_is_not_left_in_inference_mode(network):
    outputs = clip_outputs(network, [{"rgb": rgb} for rgb in videos(1, 1)], forward=torch.neg)

    assert torch.equal(next(outputs)[1], -videos(1)[0])
    assert not torch.is_inference_mode_enabled()
