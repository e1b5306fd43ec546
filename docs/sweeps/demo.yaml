# Hyperparameter sweeps for the preset demo:
#   snakemake results/demo_sweep.csv --configfile docs/sweeps/demo.yaml
# Two of the four recording groups are held out (40 of the 80 labels); random initialisation gets at least as many trials
# of fine-tuning as every other row. No test video is read.
sweeps:
  demo:
    target: demo
    seeds: [0]
    overrides:
      validation.fraction: 0.5
    grids:
      random:
        evaluation.methods.random.optimizer.learning_rate: [0.001, 0.003]
        evaluation.methods.random.schedule.length: [2000, 4000]
      appearance:
        training.self_training.schedule.length: [1000, 2000]
        evaluation.methods.appearance.optimizer.learning_rate: [0.001, 0.003]
      mers:
        evaluation.methods.mers.optimizer.learning_rate: [0.001, 0.003]
        evaluation.methods.mers.schedule.length: [500, 1000]
      mars:
        evaluation.methods.mars.optimizer.learning_rate: [0.001, 0.003]
        evaluation.methods.mars.schedule.length: [1000]
      motionfit:
        training.self_training.schedule.length: [1000, 2000]
        evaluation.methods.motionfit.optimizer.learning_rate: [0.001, 0.003]
  # Higher learning rates, because the best ones were at the edge of the grid.
  demo_rate:
    target: demo
    seeds: [0]
    overrides:
      validation.fraction: 0.5
    grids:
      random:
        evaluation.methods.random.optimizer.learning_rate: [0.006]
        evaluation.methods.random.schedule.length: [2000]
      motionfit:
        training.self_training.optimizer.learning_rate: [0.004]
        training.self_training.schedule.length: [1000]
        evaluation.methods.motionfit.optimizer.learning_rate: [0.003]
  # Whether 500 steps of fine-tuning, chosen for pseudo-label rows, are enough for other recipes.
  demo_recipes:
    target: demo
    seeds: [0]
    overrides:
      validation.fraction: 0.5
    grids:
      vcop: {evaluation.methods.vcop.schedule.length: [500, 2000]}
      mosi: {evaluation.methods.mosi.schedule.length: [500, 2000]}
      modist: {evaluation.methods.modist.schedule.length: [500, 2000]}
      video_ir: {evaluation.methods.video_ir.schedule.length: [500, 2000]}
  # Pretraining learning rates, with half the fine-tuning steps. vcop also has 0.01, because its best rate was at the edge
  # of the grid. A value was adopted if it beat the preset's by more than one validation video.
  demo_pretraining:
    target: demo
    seeds: [0]
    overrides:
      validation.fraction: 0.5
    grids:
      vcop:
        pretraining.vcop.optimizer.learning_rate: [0.0015, 0.004, 0.01]
        evaluation.methods.vcop.schedule.length: [1000]
      mosi:
        pretraining.mosi.optimizer.learning_rate: [0.001, 0.003]
        evaluation.methods.mosi.schedule.length: [1000]
      video_ir:
        pretraining.video_ir.optimizer.learning_rate: [0.0015, 0.004]
        evaluation.methods.video_ir.schedule.length: [1000]
      modist:
        pretraining.modist.optimizer.learning_rate: [0.0015, 0.004]
        pretraining.modist.options.momentum: [0.99, 0.999]
        evaluation.methods.modist.schedule.length: [1000]
      rgb_contrast:
        pretraining.rgb_contrast.optimizer.learning_rate: [0.0015, 0.004]
        pretraining.rgb_contrast.options.momentum: [0.99, 0.999]
        evaluation.methods.rgb_contrast.schedule.length: [1000]
  # Learning rate and number of clusters for local aggregation, selected in the same way. For joint tuning, two rates
  # tied and the lower one was adopted.
  demo_aggregation:
    target: demo
    seeds: [0]
    overrides:
      validation.fraction: 0.5
    grids:
      video_la:
        pretraining.video_la.optimizer.learning_rate: [0.0005, 0.0015, 0.004]
        pretraining.video_la.options.kmeans.num_clusters: [8, 32]
        evaluation.methods.video_la.schedule.length: [1000]
      video_la_idt_fixed:
        pretraining.video_la_idt_fixed.optimizer.learning_rate: [0.0005, 0.0015, 0.004]
        evaluation.methods.video_la_idt_fixed.schedule.length: [1000]
      video_la_idt:
        pretraining.video_la_idt.optimizer.learning_rate: [0.0005, 0.0015, 0.004]
        evaluation.methods.video_la_idt.schedule.length: [1000]
