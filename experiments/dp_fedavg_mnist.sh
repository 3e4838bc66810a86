#!/usr/bin/env bash
# Runs dp_fedavg_mnist.experiment (see run.sh).
#   experiments/dp_fedavg_mnist.sh [OUT_DIR] [FLAG...]      dp_fedavg.csv
#   CLIP=0.5 LR=0.1
exec "$(dirname "$0")/run.sh" dp_fedavg_mnist "$@" --set "${CLIP:+clip=$CLIP} ${LR:+client.lr=$LR}"
