#!/usr/bin/env bash
# Runs compression_papers.experiment (see run.sh).
#   experiments/compression_papers.sh [OUT_DIR] [FLAG...]      compression_papers.csv and verdicts.csv
exec "$(dirname "$0")/run.sh" compression_papers "$@"
