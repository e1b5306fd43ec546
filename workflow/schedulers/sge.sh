# Grid Engine. common.sh explains this file.

submit() {
    # Memory counts per core. The default is not h_vmem, which limits the address space that CUDA needs.
    resources=h_rt=$((60 * minutes)),$PIPELINE_SCHEDULER_MEMORY_RESOURCE=$(((memory_mb + cores - 1) / cores))M
    [ "$gpus" = 0 ] || resources=$resources,$PIPELINE_SCHEDULER_GPU_RESOURCE=$gpus
    [ "$cores" = 1 ] || set -- -pe "$PIPELINE_SCHEDULER_PARALLEL_ENVIRONMENT" "$cores" "$@"
    id=$(qsub -terse -V -cwd -S /bin/sh -j y -o "$log" -N "$name" -l "$resources" \
        ${queue:+-q "$queue"} ${project:+-P "$project"} "$@" "$script") || { echo "$id" >&2; return 1; }
    id=$(echo "$id" | grep -x '[0-9][0-9]*')
}

has_ended() {
    case $(qstat -j "$id" 2>&1) in
        *'do not exist'*) ;;
        # In the state Eqw, it would wait for an administrator.
        *'error reason'*) qstat -j "$id" >> "$script.log"; qdel "$id" > /dev/null ;;
        *) return 1 ;;
    esac
}

. "$PIPELINE_SCHEDULERS/common.sh"
