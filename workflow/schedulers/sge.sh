# Grid Engine. common.sh explains this file.

explain_command='qalter -w v'

# The columns are name, shortcut, type, relop, requestable and consumable; see `man sge_complex`.
counts_gpus_per_core() {
    qconf -sc 2> /dev/null | awk -v name="$PIPELINE_SCHEDULER_GPU_RESOURCE" \
        '($1 == name || $2 == name) && $6 == "YES" { found = 1 } END { exit !found }'
}

submit() {
    # Memory counts per core. The default is not h_vmem, which limits the address space that CUDA needs.
    resources=h_rt=$((60 * minutes)),$PIPELINE_SCHEDULER_MEMORY_RESOURCE=$(memory_mb_per_core)M
    [ "$gpus" = 0 ] || resources=$resources,$PIPELINE_SCHEDULER_GPU_RESOURCE=$gpus
    [ "$cores" = 1 ] || set -- -pe "$PIPELINE_SCHEDULER_PARALLEL_ENVIRONMENT" "$cores" "$@"
    if [ "$gpus" != 0 ] && [ "$cores" != 1 ] && counts_gpus_per_core; then
        write_message gpus_per_core.warning \
            "Grid Engine counts $PIPELINE_SCHEDULER_GPU_RESOURCE per core, so a job with $cores cores asks" \
            "for $((cores * gpus)) GPUs instead of $gpus. Ask your site to make that consumable JOB instead of" \
            "YES. Until then, compute.num_workers=0 gives a job one core, which trains slowly."
    fi
    id=$(qsub -terse -V -cwd -S /bin/sh -j y -o "$log" -N "$name" -l "$resources" \
        ${queue:+-q "$queue"} ${project:+-P "$project"} "$@" "$script") || { echo "$id" >&2; return 1; }
    id=$(echo "$id" | grep -x '[0-9][0-9]*')
}

has_ended() {
    answer=$(qstat -j "$id" 2>&1)
    reason=$(printf '%s\n' "$answer" | sed -n 's/^error reason[ 0-9]*: *//p')
    case $answer in
        *'do not exist'*) ;;
        # In the state Eqw, it would wait for an administrator.
        *'error reason'*) qdel "$id" > /dev/null ;;
        *) return 1 ;;
    esac
}

. "$PIPELINE_SCHEDULERS/common.sh"
