# Hyperparameter sweeps on real clips. This file extends docs/examples/ut_interaction.yaml (pass both files):
#   snakemake --cores all results/few_random_sweep.csv results/few_motionfit_sweep.csv \
#     results/full_random_sweep.csv \
#     --configfile docs/examples/ut_interaction.yaml docs/sweeps/ut_interaction.yaml
# No test video is read. Three quarters of the training sequences of each split are held out, which
# leaves three or four sequences to train on, as in the few-label target; one fifth for all labels.
# Results: docs/sweeps/ut_interaction.csv.
sweeps:
  few_random: # 174 validation videos
    target: ut_interaction
    seeds: [0]
    overrides:
      validation.fraction: 0.75
      evaluation.methods.random.schedule.length: 1500
      evaluation.methods.random.schedule.warmup: 450
    grids:
      random:
        evaluation.methods.random.optimizer.learning_rate: [0.0015, 0.004, 0.01, 0.02, 0.04]
  full_random: # 47 validation videos
    target: ut_interaction
    seeds: [0]
    overrides:
      validation.fraction: 0.2
      evaluation.methods.random.schedule.length: 1000
      evaluation.methods.random.schedule.warmup: 300
    grids:
      random:
        evaluation.methods.random.optimizer.learning_rate: [0.004, 0.01, 0.02, 0.04]
  few_motionfit:
    target: ut_interaction
    seeds: [0]
    overrides:
      validation.fraction: 0.75
    grids:
      motionfit:
        training.self_training.optimizer.learning_rate: [0.004, 0.01]
        evaluation.methods.motionfit.optimizer.learning_rate: [0.01, 0.02]
  # Longer fine-tuning for the pseudo-label rows, for which 300 steps are too few. These sweeps are incomplete: the
  # results have only split2 of few_length, and two splits of one trial of full_length. One more trial with 1200 steps
  # (few labels, learning rate 0.01, warm-up 360) is listed under few_motionfit.
  few_length: # 61 videos of split2
    target: ut_interaction
    seeds: [0]
    overrides: &length
      validation.fraction: 0.75
      evaluation.finetuning.schedule.length: 2000
      evaluation.finetuning.schedule.warmup: 600
    grids:
      motionfit:
        evaluation.methods.motionfit.optimizer.learning_rate: [0.01, 0.02]
  full_length: # 47 videos
    target: ut_interaction
    seeds: [0]
    overrides:
      <<: *length
      validation.fraction: 0.2
    grids:
      motionfit:
        evaluation.methods.motionfit.optimizer.learning_rate: [0.01, 0.02]
      appearance:
        evaluation.methods.appearance.optimizer.learning_rate: [0.01]
