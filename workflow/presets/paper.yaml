# The papers' settings are the defaults, explained in docs/settings.md. This file names the papers' recipes
# (the leaderboard's rows) and lists where they differ from their objective's defaults.
training:
  # The supervised R(2+1)D-18 of MotionFit's Table 5. These values match torchvision's recipe: 45
  # epochs of 5 clips per video, at a learning rate of 0.01 per 24 clips.
  supervised:
    batch_size: 64
    optimizer: {learning_rate: 0.02667, weight_decay: 0.0001}
    schedule: {length: 225, drops: [100, 150, 200], warmup: 50, validate_every: 5}
pretraining:
  vcop: {objective: clip_order}
  video_ir: {objective: instance_recognition}
  video_ir_warmup: # initialises local aggregation, which refills the memory bank in one pass
    objective: instance_recognition
    schedule: {length: 40, drops: []}
  video_la: {objective: local_aggregation, init_from: video_ir_warmup}
  video_la_idt_fixed: # Video LA + IDT with fixed trajectory clusters
    objective: local_aggregation
    init_from: video_ir_warmup
    prior: trajectories
    options: {space: trajectories}
  video_la_idt: # continues video_la_idt_fixed, clustering embeddings and Fisher vectors jointly (section 3.3)
    objective: local_aggregation
    init_from: video_la_idt_fixed
    prior: trajectories
    schedule: {length: 25, drops: [10, 20]} # the paper says "a few epochs"; its code has 25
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
    clips: {num_frames: 8, stride: 8} # as in MoDist
  modist: {objective: modist}
  rgb_contrast: # MoDist's baseline without motion: L_v alone
    objective: modist
    reads: [rgb]
    options: {terms: [visual], motion: null}
  stc: {objective: stc}
  distinit: {objective: distinit}
evaluation:
  methods: {random: &whole {trainable: all}, mars: *whole, supervised: *whole}
# Values for the full-size presets only. `demo` and its descendants were tuned without them.
full_size:
  validation: {by_group: false} # MotionFit, section 4.2: random videos
  training:
    common: {precision: auto}
    supervised: {clips: {horizontal_flip: true}, checkpoint: last} # as in torchvision's recipe, which has no validation set
  pretraining:
    # MoSI's code masks after the colour jitter; the paper gives no order.
    mosi: {options: {motion: {mask_after_jitter: true}}}
  evaluation:
    # An image teacher gives no motion features, so the early layers are fine-tuned too.
    methods: {stc: *whole, distinit: *whole}
