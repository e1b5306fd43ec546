from pipelines.io.content import content_digest
from pipelines.io.former_outputs import digest_path


def test_an_encoder_that_other_inputs_left_the_same_keeps_its_digest(tmp_path):
    encoder = tmp_path / "ucf101.split1.h5"
    encoder.write_bytes(b"means and variances")
    digest_path(encoder).write_text("samples")
    before = content_digest([encoder])

    digest_path(encoder).write_text("samples of a shard with another test video")

    assert content_digest([encoder]) == before
