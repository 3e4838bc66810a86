#!/usr/bin/env bash
# The Python package beside a bare PyTorch loop, pfl-research, Flower and NVIDIA FLARE, REPEATS (5) times in turns.
# GROUPs are cnn, logistic, untested (logistic without evaluation), strategy, app-10, app-60, clients,
# batches-100, batches-1000, sizes, sizes-bfloat16, sizes-6 and large; all without one. See docs/internals/benchmarks.md.
#   experiments/bench/python_table.sh [--tiny] [--json OUT.json] [--only SUBJECT] [GROUP...]
# VENV names a virtual environment with torch, flwr[simulation], pfl, nvflare and cloudpickle; without it
# build/bench_python is made. GOSSAMER_LIBRARY names the library, GOSSAMER_DATA the folder with mnist/. All processes
# run in a network namespace that has only loopback, and end with this script.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
venv=${VENV:-$root/build/bench_python}
if [[ -z ${VENV:-} && ! -f $venv/complete ]]; then
  "${PYTHON:-python3}" -m venv "$venv"
  "$venv/bin/pip" install --quiet torch 'flwr[simulation]' pfl nvflare cloudpickle
  touch "$venv/complete"
fi
unset OPENBLAS_CORETYPE OPENBLAS_L2_SIZE http_proxy https_proxy HTTP_PROXY HTTPS_PROXY
# A SuperNode starts Python for each message, and needs compiled modules.
unset PYTHONDONTWRITEBYTECODE
export PYTHONPYCACHEPREFIX=$root/build/bench_bytecode
export PYTHONPATH=$root/python:$root/experiments/bench PATH=$venv/bin:$PATH
export GOSSAMER_LIBRARY=${GOSSAMER_LIBRARY:-$root/build/release/libgossamer.so.1}
export GOSSAMER_DATA=${GOSSAMER_DATA:-$root/../shared/data}
exec unshare --map-root-user --net --pid --fork --kill-child --mount-proc sh -c 'ip link set lo up && exec "$@"' sh \
  "$venv/bin/python" "$root/experiments/bench/python_table.py" "$@"
