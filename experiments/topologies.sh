#!/usr/bin/env bash
# Runs topologies.experiment (see run.sh).
#   experiments/topologies.sh [OUT_DIR] [FLAG...]      topologies.csv; round, bytes and time as .svg and .png
#   ROUNDS=40
exec "$(dirname "$0")/run.sh" topologies "$@" --set "${ROUNDS:+run.rounds=$ROUNDS}"
