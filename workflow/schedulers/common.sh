# What the profiles pbs, sge, lsf and htcondor share. Snakemake's plugin cluster-generic calls:
#
#   sh SCHEDULER.sh submit NAME CORES MEMORY_MB MINUTES GPUS JOBSCRIPT   prints the job's id
#   sh SCHEDULER.sh status ID                                            prints running, success or failed
#
# A scheduler's file defines `submit` and `has_ended`, and then reads this one. The keys of
# `compute.scheduler` arrive as variables such as PIPELINE_SCHEDULER_QUEUE.
#
# A job writes its exit code to a file. So no accounting is needed, which sites often turn off.
set -u
folder=logs/cluster
# A shared file system may show that file this much later than the scheduler shows the job's end.
grace_seconds=${PIPELINE_SCHEDULER_GRACE_SECONDS:-60}

quoted() { printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"; }

submit_job() {
    name=motion.$1 cores=$2 memory_mb=$3 minutes=$4 gpus=$5
    queue=$PIPELINE_SCHEDULER_QUEUE project=$PIPELINE_SCHEDULER_PROJECT
    options=$PIPELINE_SCHEDULER_OPTIONS
    if [ "$gpus" != 0 ]; then
        queue=${PIPELINE_SCHEDULER_GPU_QUEUE:-$queue}
        options="$options $PIPELINE_SCHEDULER_GPU_OPTIONS"
    fi
    mkdir -p $folder && script=$(mktemp "$folder/$1.XXXXXX") || exit
    log=$script.log
    cat > "$script" << END || exit
#!/bin/sh
cd $(quoted "$PWD") || exit
PIPELINE_JOB_CORES=$cores sh $(quoted "$6")
code=\$?
echo \$code > $script.partial && mv $script.partial $script.exit
exit \$code
END
    chmod u+x "$script"
    # `submit` gets the site's options as its arguments, and sets `id`. Snakemake shows only stdout.
    eval "set -f -- $options"
    if ! submit "$@" 2> "$script.error" || [ -z "$id" ]; then
        cat "$script.error"
        rm -f "$script" "$script.error"
        exit 1
    fi
    rm -f "$script.error"
    echo "$script" > "$folder/$id.job"
    echo "$id"
}

print_status() {
    id=$1 script=$(cat "$folder/$1.job")
    if [ ! -e "$script.exit" ]; then
        has_ended || { rm -f "$script.ended"; echo running; return; }
        [ -e "$script.ended" ] || date +%s > "$script.ended"
        if [ $(($(date +%s) - $(cat "$script.ended"))) -lt "$grace_seconds" ]; then
            echo running
            return
        fi
    fi
    if [ "$(cat "$script.exit" 2> /dev/null)" = 0 ]; then
        echo success
        rm -f "$script.log"
    else
        echo failed
    fi
    rm -f "$script" "$script.exit" "$script.ended" "$folder/$id.job"
}

action=$1
shift
case $action in
    submit) submit_job "$@" ;;
    status) print_status "$@" ;;
esac
