# Published transformers are fine-tuned with a low learning rate, layer-wise decay and small batches. Not tuned.
evaluation.finetuning.trainable: all
evaluation.finetuning.optimizer: &steps
  {name: adamw, learning_rate: 0.0001, weight_decay: 0.05, decay_norm_and_bias: false, layer_decay: 0.75}
evaluation.finetuning.clips_per_video: 1
evaluation.finetuning.batch_size: 4
evaluation.finetuning.grad_accum_steps: 4
training.self_training.optimizer: *steps
training.self_training.clips_per_video: 1
training.self_training.batch_size: 4
pretraining.modist.optimizer: *steps
pretraining.modist.batch_size: 4
pretraining.modist.options.num_groups: 1
training.self_training.grad_accum_steps: 4
pretraining.modist.grad_accum_steps: 4

defines_row: [evaluation.finetuning.trainable]
