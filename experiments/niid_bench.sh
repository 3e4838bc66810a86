#!/usr/bin/env bash
# Runs niid_bench.experiment (see run.sh).
#   experiments/niid_bench.sh [OUT_DIR] [FLAG...]      niid_bench.md
#   RUNS="mnist/fedavg fashion_mnist/scaffold ..." ROUNDS=50
exec "$(dirname "$0")/run.sh" niid_bench "$@" --set "${RUNS:+cases=${RUNS//\//-}} ${ROUNDS:+run.rounds=$ROUNDS}"
