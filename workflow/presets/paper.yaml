# The papers' settings are the defaults, explained in docs/settings.md. This file names the papers' recipes
# (the leaderboard's rows) and lists where they differ from their objective's defaults.
training:
  # MotionFit's Table 5 quotes a supervised R(2+1)D-18: trained as torchvision's, 45 epochs of 5 clips a video at a rate
  # of 0.01 for 24 clips.
  supervised:
    batch_size: 64
    optimizer: {learning_rate: 0.02667, weight_decay: 0.0001}
    schedule: {length: 225, drops: [100, 150, 200], warmup: 50, validate_every: 5}
pretraining:
  vcop: {objective: clip_order}
  video_ir: {objective: instance_recognition}
  video_ir_warmup: # local aggregation starts from it; its memory bank is filled in one pass
    objective: instance_recognition
    schedule: {length: 40, drops: []}
  video_la: {objective: local_aggregation, init_from: video_ir_warmup}
  video_la_idt_fixed: # the paper's variant without tuning
    objective: local_aggregation
    init_from: video_ir_warmup
    prior: trajectories
    options: {space: trajectories}
  video_la_idt: # the paper's method: tuned in the joint space (section 3.3)
    objective: local_aggregation
    init_from: video_la_idt_fixed
    prior: trajectories
    schedule: {length: 25, drops: [10, 20]} # "a few epochs"; the code's 25
    options: {space: joint}
  mosi: {objective: mosi}
  idt_labels:
    objective: pseudo_labels
    prior: trajectories
    options: {labels_from: trajectories}
  vcop_labels: {objective: pseudo_labels, init_from: vcop}
  modist_labels:
    objective: pseudo_labels
    init_from: modist
    clips: {num_frames: 8, stride: 8} # MoDist's own
  modist: {objective: modist}
  rgb_contrast: # MoDist's baseline without motion: L_v alone
    objective: modist
    reads: [rgb]
    options: {terms: [visual], motion: null}
  stc: {objective: stc}
  distinit: {objective: distinit}
evaluation:
  methods: {random: &whole {trainable: all}, mars: *whole, supervised: *whole}
# The preset demo and those based on it were tuned without these values, and don't inherit them.
full_size:
  validation: {by_group: false} # MotionFit, section 4.2: random videos
  training:
    supervised: {clips: {horizontal_flip: true}, checkpoint: last} # as torchvision, which holds out no video
  pretraining:
    mosi: {options: {motion: {mask_after_jitter: true}}} # as its code; the paper gives no order
  evaluation:
    # An image network teaches nothing about motion, so the early layers have yet to learn it.
    methods: {stc: *whole, distinit: *whole}
