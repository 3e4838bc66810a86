#!/usr/bin/env bash
# Runs adaptive_tau.experiment (see run.sh).
#   experiments/adaptive_tau.sh [OUT_DIR] [FLAG...]      adaptive_tau.csv
exec "$(dirname "$0")/run.sh" adaptive_tau "$@"
