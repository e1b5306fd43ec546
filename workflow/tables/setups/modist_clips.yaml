# Supervised pretraining uses 8 x 8 clips like the other recipes; the protocols have clips of their own.
clips.num_frames: 8
clips.stride: 8

keys_by_preset: {demo: [clips.stride], demo_claims: [], demo_quick: [], cpu: [], gpu: [clips.num_frames]}
