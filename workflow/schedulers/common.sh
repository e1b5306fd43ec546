# What the profiles pbs, sge, lsf and htcondor share. Snakemake's plugin cluster-generic calls:
#
#   sh SCHEDULER.sh submit NAME CORES MEMORY_MB MINUTES GPUS JOBSCRIPT   prints the job's id
#   sh SCHEDULER.sh status ID                                            prints running, success or failed
#
# A scheduler's file defines these, and then reads this one:
#
#   submit            gets the site's options as its arguments, and sets `id`
#   has_ended         asks once about the job `id`. It may set `is_waiting`, and the scheduler's `reason`
#   explain_command   optional; with a job's id, it tells a user why the job waits
#
# The keys of `compute.scheduler` arrive as variables such as PIPELINE_SCHEDULER_QUEUE.
#
# A job that ends by itself writes its exit code to a file. So no accounting is needed, which sites
# often turn off. A killed job writes none, and only the scheduler knows whether it will run again.
set -u
folder=logs/cluster
# pipelines/runner/schedulers.py shows these to the user.
messages=.snakemake/scheduler_messages
# The pause between two queries about a job: a full minute, although `date` rounds down. A shared
# file system may also show the exit code this much later than the scheduler shows the job's end.
grace_seconds=${PIPELINE_SCHEDULER_GRACE_SECONDS:-61}
warn_after_seconds=120

quoted() { printf "'%s'" "$(printf %s "$1" | sed "s/'/'\\\\''/g")"; }

# stamp EVENT records the time of an event of this job, and seconds_since EVENT reads it.
stamp() { date +%s > "$script.$1"; }
seconds_since() { echo $(($(date +%s) - $(cat "$script.$1" 2> /dev/null) + 0)); }

# write_message FILE TEXT...
write_message() {
    file=$messages/$1
    shift
    mkdir -p $messages && printf '%s\n' "$*" > "$file.partial" && mv "$file.partial" "$file"
}

# A site may restrict the variables that a job inherits, but jobs must find the fetched weights.
print_cache_variables() {
    for variable in XDG_CACHE_HOME HF_HOME HF_HUB_CACHE TORCH_HOME; do
        value=$(printenv $variable) || continue
        printf '%s\n' "[ -n \"\${$variable:-}\" ] || export $variable=$(quoted "$value")"
    done
}

# Rounded up, unless the cores would then exceed max_memory_mb together.
memory_mb_per_core() {
    per_core=$(((memory_mb + cores - 1) / cores)) limit=${PIPELINE_SCHEDULER_MAX_MEMORY_MB:-None}
    if [ "$limit" != None ] && [ $((per_core * cores)) -gt "$limit" ]; then
        per_core=$((memory_mb / cores))
    fi
    echo $per_core
}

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
# LSF kills with SIGINT first, which bash would survive.
trap 'exit 130' INT
cd $(quoted "$PWD") || exit
# A scheduler may requeue a job that has ended, and that the run has then submitted again.
[ -e $script ] && [ ! -e $script.exit ] || exit 0
: > $script.started
$(print_cache_variables)
PIPELINE_JOB_CORES=$cores sh $(quoted "$6")
code=\$?
# Higher codes mean a signal, which may reach this shell a moment later.
[ \$code -gt 128 ] || { echo \$code > $script.partial && mv $script.partial $script.exit; }
exit \$code
END
    chmod u+x "$script"
    echo "$1 $cores $memory_mb $minutes $gpus" > "$script.request"
    # Snakemake shows only stdout.
    eval "set -f -- $options"
    if ! submit "$@" 2> "$script.error" || [ -z "$id" ]; then
        cat "$script.error"
        rm -f "$script" "$script.error" "$script.request"
        exit 1
    fi
    rm -f "$script.error"
    stamp asked
    stamp queued
    echo "$script" > "$folder/$id.job"
    echo "$id"
}

# A job that can never start mostly looks like one that waits for its turn, so both stay queued.
warn_of_waiting() {
    read -r rule cores memory_mb minutes gpus < "$script.request"
    write_message "$rule.$cores.$memory_mb.$gpus.warning" \
        "Job $id ($rule) is waiting for a node with cores=$cores, mem_mb=$memory_mb, gpu=$gpus" \
        "and runtime=$minutes minutes${reason:+: $reason}.${explain_command:+ \`$explain_command $id\` tells why.}" \
        "If the cluster is only busy, do nothing. If no node offers that, stop this run, and lower" \
        "compute.num_workers, compute.scheduler.max_minutes or, for a retry," \
        "compute.scheduler.max_memory_mb; or add --set-resources $rule:mem_mb=MB or --set-threads $rule=N."
}

# Succeed if a job without an exit code has left the queue, and its file is overdue.
is_lost() {
    [ "$(seconds_since asked)" -ge "$grace_seconds" ] || return
    is_waiting= reason=
    if has_ended; then
        # The next query may find that the scheduler has forgotten the job.
        [ -z "$reason" ] || printf '%s\n' "$reason" | tee -a "$script.log" > "$script.reason"
        [ -e "$script.ended" ] || stamp ended
    else
        rm -f "$script.ended" "$script.reason"
        if [ -e "$script.started" ] && [ -z "$is_waiting" ]; then
            stamp queued
        elif [ "$(seconds_since queued)" -ge $warn_after_seconds ]; then
            warn_of_waiting
        fi
    fi
    stamp asked
    [ -e "$script.ended" ] && [ "$(seconds_since ended)" -ge "$grace_seconds" ]
}

# Print what the log of the job's command can't tell about its failure.
print_reason() {
    if [ -e "$script.reason" ]; then
        cat "$script.reason"
    elif [ ! -e "$script.started" ]; then
        echo "it left the queue without starting: it was deleted, or its node lacks the working folder"
        tail -n 1 "$script.log"
    else
        # PBS's message at a limit, and errors of the shell, as when a node lacks our Python.
        grep -E 'PBS: job killed|snakejob\..*\.sh: ' "$script.log"
    fi 2> /dev/null
}

print_status() {
    id=$1 script=$(cat "$folder/$1.job")
    if [ ! -e "$script.exit" ] && ! is_lost; then
        echo running
        return
    fi
    if [ "$(cat "$script.exit" 2> /dev/null)" = 0 ]; then
        echo success
        rm -f "$script.log"
    else
        echo failed
        write_message "$id.reason" "$(print_reason)"
    fi
    rm -f "$script" "$folder/$id.job"
    for suffix in request queued asked started exit ended reason; do rm -f "$script.$suffix"; done
}

action=$1
shift
case $action in
    submit) submit_job "$@" ;;
    status) print_status "$@" ;;
esac
