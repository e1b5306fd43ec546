# Fine-tuning of Video LA + IDT, section 4.2; momentum, weight decay, length, use of the last checkpoint and the loss as
# plateau criterion follow the code [S], which trains 30 epochs on HMDB51.
evaluation.finetuning: {from: {clips_per_video: 3, batch_size: 8}, to: {clips_per_video: 1, batch_size: 128, checkpoint: last, validation_score: loss}}
evaluation.finetuning.optimizer:
  from: {name: sgd, learning_rate: 0.001, momentum: 0.9, weight_decay: 0.0005}
  to: {name: sgd, learning_rate: 0.1, momentum: 0.9, weight_decay: 0.001, dampening: 0.9}
evaluation.finetuning.schedule:
  from: {unit: epochs, length: 120, decay: step, drops: [40, 60, 80], drop_factor: 0.1, warmup: 0, validate_every: 1}
  to: {unit: epochs, length: 40, decay: plateau, drops: [], drop_factor: 0.1, warmup: 0, validate_every: 1}
