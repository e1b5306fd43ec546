# snakemake --workflow-profile workflow/profiles/slurm results/ucf101_table5.csv
# All cluster-specific settings are here: copy the folder and edit partitions, account and limits.
# Job resources (threads, mem_mb, runtime, gpu) are in the rules. See docs/cluster.md.
executor: slurm
jobs: 200
# Memory grows with each retry. Don't use the rule directive `retries`: the Snakemake process
# inside the job would apply it too.
retries: 2
rerun-incomplete: true
keep-going: true
rerun-triggers: [mtime, params, input, software-env]
show-failed-logs: true
max-checksum-file-size: 10MB
latency-wait: 60
# If the cluster requires an account, add `slurm_account: mylab` below.
default-resources:
  slurm_partition: cpu
# All rules with a `gpu` resource.
set-resources:
  extract_edges: {slurm_partition: gpu}
  extract_features: {slurm_partition: gpu}
  encode_videos: {slurm_partition: gpu}
  train_teacher: {slurm_partition: gpu}
  self_train: {slurm_partition: gpu}
  distill_motion: {slurm_partition: gpu}
  train_supervised: {slurm_partition: gpu}
  pretrain: {slurm_partition: gpu}
  finetune: {slurm_partition: gpu}
  finetune_detector: {slurm_partition: gpu}
  retrieve: {slurm_partition: gpu}
  detect_actions: {slurm_partition: gpu}
  test_model: {slurm_partition: gpu}
  predict_videos: {slurm_partition: gpu}
# slurm-array-jobs is off: with it a job that is ready before all others of its rule is never
# submitted, and the run waits forever (snakemake-executor-plugin-slurm issue 473, seen with 2.8).
# squeue queries slurmctld directly; sacct hangs without an accounting database.
slurm-status-command: squeue
slurm-jobname-prefix: motion
# Slurm keeps its logs of failed jobs here; the commands' logs are below logs/.
slurm-logdir: logs/slurm
