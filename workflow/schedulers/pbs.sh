# PBS Professional and OpenPBS. common.sh explains this file.

submit() {
    chunk=select=1:ncpus=$cores:mem=${memory_mb}mb
    [ "$gpus" = 0 ] || chunk=$chunk:ngpus=$gpus
    id=$(qsub -V -S /bin/sh -j oe -o "$log" -N "$name" -l "$chunk" -l "walltime=$((60 * minutes))" \
        ${queue:+-q "$queue"} ${project:+-A "$project"} "$@" "$script")
}

has_ended() {
    case $(qstat -f "$id" 2>&1) in
        *'Unknown Job Id'* | *'Job has finished'* | *'job_state = F'*) ;;
        # PBS holds a job that it could not start after many attempts.
        *'too many failed attempts'*) qstat -f "$id" >> "$script.log"; qdel "$id" > /dev/null ;;
        *) return 1 ;;
    esac
}

. "$PIPELINE_SCHEDULERS/common.sh"
