# Supervised pretraining uses 8 x 8 clips like the other recipes; the protocols have clips of their own.
clips.num_frames: {from: 16, to: 8}
clips.stride: {from: 1, to: 8}
