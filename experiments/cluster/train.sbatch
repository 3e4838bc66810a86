#!/usr/bin/env bash
# A run on a Slurm cluster: client k lives on rank k mod (nodes x ranks a node).
#   sbatch [--nodes N --ntasks-per-node N ...] experiments/cluster/train.sbatch [CONFIG] --run.out DIR [--key VALUE ...]
# Submit from the root of a checkout that all nodes see under the same path; DIR must be seen by all of them, too. A job
# that was ended (its time was up, a node failed) goes on from the newest checkpoint in DIR when it is submitted or
# queued again. NETWORK=10.0.0.0/16 (or names of interfaces) in the environment chooses the network.
# If a rank dies, the job resumes by itself, at most RESTARTS (10) times.
# With a GPU for each rank, and eight cores that decode its images:
#   sbatch --nodes 1 --ntasks-per-node 4 --gpus-per-node 4 --cpus-per-task 8 experiments/cluster/train.sbatch \
#     CONFIG --run.out DIR --run.device cuda
#SBATCH --job-name=gossamer
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=2
#SBATCH --cpus-per-task=1
#SBATCH --hint=nomultithread
#SBATCH --time=01:00:00
#SBATCH --requeue
#SBATCH --open-mode=append
set -euo pipefail

# The clone's program needs the mpirun that it was built with.
[[ -n ${GOSSAMER:-} || ! -x build/conda/bin/mpirun ]] || PATH=$PWD/build/conda/bin:$PATH

# Ranks are bound to whole cores, so Slurm must not count the threads of a core as CPUs (--hint above).
keys=(--bind-to core --map-by "slot:PE=${SLURM_CPUS_PER_TASK:-1}")
# Without a number, Open MPI 5.0.0 to 5.0.6 would divide the tasks by PE.
tasks=${SLURM_NTASKS:-$((${SLURM_NNODES:-0} * ${SLURM_NTASKS_PER_NODE:-0}))}
((tasks == 0)) || keys+=(-n "$tasks")
if [[ -n ${NETWORK:-} ]]; then
  keys+=(--mca btl_tcp_if_include "$NETWORK" --mca oob_tcp_if_include "$NETWORK")
fi
# srun, by which mpirun starts the other nodes, would take that for itself up to Slurm 21.08: one core for all ranks.
unset SLURM_CPUS_PER_TASK

job=
trap '[[ -z $job ]] || kill -TERM $job 2>/dev/null || true; wait; exit 143' TERM INT
for ((restarts = ${RESTARTS:-10}; ; --restarts)); do
  mpirun "${keys[@]}" "${GOSSAMER:-build/release/gossamer}" train "$@" --run.resume &
  job=$!
  status=0
  wait $job || status=$?
  # The program's own refusals and failures would only be repeated.
  if [[ $status == [0234] ]] || ((restarts <= 0)); then exit $status; fi
  echo "train.sbatch: mpirun has ended with $status; resuming (restarts left: $((restarts - 1)))" >&2
done
