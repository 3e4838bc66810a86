#!/usr/bin/env bash
# Runs fedavg_vs_easgd.experiment (see run.sh).
#   experiments/fedavg_vs_easgd.sh [OUT_DIR] [FLAG...]      comparison.svg and .png
exec "$(dirname "$0")/run.sh" fedavg_vs_easgd "$@"
