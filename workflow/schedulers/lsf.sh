# IBM Spectrum LSF. common.sh explains this file.

explain_command='bjobs -p'

submit() {
    # Memory and GPUs count per core with RESOURCE_RESERVE_PER_TASK=Y, and GPUs also by lsb.resources.
    reserved_mb=$memory_mb num_gpus=$gpus
    if bparams -a 2> /dev/null | grep -Eiq 'RESOURCE_RESERVE_PER_(TASK|SLOT) *= *Y'; then
        reserved_mb=$(memory_mb_per_core) num_gpus=$gpus/host
    elif [ "$gpus" != 0 ] && bresources -s 2> /dev/null | grep -Eq 'ngpus_physical.*PER_(TASK|SLOT)'; then
        num_gpus=$gpus/host
    fi
    [ "$gpus" = 0 ] || set -- -gpu "num=$num_gpus:j_exclusive=yes" "$@"
    id=$(bsub -J "$name" -o "$log" -W "$minutes" -n "$cores" -R "span[hosts=1] rusage[mem=${reserved_mb}MB]" \
        ${queue:+-q "$queue"} ${project:+-P "$project"} "$@" < "$script") || { echo "$id" >&2; return 1; }
    id=$(echo "$id" | sed -n 's/^Job <\([0-9]*\)>.*/\1/p')
}

has_ended() {
    answer=$(bjobs -noheader -o 'stat exit_reason pend_reason' "$id" 2>&1)
    reason=$(printf '%s\n' "$answer" | sed 's/^[A-Z]*[ -]*//; s/[ ;-]*$//') # An empty field is "-".
    case $answer in
        PEND* | PSUSP*) is_waiting=1; return 1 ;;
        DONE* | EXIT* | ZOMBI*) ;;
        *'is not found'*) reason= ;;
        *) reason=; return 1 ;;
    esac
}

. "$PIPELINE_SCHEDULERS/common.sh"
