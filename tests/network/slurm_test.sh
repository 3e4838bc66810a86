#!/usr/bin/env bash
# experiments/cluster/train.sbatch on a Slurm cluster of two hosts (hosts.sh) with two ranks each: the model must be
# that of the same run in simulation, and a job that is cancelled under way and submitted again must end with it too.
# Ends with 77 without slurm-wlm and munge, or where the machine does not permit such hosts.
#   tests/network/slurm_test.sh
set -euo pipefail
cd "$(dirname "$0")/../.."
gossamer=$(realpath "${GOSSAMER:-build/release/gossamer}")
# shellcheck source=tests/network/slurm_cluster.sh
source tests/network/slurm_cluster.sh
export GOSSAMER=$gossamer NETWORK=$GOSSAMER_SUBNET OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1

keys=(--data.clients 4 --cohort.fraction 1 --model.name logistic --run.eval_every 100 --server.checkpoint_every 5
  --run.rounds 2000 -q)
submit() { # NAME: prints the number of the job
  on host0 sbatch --parsable --output="$work/$1.log" experiments/cluster/train.sbatch "${keys[@]}" --run.out "$work/$1"
}
has_checkpoint() { compgen -G "$work/$1/checkpoint/round-*" >/dev/null; }
model_of() { sed -n 's/.*"model_sha256": "\(.*\)".*/\1/p' "$work/$1/summary.json"; }

"$gossamer" simulate "${keys[@]}" --run.out "$work/simulated"

job=$(submit whole)
until_true "the job to end" ended "$job"
[[ $(model_of whole) == "$(model_of simulated)" ]] || {
  cat "$work/whole.log" >&2
  fail "the job's model is not the simulation's"
}

job=$(submit parts)
until_true "a checkpoint" has_checkpoint parts
on host0 scancel "$job"
until_true "the cancelled job to end" ended "$job"
[[ ! -e $work/parts/summary.json ]] || grep -q '"stopped_by": "signal"' "$work/parts/summary.json" ||
  fail "the job was done before it could be cancelled"
job=$(submit parts)
until_true "the second job to end" ended "$job"
[[ $(model_of parts) == "$(model_of simulated)" ]] || {
  cat "$work/parts.log" >&2
  fail "the model of the job that was cancelled and went on is not the simulation's"
}
echo "slurm_test.sh: four ranks on two nodes, whole and with an interruption: the simulation's model"
