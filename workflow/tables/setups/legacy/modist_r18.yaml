# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
backbones.appearance: slow-r18
clips.crop_px: 128
evaluation.clips.frame_size: 146

defines_row: all
keys_by_preset: {paper: [], modist: all}
