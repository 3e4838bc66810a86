#!/usr/bin/env bash
# gossamer.torch.data_parallel beside DistributedDataParallel, its PowerSGD hook and torchft, on two hosts that are
# network namespaces with wires of 100 Mbit/s. data_parallel_table.py has the method and the bars. About four minutes.
# PYTHON needs the current PyTorch and the package gossamer; torchft 0.2.0 needs opentelemetry-sdk 1.39.
# Ends with 77 if namespaces are not permitted, and with 1 if a bar is missed.
#   PYTHON=venv/bin/python experiments/bench/data_parallel.sh data/shakespeare [--steps N] [--parts wire loopback kill]
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
unset OPENBLAS_CORETYPE OPENBLAS_L2_SIZE
export OMP_NUM_THREADS=1 MALLOC_MMAP_THRESHOLD_=$((1 << 30)) MALLOC_TRIM_THRESHOLD_=$((1 << 30))
export PYTHONPATH=$here/../../examples/python${PYTHONPATH:+:$PYTHONPATH}
exec timeout 900 "$here/../../tests/network/hosts.sh" --rate 100 --burst 2 2 \
  "${PYTHON:-python3}" "$here/data_parallel_table.py" "$@"
