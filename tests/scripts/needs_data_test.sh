#!/usr/bin/env bash
# The scripts of the experiments skip without their data, and fail with unreadable data.
#   needs_data_test.sh SOURCE_DIR PROGRAM
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$1/experiments"
export GOSSAMER=$2 GOSSAMER_DATA="$work/my data"

# expect CODES COMMAND...
expect() {
  local code=0
  "${@:2}" >"$work/log" 2>&1 || code=$?
  [[ $code =~ ^($1)$ ]] && grep -qF "$GOSSAMER_DATA" "$work/log" && return
  echo "needs_data_test.sh: ${*:2} ended with $code, expected $1: $(cat "$work/log")" >&2
  exit 1
}
expect_of_all() {
  expect "$1" ./reproduce.sh experiments/fedavg_mnist_2nn_iid.ini "$work/out" 1:0.5
  expect "$1" ./run.sh dp_fedavg_mnist "$work/out"
  expect "$1" ./every_method.py --out "$work/out"
}

expect_of_all 77
expect 77 ./run.sh fedavg_vs_easgd "$work/out" --quick
mkdir -p "$GOSSAMER_DATA/mnist"
expect 4 ./needs_data.sh "$GOSSAMER" simulate --dry-run --data.dataset mnist
printf '\0\0\10\3' | tee "$GOSSAMER_DATA"/mnist/{train,t10k}-{images-idx3,labels-idx1}-ubyte >/dev/null
expect_of_all '1|4'
