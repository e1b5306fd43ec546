# HTCondor, with a shared file system. It has no queues. common.sh explains this file.

submit() {
    id=$(condor_submit -terse executable=/bin/sh arguments="$script" transfer_executable=false \
        should_transfer_files=NO getenv=true output="$log" error="$log" batch_name=motion \
        request_cpus="$cores" request_memory="$memory_mb" request_gpus="$gpus" \
        allowed_execute_duration=$((60 * minutes)) ${project:+accounting_group="$project"} \
        "$@" /dev/null -queue 1) || { echo "$id" >&2; return 1; }
    id=$(echo "$id" | sed -n 's/^\([0-9]*\)\.0 .*/\1/p')
}

has_ended() {
    state=$(condor_q "$id" -autoformat JobStatus HoldReasonCode 2> /dev/null) || return
    case $state in
        '' | [34]' '*) ;; # It has left the queue, was removed or is completed.
        '5 1') return 1 ;; # A person has put it on hold.
        # HTCondor holds a job that exceeds its time or memory.
        '5 '*) condor_q "$id" -autoformat HoldReason >> "$script.log"; condor_rm "$id" > /dev/null ;;
        *) return 1 ;;
    esac
}

. "$PIPELINE_SCHEDULERS/common.sh"
