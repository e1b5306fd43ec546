# MoDist's R3D-18 and its input, Table 2: 128 px; test crops span the shorter side.
backbones.appearance: {from: modist-r50, to: modist-r18}
clips.crop_px: {from: 224, to: 128}
evaluation.clips: {from: {crop_px: 224}, to: {frame_size: 146}}
