# LoRA. Adapters are initialised to zero and use a higher learning rate than full fine-tuning.
evaluation.finetuning.adapter_rank: 8
evaluation.finetuning.optimizer: {name: adamw, learning_rate: 0.001, weight_decay: 0, layer_decay: 1.0}

defines_row: [evaluation.finetuning.adapter_rank]
