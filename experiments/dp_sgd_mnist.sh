#!/usr/bin/env bash
# Runs dp_sgd_mnist.experiment (see run.sh).
#   experiments/dp_sgd_mnist.sh [--slow] [OUT_DIR] [FLAG...]      abadi.csv and dp_sgd_mnist.svg; --slow: the CNN too
#   SEED=1 LR8=0.05 LR4=0.05 LR2=0.1
only=(--only abadi)
[[ ${1:-} != --slow ]] || { only=() && shift; }
exec "$(dirname "$0")/run.sh" dp_sgd_mnist "$@" "${only[@]}" --set "${SEED:+seed=$SEED} ${LR8:+lr8=$LR8} ${LR4:+lr4=$LR4} ${LR2:+lr2=$LR2}"
