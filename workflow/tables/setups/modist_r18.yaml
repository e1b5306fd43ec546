# MoDist's R3D-18 and its input, Table 2: 128 px; test crops span the shorter side.
backbones.appearance: modist-r18
clips.crop_px: 128
evaluation.clips.frame_size: 146

defines_row: all
keys_by_preset: {paper: [], modist: all}
