#!/bin/sh
# Slurm's commands, by the name that this is called by. sbatch runs an array at once; `node.sh` decides each task's fate.
case ${0##*/} in
scontrol) printf 'MaxArraySize = 9\nSelectTypeParameters = CR_CORE_MEMORY\nDefMemPerCPU = 100\n' ;;
sacct) cat accounts ;;
squeue) case $* in *%o*) cat scripts ;; esac ;;
sbatch)
    echo "$@" >>submitted
    job=$(($(wc -l <submitted)))
    for word; do case $word in --array=*) last=${word##*-} ;; esac; done
    echo "$job $word" >>scripts
    for index in $(seq 0 "$last"); do (
        export SLURM_ARRAY_JOB_ID=$job SLURM_ARRAY_TASK_ID=$index SLURMD_NODENAME=n$job$index
        exec >"out/slurm/logs/${job}_$index.log" 2>&1
        end() { echo "${job}_$index|$1|$SLURMD_NODENAME" >>accounts; exit; }
        unmounted() { sed 's|^/bin/sh .*|/not/mounted|' "$word" | sh; exit; }
        . ./node.sh
        sh "$word"
    ) done
    [ "$job" != 1 ] || { echo "sbatch: error: Socket timed out on send/recv operation" >&2; exit 1; }
    echo "$job"
    ;;
esac
