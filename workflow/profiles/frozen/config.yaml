# snakemake --workflow-profile workflow/profiles/frozen results/ucf101_table5.csv
# This profile is for the runs behind a paper. Stages keep their last addresses whatever you edit,
# and a job runs only if its output is missing or older than its inputs. This lists what is stale:
#     python -m pipelines.plan.list_stale results/ucf101_table5.csv
rerun-triggers: [mtime, input]
rerun-incomplete: true
keep-going: true
show-failed-logs: true
max-checksum-file-size: 10MB
