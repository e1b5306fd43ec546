"""Published encoders in small, with random weights, in the layout of the Hugging Face hub."""

import json
from pathlib import Path
from string import ascii_lowercase

SIZES = {"hidden_size": 24, "num_hidden_layers": 1, "num_attention_heads": 2}
MIT = {f"mit_{name}": value for name, value in SIZES.items()}
PICTURE = {"image_size": 32, "patch_size": 8, "num_frames": 4, "intermediate_size": 48}
# VideoMAE's and X-CLIP's files are older than video processors.
PREPROCESSOR = {
    "image_processor_type": "VideoMAEImageProcessor",
    "size": {"shortest_edge": 32},
    "crop_size": {"height": 32, "width": 32},
    "image_mean": [0.485, 0.456, 0.406],
    "image_std": [0.229, 0.224, 0.225],
}


def write_encoder(folder: Path, kind: str = "vjepa2", side_px: int = 32) -> Path:
    """Save one by its `model_type`; V-JEPA 2 can see pictures of any side."""
    import torch
    import transformers

    torch.manual_seed(0)
    if kind == "vjepa2":
        config = transformers.VJEPA2Config(
            crop_size=side_px, patch_size=side_px // 4, frames_per_clip=4, mlp_ratio=2,
            pred_hidden_size=24, pred_num_attention_heads=2, pred_num_hidden_layers=1,
            pred_num_mask_tokens=2, **SIZES
        )  # fmt: skip
        processor = transformers.VJEPA2VideoProcessor(
            size={"shortest_edge": side_px + 4}, crop_size={"height": side_px, "width": side_px}
        )
        processor.save_pretrained(folder)
        transformers.VJEPA2Model(config).save_pretrained(folder)
        return folder
    if kind.startswith("dino"):
        # As published: larger pictures in training than it is shown.
        config = transformers.CONFIG_MAPPING[kind](**SIZES, **PICTURE | {"image_size": 56})
        transformers.AutoModel.from_config(config).save_pretrained(folder)
        told = PREPROCESSOR | {"image_processor_type": "BitImageProcessor", "do_center_crop": True}
        (folder / "preprocessor_config.json").write_text(json.dumps(told))
        return folder
    if kind == "videomae":
        # As published: with the decoder, and biases of queries and values under their old names.
        decoder = {
            "decoder_hidden_size": 24,
            "decoder_num_hidden_layers": 1,
            "decoder_num_attention_heads": 2,
        }
        config = transformers.VideoMAEConfig(**SIZES, **PICTURE, **decoder)
        model = transformers.VideoMAEForPreTraining(config)
        for name, parameter in model.named_parameters():
            if name.endswith("bias"):
                torch.nn.init.normal_(parameter)
    else:
        words = ["<|startoftext|>", *ascii_lowercase, *(f"{c}</w>" for c in ascii_lowercase)]
        vocabulary = {word: index for index, word in enumerate([*words, "<|endoftext|>"])}
        transformers.CLIPTokenizer(vocab=vocabulary, merges=[]).save_pretrained(folder)
        text = {"intermediate_size": 32, "vocab_size": 99, "eos_token_id": len(words), **SIZES}
        text["bos_token_id"] = 0
        vision = {"mit_intermediate_size": 48, **SIZES, **MIT, **PICTURE}
        model = transformers.XCLIPModel(
            transformers.XCLIPConfig(
                text_config=text, vision_config=vision, projection_dim=24, prompt_layers=1,
                prompt_num_attention_heads=2,
            )
        )  # fmt: skip
    model.save_pretrained(folder)
    (folder / "preprocessor_config.json").write_text(json.dumps(PREPROCESSOR))
    return folder


def write_image_network(folder: Path) -> Path:
    """Save timm's smallest ResNet, as timm does for the hub."""
    import timm
    import torch
    from timm.models._hub import save_for_hf

    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        model = timm.create_model("test_resnet", num_classes=10)
    save_for_hf(model, folder, safe_serialization=True)
    return folder
