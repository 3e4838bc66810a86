#!/usr/bin/env bash
# gossamer.torch.DistributedDataParallel beside PyTorch's, its hooks and torchft, on two hosts that are network
# namespaces. data_parallel_table.py has the parts, the method and the bars. Up to ten minutes per part and turn.
# PYTHON needs the current PyTorch and the package gossamer; torchft 0.2.0 needs opentelemetry-sdk 1.39.
# Ends with 77 if namespaces are not permitted, and with 1 if a bar is missed.
#   PYTHON=venv/bin/python [STEPS=200] [TURNS=3] experiments/bench/data_parallel.sh data/shakespeare [PART...]
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
unset OPENBLAS_CORETYPE OPENBLAS_L2_SIZE
export OMP_NUM_THREADS=1 MALLOC_MMAP_THRESHOLD_=$((1 << 30)) MALLOC_TRIM_THRESHOLD_=$((1 << 30))
export PYTHONPATH=$here/../../examples/python${PYTHONPATH:+:$PYTHONPATH}
parts=("${@:2}") status=0
((${#parts[@]})) || parts=(loopback gigabit slow diloco kill)
for part in "${parts[@]}"; do
  rate=100
  [[ $part != gigabit ]] || rate=1000
  timeout $((1800 * ${TURNS:=3})) "$here/../../tests/network/hosts.sh" --rate $rate --burst 2 2 \
    "${PYTHON:-python3}" "$here/data_parallel_table.py" "${1:?the folder of the text}" "$part" \
    --steps "${STEPS:-200}" --turns "$TURNS" || status=$?
done
exit $status
