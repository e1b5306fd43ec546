# IBM Spectrum LSF. common.sh explains this file.

submit() {
    # `rusage` counts per job by default, and per core with RESOURCE_RESERVE_PER_TASK=Y.
    reserved_mb=$memory_mb
    if bparams -a 2> /dev/null | grep -Eiq 'RESOURCE_RESERVE_PER_(TASK|SLOT) *= *Y'; then
        reserved_mb=$(((memory_mb + cores - 1) / cores))
    fi
    [ "$gpus" = 0 ] || set -- -gpu "num=$gpus:j_exclusive=yes" "$@"
    id=$(bsub -J "$name" -o "$log" -W "$minutes" -n "$cores" -R "span[hosts=1] rusage[mem=${reserved_mb}MB]" \
        ${queue:+-q "$queue"} ${project:+-P "$project"} "$@" < "$script") || { echo "$id" >&2; return 1; }
    id=$(echo "$id" | sed -n 's/^Job <\([0-9]*\)>.*/\1/p')
}

has_ended() {
    case $(bjobs -noheader -o stat "$id" 2>&1) in
        DONE* | EXIT* | ZOMBI* | *'is not found'*) ;;
        *) return 1 ;;
    esac
}

. "$PIPELINE_SCHEDULERS/common.sh"
