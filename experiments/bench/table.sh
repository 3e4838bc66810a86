#!/usr/bin/env bash
# Gossamer beside other programs on this machine: speed and memory, REPEATS (3) times in turns, as medians with the lowest
# and the highest value. Peers have the allocator thresholds, the BLAS kernels and the threads that Gossamer chooses for
# itself, and each row names the command that runs the peer. GROUPs are train, round, ddp, sums, memory and growth; all
# without one.
#   experiments/bench/table.sh [--json OUT.json] [GROUP...]
# OPENBLAS_CORETYPE and OPENBLAS_L2_SIZE are unset for everybody. Needs python3-torch for ddp and for the TorchScript
# file, mpirun for ddp and sums, and MNIST for round; rows without theirs are named as skipped.
set -euo pipefail
cd "$(dirname "$0")/../.."
unset OPENBLAS_CORETYPE OPENBLAS_L2_SIZE
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
exec "${PYTHON:-/usr/bin/python3}" experiments/bench/table.py "${GOSSAMER:-build/release/gossamer}" "$@"
