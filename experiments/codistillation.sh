#!/usr/bin/env bash
# Peers with few examples: the first 1000 of MNIST, the 2NN, 4 peers with 250 examples each, 1000 steps in batches of 10.
# Each trains alone, learns from the others' predictions (codistillation), or averages its model with theirs (gossip),
# with an exchange every 25 or every 250 steps.
#   experiments/codistillation.sh [OUT_DIR]     the runs and codistillation.md, the table; goes on where it stopped
#   SEEDS=10 (2 at least)
# Ends with 77 if MNIST is missing; with 1 if codistillation is not better than training alone.
set -euo pipefail
cd "$(dirname "$0")/.."
source experiments/resume.sh
gossamer=${GOSSAMER:-build/release/gossamer}
out=${1:-runs/codistillation}
seeds=${SEEDS:-10} steps=1000 burn_in=250
mkdir -p "$out/mnist"
"$gossamer" simulate --dry-run --data.dataset mnist >/dev/null || { (($? == 4)) && exit 77; exit 1; }

python3 - "${GOSSAMER_DATA:-data}/mnist" "$out/mnist" <<'PY'
import gzip, os, struct, sys
source, target = sys.argv[1:]
def read(name):
    path = f"{source}/{name}"
    with open(path, "rb") if os.path.exists(path) else gzip.open(path + ".gz") as file:
        return file.read()
for name, header, example in (("images-idx3", 16, 28 * 28), ("labels-idx1", 8, 1)):
    data = read(f"train-{name}-ubyte")
    with open(f"{target}/train-{name}-ubyte", "wb") as file:
        file.write(data[:4] + struct.pack(">I", 1000) + data[8:header + 1000 * example])
    with open(f"{target}/t10k-{name}-ubyte", "wb") as file:
        file.write(read(f"t10k-{name}-ubyte"))
PY

common=(--data.dataset mnist --data.path "$out/mnist" --data.clients 4 --model.name mlp --client.batch_size 10
  --client.lr 0.1 --topology.name gossip --topology.graph complete --server.checkpoint_every 0 -q --run.overwrite)
keys_of() { # METHOD STEPS_PER_ROUND
  case $1 in
    alone) echo "--algorithm.name codistillation --algorithm.codistillation.weight 0" ;;
    codistillation)
      echo "--algorithm.name codistillation --algorithm.codistillation.burn_in_rounds $((burn_in / $2))"
      ;;
    gossip) echo "--algorithm.name local_sgd" ;;
  esac
}
names=(alone-25 codistillation-25 codistillation-250 gossip-25 gossip-250)
for name in "${names[@]}"; do
  every=${name#*-}
  read -ra keys <<<"$(keys_of "${name%-*}" "$every")"
  for ((seed = 1; seed <= seeds; ++seed)); do
    run=$out/$name/$seed
    is_done "$run" ||
      "$gossamer" simulate --run.out "$run" "${common[@]}" "${keys[@]}" --run.seed "$seed" --client.local_steps "$every" \
        --run.rounds $((steps / every)) --run.eval_every $((steps / every))
  done
done

python3 - "$out" "$seeds" "${names[@]}" <<'PY'
import json, statistics, sys
out, seeds, names = sys.argv[1], int(sys.argv[2]), sys.argv[3:]
lines = ["| | Steps per exchange | Test accuracy | Standard error | Sent by a peer |", "|---|---:|---:|---:|---:|"]
mean = {}
for name in names:
    summaries = [json.load(open(f"{out}/{name}/{seed}/summary.json")) for seed in range(1, seeds + 1)]
    accuracies = [100 * summary["final_test_accuracy"] for summary in summaries]
    mean[name] = statistics.mean(accuracies)
    error = statistics.stdev(accuracies) / seeds ** 0.5
    method, every = name.split("-")
    lines.append(f"| {method} | {every if method != 'alone' else ''} | {mean[name]:.1f}% | {error:.1f} | "
                 f"{summaries[0]['bytes_up'] / 4e6:.0f} MB |")
text = "\n".join(lines) + "\n"
with open(f"{out}/codistillation.md", "w") as file:
    file.write(text)
print(text, end="")
sys.exit(mean["codistillation-25"] <= mean["alone-25"])
PY
