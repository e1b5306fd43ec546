# Network and clips of Video LA + IDT: section 4.2. The frames' height and the mean are the code's, [S]; so are the two scales
# of crops in fine-tuning. "Supervised" is trained as by Hara et al. (CVPR 2018), whose numbers the paper quotes.
backbones.appearance: {from: r2plus1d-18, to: r3d-18}
frames.size: {from: [128, 171], to: 240}
clips.rgb_mean: {from: [0.0, 0.0, 0.0], to: [0.4501, 0.4225, 0.3901]}
clips.horizontal_flip: {from: false, to: true}
clips.crop_scales: {from: [], to: [1.0, 0.8409, 0.7071, 0.5946, 0.5]}
evaluation.clips: {from: {num_frames: 16, stride: 1}, to: {crop_scales: [1.0, 0.8409]}}
training.supervised:
  from: {batch_size: 64}
  to:
    batch_size: 128
    optimizer: {name: sgd, learning_rate: 0.1, momentum: 0.9, weight_decay: 0.001}
    schedule: {unit: epochs, length: 200, decay: step, drops: [50, 100, 150], drop_factor: 0.1, warmup: 0, validate_every: 5}
    checkpoint: last
    validation: {fraction: 0.0}
validation.by_group: {from: false, to: true} # the code validates on the test split, and so on other recordings
# All videos are in the memory bank, whatever fine-tuning holds out.
pretraining.video_ir.validation.fraction: &all {from: 0.1, to: 0.0}
pretraining.video_ir_warmup.validation.fraction: *all
pretraining.video_la.validation.fraction: *all
pretraining.video_la_idt_fixed.validation.fraction: *all
pretraining.video_la_idt.validation.fraction: *all
# Colour jitter in pretraining follows the official code; the paper does not mention it. It applies only with the
# paper's memory bank size: the demo's 500 steps learn nothing with it.
pretraining.video_ir.options: &recognition
  from: {num_negatives: 4096}
  to: &jitter {colour: {brightness: 0.4, contrast: 0.4, saturation: 0.4, hue: 0.4, probability: 1.0, grey_probability: 0.2, grey_first: true}}
pretraining.video_ir_warmup.options: *recognition
pretraining.video_la.options: &aggregation
  from: {num_neighbours: 4096}
  to: *jitter
pretraining.video_la_idt_fixed.options: *aggregation
pretraining.video_la_idt.options: *aggregation
