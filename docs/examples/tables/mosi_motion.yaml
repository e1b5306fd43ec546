# For docs/examples/mosi_motion.yaml.
title: MoSI against an untrained network, and against equally long training from scratch
rows:
  - {name: random, method: random}
  - {name: mosi, method: mosi, measures: [top1, gain, pretext_top1], gain_over: random}
  - name: untrained_linear
    method: random
    changes: &linear_probe
      evaluation.finetuning.trainable: linear_probe
      # An untrained network has no batch norm statistics, which would weaken this baseline.
      evaluation.finetuning.frozen_statistics: updated
      evaluation.finetuning.dropout: 0.0
      evaluation.finetuning.optimizer.learning_rate: 0.01
      evaluation.finetuning.schedule: {length: 200, warmup: 20}
      defines_row: [evaluation.finetuning.trainable]
  - name: mosi_linear
    method: mosi
    measures: [top1, gain]
    gain_over: untrained_linear
    changes: {<<: *linear_probe, evaluation.finetuning.optimizer.learning_rate: 0.1}
