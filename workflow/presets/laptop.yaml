# The papers' methods on about a thousand real clips, without a GPU. docs/results.md has the results, and says which
# values were chosen on held-out training videos.
base: demo
compare: [motion_and_looks, motionfit, random]
looks: facebook/dinov2-small
frames: {size: [56, 75], target_fps: 6.25, max_frames: 50} # Only the first 8 seconds.
motion:
  flow: {tvl1: {lambda_: 0.15, num_warps: 3, epsilon: 0.02}}
  edges: {frame_gap: 1}
trajectories: {max_height_px: 96, tracks: {max_scales: 1}}
encoding: {descriptors: stored}
clips:
  crop_px: 48
  horizontal_flip: true # set it to false if left and right are classes
  standardise_flow: true
  colour_jitter: {brightness: 0.4, contrast: 0.3, saturation: 0.3, hue: 0.1}
backbones: {motion: tiny3d, appearance: tiny3d}
training:
  common:
    clips_per_video: 1
    batch_size: 32
    optimizer: {learning_rate: 0.006, weight_decay: 0.05}
    schedule: &from_scratch {length: 2000, warmup: 200, validate_every: 200}
  self_training: &student {schedule: {length: 3000, warmup: 300}}
  # As many steps as MotionFit's teacher and student together. If the source is the target's own training set, this row
  # is random initialisation with MotionFit's compute.
  supervised: {schedule: {length: 5000, warmup: 500}}
pretraining:
  vcop: {clips_per_video: 3, batch_size: 16}
  mosi:
    batch_size: 4 # 36 clips
    optimizer: {learning_rate: 0.002}
    schedule: {length: 800, warmup: 80}
    options: {motion: {source_px: 65, mask_ratio: [0.3, 0.5]}}
  modist:
    <<: &contrast
      clips_per_video: 2
      optimizer: {learning_rate: 0.003}
      schedule: {length: 800, warmup: 80}
    options:
      <<: &momentum_encoder {momentum: 0.9, queue_size: 256, crop_area: [0.4, 1.0], blur: null}
      negatives: key_modality # MoDist's Equation 2 as printed learns slowly at first
      motion: {backbone: tiny3d, clips: {crop_px: 48}}
  rgb_contrast: {<<: *contrast, options: *momentum_encoder}
  video_ir_warmup: {schedule: {length: 300, warmup: 30}}
  video_la_idt_fixed: &aggregation # uses clustering.vectors; `kmeans` is for the recipes below
    optimizer: {learning_rate: 0.004}
    schedule: {length: 1000, warmup: 100}
    options: {num_neighbours: 512, kmeans: {num_clusters: 32}}
  video_la_idt: {optimizer: {learning_rate: 0.0005}, schedule: {length: 200, warmup: 0}, options: {num_neighbours: 512}}
  video_la: {<<: *aggregation, schedule: {length: 1200, warmup: 100}}
  stc: *student
  distinit: *student
  idt_labels: *student
  vcop_labels: *student
  modist_labels: *student
clustering:
  features: {step: 2}
  kmeans: {num_clusters: 64}
evaluation:
  finetuning: {optimizer: {learning_rate: 0.003}, schedule: {length: 400, warmup: 40}}
  methods:
    random: &without_pretraining {optimizer: {learning_rate: 0.006}, schedule: *from_scratch}
    mars: *without_pretraining
