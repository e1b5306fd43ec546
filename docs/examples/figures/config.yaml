# The project behind the examples in docs/figures.md: 300 synthetic clips, and trainings of a few hundred steps.
datasets:
  shapes:
    adapter: demo
    root: results/data/shapes/videos
    num_shards: 1
    demo_videos:
      num_train_per_class: 24
      num_test_per_class: 6
      num_unlabelled: 0
      num_frames: 24
      fps: 12.5
      typical_looks: 0.6
      difficulty: {sprite_radius_px: [26, 34], active_fraction: [1, 1], num_distractors: [0, 0], pan_px_per_second: 0, shake_px: 0, zoom_per_second: 0}
targets:
  shapes: {preset: short, seeds: [0, 1]}
presets:
  short:
    base: demo_quick
    pretraining:
      mosi: {batch_size: 2, schedule: &pretraining {length: 200, warmup: 20, validate_every: 20}, options: {motion: {source_px: 54}}}
      video_ir_warmup: {schedule: {length: 50, warmup: 10}}
      video_la: {schedule: *pretraining, options: {kmeans: {num_clusters: 40}}}
    evaluation:
      methods: {random: {schedule: {length: 200, warmup: 20, validate_every: 20}}}
    figures:
      motion: {rows: [frames, flow, edges, trajectories]}
