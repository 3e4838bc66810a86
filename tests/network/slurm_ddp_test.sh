#!/usr/bin/env bash
# DistributedDataParallel with srun's four ranks on two nodes (slurm_cluster.sh). A job that is requeued within an epoch
# goes on from its checkpoint, and must end with the model of an unbroken job.
#   [PYTHON=PROGRAM] tests/network/slurm_ddp_test.sh
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=tests/network/slurm_cluster.sh
source tests/network/slurm_cluster.sh
export PYTHON=${PYTHON:-/usr/bin/python3} OMP_NUM_THREADS=1

"$PYTHON" -c 'import sys, gossamer; gossamer.keygen(sys.argv[1], clients=4)' "$work/keys"
cat >"$work/job.sbatch" <<'JOB'
#!/bin/sh
#SBATCH --nodes=2 --ntasks-per-node=2 --requeue --open-mode=append
srun "$PYTHON" tests/network/requeued_ddp.py "tcp://$SLURMD_NODENAME:5555" "$@"
JOB
submit() { # NAME [STEP]: prints the number of the job
  mkdir "$work/$1"
  on host0 sbatch --parsable --output="$work/$1.log" "$work/job.sbatch" "$work/keys" "$work/$1" "${@:2}"
}
expect() { # NAME TEXT
  for rank in 0 1 2 3; do
    [[ $(cat "$work/$1/rank$rank") == "$2" ]] || fail "job $1: expected '$2': $(cat "$work/$1"/rank* "$work/$1.log")"
  done
}
is_pending() { [[ $(on host0 squeue --noheader --format=%T --job "$1") == PENDING ]]; }

job=$(submit whole)
until_true "the job to end" ended "$job"
model=$(sed 's/.*: //' "$work/whole/rank0") || fail "$(cat "$work/whole.log")"
expect whole "steps 0 to 40 of 4 ranks: $model"

job=$(submit requeued 23)
until_true "step 23" test -e "$work/requeued/stalled"
on host0 scontrol requeue "$job"
until_true "the job to be queued" is_pending "$job"
# Slurm would wait for two minutes. It kills a job that starts in the second in which its credential was revoked.
on host0 scontrol update JobId="$job" StartTime=now+2
until_true "the requeued job to end" ended "$job"
expect requeued "steps 20 to 40 of 4 ranks: $model"
echo "$name: four ranks on two nodes, requeued once: the model of the unbroken job"
