#!/usr/bin/env bash
# Runs robust.experiment (see run.sh).
#   experiments/robust.sh [OUT_DIR] [FLAG...]      robust.csv and robust.md
#   AGGREGATORS="mean mix-median ..." ATTACKS="none sign_flip ..." CASES="iid dirichlet" ROUNDS=30
exec "$(dirname "$0")/run.sh" robust "$@" --set "${AGGREGATORS:+aggregators=$AGGREGATORS} ${ATTACKS:+attacks=$ATTACKS} ${CASES:+cases=$CASES} ${ROUNDS:+run.rounds=$ROUNDS}"
