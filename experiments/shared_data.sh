#!/usr/bin/env bash
# What a little common data is worth if each client has one class only (Zhao et al. 2018: 30 points on CIFAR-10 with 5% of
# it): MNIST, the 2NN, 10 clients, 60 rounds of one epoch.
#   experiments/shared_data.sh [OUT_DIR]
# Ends with 77 if MNIST is missing, with 1 if 5% are worth less than 10 points.
set -euo pipefail
cd "$(dirname "$0")/.."
source experiments/resume.sh
gossamer=${GOSSAMER:-build/release/gossamer}
out=${1:-runs/shared_data}
for share in 0 0.05; do
  is_done "$out/$share" && continue
  "$gossamer" simulate -q --run.out "$out/$share" --run.overwrite --data.dataset mnist --data.clients 10 \
    --data.partition shards --data.shards_per_client 1 --data.shared_fraction "$share" --cohort.fraction 1 --model.name mlp \
    --client.batch_size 100 --client.lr 0.05 --run.rounds 60 --run.eval_every 10 --server.checkpoint_every 0 ||
    { (($? == 4)) && exit 77; exit 1; }
done
python3 - "$out" <<'PY'
import json
import sys

alone, shared = (json.load(open(f"{sys.argv[1]}/{share}/summary.json"))["final_test_accuracy"] for share in ("0", "0.05"))
print(f"without {alone:.2%}, with 5% common data {shared:.2%}")
sys.exit(shared < alone + 0.1)
PY
