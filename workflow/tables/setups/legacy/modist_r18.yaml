# Legacy (0.9): replaces the setup of this name under `legacy_recipes`.
backbones.appearance: {from: slow-r50, to: slow-r18}
clips.crop_px: {from: 224, to: 128}
evaluation.clips: {from: {crop_px: 224}, to: {frame_size: 146}}
