#!/usr/bin/env bash
# Users' modules in Gossamer beside the current PyTorch and Opacus, on one thread, REPEATS (5) times in turns. ROWs are
# gpt, resnet_224, dp_sgd, lstm, resnet, transformer, cnn_1d and mlp; all without one. See docs/internals/benchmarks.md.
#   experiments/bench/pytorch_table.sh [--json OUT.json] [ROW...]
# VENV names a virtual environment with torch, torchvision and opacus; without it build/bench_pytorch is made.
# GOSSAMER names the program.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
venv=${VENV:-$root/build/bench_pytorch}
if [[ -z ${VENV:-} && ! -f $venv/complete ]]; then
  "${PYTHON:-python3}" -m venv "$venv"
  "$venv/bin/pip" install --quiet torch torchvision opacus
  touch "$venv/complete"
fi
peak=$(mktemp)
trap 'rm -f "$peak"' EXIT
# With Debian's Python, torch.compile would link Debian's libtorch, and then silently do without vector instructions.
torch=$("$venv/bin/python" -c 'import importlib.util; print(importlib.util.find_spec("torch").origin)')
printf '#!/bin/sh\nexec %q -L%q "$@"\n' "${CXX:-g++}" "${torch%/*}/lib" >"$venv/bin/torch-g++"
chmod +x "$venv/bin/torch-g++"
export CXX=$venv/bin/torch-g++
"${CC:-cc}" -O2 -march=native -ffp-contract=fast -o "$peak" "$root/experiments/bench/peak.c"
unset OPENBLAS_CORETYPE OPENBLAS_L2_SIZE
MALLOC_MMAP_THRESHOLD_=$((1 << 30)) MALLOC_TRIM_THRESHOLD_=$((1 << 30)) OMP_NUM_THREADS=1 PYTHONPATH=$root/python \
  "$venv/bin/python" -B "$root/experiments/bench/pytorch_table.py" "${GOSSAMER:-$root/build/release/gossamer}" "$peak" "$@"
