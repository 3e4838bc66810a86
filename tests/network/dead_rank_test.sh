#!/usr/bin/env bash
# The loop of experiments/cluster/train.sbatch, with mpirun on this machine and without Slurm: a job whose rank is killed
# resumes by itself and ends with the simulation's model. A refusal, the last restart and a signal end the job.
#   tests/network/dead_rank_test.sh
set -euo pipefail
cd "$(dirname "$0")/../.."
GOSSAMER=$(realpath "${GOSSAMER:-build/release/gossamer}")
work=$(mktemp -d)
job=
# The job may have ended already.
trap '[[ -z $job ]] || kill -TERM $job 2>/dev/null || true; wait; rm -rf "$work"' EXIT
echo "localhost slots=2" >"$work/hosts"
export GOSSAMER OMP_NUM_THREADS=1 OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
export OMPI_MCA_orte_default_hostfile=$work/hosts PRTE_MCA_prte_default_hostfile=$work/hosts
export OMPI_MCA_btl=self,vader OMPI_MCA_oob_tcp_if_include=lo

fail() {
  echo "dead_rank_test.sh: $*" >&2
  tail -n 20 "$work/log" >&2
  exit 1
}
if ! mpirun --bind-to core --map-by slot:PE=1 true >/dev/null 2>&1; then
  echo "dead_rank_test.sh: skipped: mpirun cannot bind two ranks to cores here"
  exit 77
fi

keys=(--data.clients 2 --topology.name ring --model.name logistic --run.eval_every 100 --server.checkpoint_every 50 -q)
submit() { # NAME KEYS...
  bash experiments/cluster/train.sbatch "${keys[@]}" --run.out "$work/$1" "${@:2}" >"$work/log" 2>&1 &
  job=$!
}
expect_end() { # CODE RESTARTS
  local status=0
  wait "$job" || status=$?
  job=
  ((status == $1)) || fail "the job has ended with $status, not $1"
  [[ $(grep -c resuming "$work/log") == "$2" ]] || fail "expected $2 restarts"
}
await_checkpoint() { # NAME
  until compgen -G "$work/$1/checkpoint/round-*.ckpt" >/dev/null; do
    kill -0 "$job" 2>/dev/null || fail "the job has ended without a checkpoint"
    sleep 0.02
  done
}
kill_rank() { kill -KILL "$(pgrep -P "$(pgrep -P "$job")" | tail -n 1)"; }
model_of() { sed -n 's/.*"model_sha256": "\(.*\)".*/\1/p' "$work/$1/summary.json"; }

"$GOSSAMER" simulate "${keys[@]}" --run.rounds 2000 --run.out "$work/simulated"
submit killed --run.rounds 2000
await_checkpoint killed
kill_rank
expect_end 0 1
[[ $(model_of killed) == "$(model_of simulated)" ]] || fail "the resumed job's model is not the simulation's"

submit refused --run.rounds many
expect_end 2 0

RESTARTS=0 submit last --run.rounds 1000000
await_checkpoint last
kill_rank
expect_end 137 0

submit cancelled --run.rounds 1000000
await_checkpoint cancelled
kill -TERM "$job"
expect_end 143 0
echo "dead_rank_test.sh: a job with a killed rank has resumed to the simulation's model"
