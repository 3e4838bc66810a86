#!/usr/bin/env bash
# Runs shared_data.experiment (see run.sh).
#   experiments/shared_data.sh [OUT_DIR] [FLAG...]      shared.md
exec "$(dirname "$0")/run.sh" shared_data "$@"
