#!/usr/bin/env bash
# Runs codistillation.experiment (see run.sh).
#   experiments/codistillation.sh [OUT_DIR] [FLAG...]      codistillation.md;  SEEDS=10
exec "$(dirname "$0")/run.sh" codistillation "$@" ${SEEDS:+--seeds "$SEEDS"}
