#!/usr/bin/env bash
# Runs easgd_async.experiment (see run.sh).
#   experiments/easgd_async.sh [OUT_DIR] [FLAG...]      async.svg, .png and .csv
#   EPOCHS=10
exec "$(dirname "$0")/run.sh" easgd_async "$@" --set "${EPOCHS:+epochs=$EPOCHS}"
