# What `make demo` runs: demo_table5.yaml with smaller clips and shorter trainings.
# Sizes and schedules were chosen on other random draws of the dataset, with `seed` 100 to 102 in `demo_videos`.
datasets:
  demo_small:
    adapter: demo
    root: results/data/demo_small/videos
    num_shards: 2
    demo_videos:
      num_unlabelled: 400
      num_frames: 25
      fps: 12.5
      height: 84
      width: 112
      difficulty: {sprite_radius_px: [15, 23], background_contrast: 1.0, pan_px_per_second: 4, shake_px: 0.5, noise_levels: 2, blur_px: 0.35}
presets:
  demo_small:
    base: demo_quick
    frames: {size: [36, 48]}
    clips: {crop_px: 32}
    training:
      common: {schedule: &from_scratch {length: 250, warmup: 25}}
      motion_teacher: {schedule: {length: 200, warmup: 20}}
      appearance_teacher: {schedule: *from_scratch}
      self_training: {schedule: &pretraining {length: 500, warmup: 50}}
      distillation: {schedule: *pretraining}
      supervised: {schedule: {length: 350, warmup: 35}}
    evaluation:
      finetuning: {schedule: {length: 100, warmup: 10}}
      methods:
        random: {schedule: *from_scratch}
        mars: {schedule: *from_scratch}
targets:
  demo:
    dataset: demo_small
    preset: demo_small
    methods: [random, appearance, mers, mars, supervised, motionfit, motion_teacher]
