# PBS Professional and OpenPBS. common.sh explains this file.

explain_command='qstat -s'

submit() {
    chunk=select=1:ncpus=$cores:mem=${memory_mb}mb
    [ "$gpus" = 0 ] || chunk=$chunk:ngpus=$gpus
    id=$(qsub -V -S /bin/sh -j oe -o "$log" -N "$name" -l "$chunk" -l "walltime=$((60 * minutes))" \
        ${queue:+-q "$queue"} ${project:+-A "$project"} "$@" "$script")
}

has_ended() {
    answer=$(qstat -f "$id" 2>&1)
    # A long value continues on lines that start with a tab.
    reason=$(printf '%s\n' "$answer" |
        awk '!sub(/^\t/, "") { is_comment = sub(/^ *comment = /, "") } is_comment { printf "%s", $0 }')
    case $answer in
        *'Unknown Job Id'* | *'Job has finished'* | *'job_state = F'*) ;;
        # PBS holds a job that it could not start after many attempts.
        *'too many failed attempts'*) qdel "$id" > /dev/null ;;
        *'job_state = '[QHW]*) is_waiting=1; return 1 ;;
        *) return 1 ;;
    esac
}

. "$PIPELINE_SCHEDULERS/common.sh"
