#!/usr/bin/env bash
# Runs fedavg_vs_easgd.experiment (see run.sh).
#   scripts/get_data.sh cifar10_fifth data/cifar10            its data
#   experiments/fedavg_vs_easgd.sh [OUT_DIR] --only curves    the README's curves.svg, in minutes
#   experiments/fedavg_vs_easgd.sh [OUT_DIR] [FLAG...]        all sweeps, in hours; also needs fashion_mnist
exec "$(dirname "$0")/run.sh" fedavg_vs_easgd "$@"
