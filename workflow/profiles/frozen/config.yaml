# snakemake --cores all --workflow-profile workflow/profiles/frozen results/ucf101_table5.csv
# Use this profile for the runs behind a paper. Edits of code and settings re-run nothing.
# A job runs only if its output is missing or older than its inputs.
# To list the results that your edits have made out of date, run:
#     python -m pipelines.runner.list_stale results/ucf101_table5.csv
rerun-triggers: [mtime, input]
rerun-incomplete: true
keep-going: true
nolock: true
scheduler: greedy
show-failed-logs: true
max-checksum-file-size: 10MB
