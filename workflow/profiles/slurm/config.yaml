# snakemake --workflow-profile workflow/profiles/slurm results/ucf101_table5.csv
# Partitions and account are `compute.slurm_*` in your configuration, and the jobs' resources are in
# the rules. See docs/cluster.md.
executor: slurm
jobs: 200
# Memory grows with each retry. Don't use the rule directive `retries`: the Snakemake process
# inside the job would apply it too.
retries: 2
rerun-incomplete: true
keep-going: true
nolock: true
rerun-triggers: [mtime, params, input, software-env]
scheduler: greedy
show-failed-logs: true
max-checksum-file-size: 10MB
latency-wait: 60
# slurm-array-jobs is off: with it a job that is ready before all others of its rule is never
# submitted, and the run waits forever (snakemake-executor-plugin-slurm issue 473, seen with 2.8).
# squeue queries slurmctld directly; sacct hangs without an accounting database.
slurm-status-command: squeue
slurm-jobname-prefix: motion
# Slurm keeps its logs of failed jobs here; the commands' logs are below logs/.
slurm-logdir: logs/slurm
