# HTCondor, with a shared file system. It has no queues. common.sh explains this file.

explain_command='condor_q -better-analyze'

submit() {
    # Some versions skip allowed_execute_duration if a job starts within a second of its shadow.
    id=$(condor_submit -terse executable=/bin/sh arguments="$script" transfer_executable=false \
        should_transfer_files=NO getenv=true output="$log" error="$log" batch_name=motion \
        request_cpus="$cores" request_memory="$memory_mb" request_gpus="$gpus" \
        allowed_job_duration=$((60 * minutes)) ${project:+accounting_group="$project"} \
        "$@" /dev/null -queue 1) || { echo "$id" >&2; return 1; }
    id=$(echo "$id" | sed -n 's/^\([0-9]*\)\.0 .*/\1/p')
}

has_ended() {
    answer=$(condor_q "$id" -autoformat JobStatus HoldReasonCode HoldReason 2> /dev/null) || return
    case $answer in
        '' | [34]' '*) ;; # It has left the queue, was removed or is completed.
        '1 '*) is_waiting=1; return 1 ;;
        '5 1' | '5 1 '*) is_waiting=1 reason='a person has put it on hold'; return 1 ;;
        # HTCondor holds a job that exceeds its time or memory, or that it can't start.
        '5 '*) reason=${answer#5 * }; condor_rm "$id" > /dev/null ;;
        *) return 1 ;;
    esac
}

. "$PIPELINE_SCHEDULERS/common.sh"
