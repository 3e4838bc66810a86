#!/usr/bin/env bash
# Runs fedsgd_vs_fedavg.experiment (see run.sh).
#   experiments/fedsgd_vs_fedavg.sh [OUT_DIR] [FLAG...]      sweep.csv
#   GRID="0.0464 0.1 ..."
exec "$(dirname "$0")/run.sh" fedsgd_vs_fedavg "$@" --set "${GRID:+grid=$GRID}"
