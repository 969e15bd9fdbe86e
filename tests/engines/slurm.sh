#!/usr/bin/env bash
# Runs a command beside a Slurm cluster of one node with two CPUs, whose arrays hold $MAX_ARRAY_SIZE tasks (default 2).
# It needs root, and Debian's slurmctld, slurmd and munge.
source "$(dirname "$0")/sandbox.sh"
mkdir -p /run/munge /run/slurm/{state,spool}
export SLURM_CONF=/run/slurm/slurm.conf
cat >"$SLURM_CONF" <<END
ClusterName=test
SlurmctldHost=localhost(127.0.0.1)
SlurmUser=root
StateSaveLocation=/run/slurm/state
SlurmdSpoolDir=/run/slurm/spool
SlurmctldLogFile=/run/slurm/controller.log
SlurmdLogFile=/run/slurm/node.log
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmdParameters=config_overrides
MailProg=/bin/true
MessageTimeout=60
MaxArraySize=${MAX_ARRAY_SIZE:-2}
NodeName=localhost NodeAddr=127.0.0.1 CPUs=2
PartitionName=main Nodes=ALL Default=YES MaxTime=60
END

mungekey --create --keyfile /run/munge/key
munged --key-file /run/munge/key --log-file /run/munge/log --seed-file /run/munge/seed
slurmctld
slurmd
until [ "$(sinfo --noheader --format %t)" = idle ]; do
    [ "$SECONDS" -lt 120 ] || { tail /run/slurm/*.log; exit 1; }
    sleep 0.2
done
"$@"
