# Your own clips on one GPU, in a few hours: larger frames, longer clips and a larger network.
base: cpu
compare: [motion_and_looks, motionfit, random, motion_histogram]
frames: {size: [128, 171]}
clips: {num_frames: 16, crop_px: 112, flow_scale_px: 18.0}
motion: {flow: {bound_px: 18.0}}
backbones: {motion: r2plus1d-18, appearance: r2plus1d-18}
# Common values for networks of this size with AdamW; not tuned here.
training: {common: {precision: auto, optimizer: {learning_rate: 0.001}}}
pretraining:
  mosi: {options: {motion: {source_px: 152, reference_frames: 16}}}
  modist: {options: {motion: {clips: {crop_px: 112}}}}
