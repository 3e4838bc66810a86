#!/usr/bin/env bash
# Accuracy with clients whose classes differ, beside NIID-Bench's figures (Li, Diao, Chen, He: "Federated learning on non-IID
# data silos: an experimental study", ICDE 2022, as Flower reproduces them): LeNet, 10 clients, Dirichlet 0.5, 50 rounds of 10
# epochs in batches of 64.
#   experiments/niid_bench.sh [OUT_DIR]      the runs and niid_bench.md, the table; goes on where it stopped
#   RUNS="mnist/fedavg fashion_mnist/scaffold ..." ROUNDS=50
# Ends with 77 if a data set is missing; with 1 if an accuracy is more than 0.5 points below its figure.
set -euo pipefail
cd "$(dirname "$0")/.."
source experiments/resume.sh
gossamer=${GOSSAMER:-build/release/gossamer}
out=${1:-runs/niid_bench}
rounds=${ROUNDS:-50}
read -ra runs <<<"${RUNS:-mnist/fedavg mnist/scaffold mnist/fedprox mnist/fednova fashion_mnist/fedavg fashion_mnist/scaffold}"
mkdir -p "$out"

common=(--data.clients 10 --data.partition dirichlet --data.alpha 0.5 --cohort.fraction 1 --model.name lenet
  --client.batch_size 64 --client.local_epochs 10 --run.rounds "$rounds" --run.eval_every 5 --server.checkpoint_every 5 -q)
keys_of() { # RUN: SCAFFOLD's control variates are those of plain steps
  case $1 in
    fashion_mnist/scaffold) echo "--client.lr 0.05 --client.clip_gradients 5" ;; # unstable without clipping
    */scaffold) echo "--client.lr 0.05" ;;
    */fedprox) echo "--client.lr 0.01 --client.momentum 0.9 --algorithm.fedprox.mu 0.01" ;;
    *) echo "--client.lr 0.01 --client.momentum 0.9" ;;
  esac
}
for run in "${runs[@]}"; do
  data=${run%/*} algorithm=${run#*/} folder=$out/$run
  is_done "$folder" && continue
  "$gossamer" simulate --dry-run --data.dataset "$data" >/dev/null || { (($? == 4)) && exit 77; exit 1; }
  read -ra keys <<<"$(keys_of "$run")"
  "$gossamer" simulate --run.out "$folder" --run.resume --data.dataset "$data" --algorithm.name "$algorithm" "${common[@]}" \
    "${keys[@]}"
done

python3 - "$out" "${runs[@]}" <<'PY'
import json, sys
published = {"mnist/fedavg": 98.89, "mnist/scaffold": 99.07, "mnist/fedprox": 99.02, "mnist/fednova": 98.03,
             "fashion_mnist/fedavg": 88.09, "fashion_mnist/scaffold": 88.44}
out, runs = sys.argv[1], sys.argv[2:]
lines = ["| Data set | Algorithm | Rounds | Accuracy | NIID-Bench |", "|---|---|---:|---:|---:|"]
behind = []
for run in runs:
    with open(f"{out}/{run}/summary.json") as file:
        summary = json.load(file)
    accuracy = 100 * summary["final_test_accuracy"]
    data, algorithm = run.split("/")
    lines.append(f"| `{data}` | `{algorithm}` | {summary['rounds']} | {accuracy:.2f}% | {published[run]:.2f}% |")
    if accuracy < published[run] - 0.5:
        behind.append(run)
text = "\n".join(lines) + "\n"
with open(f"{out}/niid_bench.md", "w") as file:
    file.write(text)
print(text, end="")
if behind:
    sys.exit("more than 0.5 points behind: " + ", ".join(behind))
PY
