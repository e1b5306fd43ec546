# snakemake --workflow-profile workflow/profiles/1_gpu results/ucf101_table5.csv
configfile: settings.yaml
resources: {gpu: 1}
cores: all
rerun-incomplete: true
keep-going: true
nolock: true
rerun-triggers: [mtime, params, input, software-env]
scheduler: greedy
show-failed-logs: true
max-checksum-file-size: 10MB
