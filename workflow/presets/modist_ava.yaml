# Table 5: AVA, 8 x 8; the recipe is in evaluation.detection. SlowFast trains on crops of 224 px of a shorter side
# of 256 to 320, and tests on whole frames of 256.
base: modist
evaluation:
  clips: {crop_scales: [0.875, 0.8235, 0.7778, 0.7368, 0.7]}
  detection: # as SlowFast
    max_labels_per_frame: null
    recipe:
      optimizer: {nesterov: true, decay_norm_and_bias: false}
      zero_init_residual: true # affects only the row random
