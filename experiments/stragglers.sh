#!/usr/bin/env bash
# Runs stragglers.experiment (see run.sh).
#   experiments/stragglers.sh [OUT_DIR] [FLAG...]      stragglers.csv; transient, persistent and staleness as .svg and .png
#   LR=0.464 ROUNDS=4000
exec "$(dirname "$0")/run.sh" stragglers "$@" --set "${LR:+client.lr=$LR} ${ROUNDS:+rounds=$ROUNDS}"
