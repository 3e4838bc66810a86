#!/usr/bin/env bash
# What three papers on compression say of training, on MNIST, beside 32-bit floats:
#   wangni      logistic regression, 4 workers, a tenth of the values: training loss after 10 epochs within 5% of that of
#               32-bit floats, and below that of as many values chosen with equal probabilities (Wangni et al. 2018)
#   adacomp     LeNet, 20 asynchronous workers, 10 epochs, 0.5% of the values: a 50th of the bytes or fewer, at most a point
#               of accuracy lost (Hardy et al. 2017). server.lr is 1 as in the paper, since each value is divided by its
#               staleness; 32-bit floats have the default, 1 / 20
#   sketched    2NN, FedAvg with a tenth of 100 clients: rotated, a quarter of the values, 2 bits each: a 40th of the bytes
#               of an update or fewer, at most twice the rounds to 95% (Konecny et al. 2016)
#   experiments/compression_papers.sh [OUT_DIR]     compression_papers.csv. Ends with 77 where MNIST is missing, with 1
#                                                   where one of these does not hold.
set -euo pipefail
cd "$(dirname "$0")/.."
source experiments/resume.sh
gossamer=${GOSSAMER:-build/release/gossamer}
out=${1:-runs/compression_papers}
mkdir -p "$out"
"$gossamer" simulate --dry-run --data.dataset mnist >/dev/null || { (($? == 4)) && exit 77; exit 1; }

train() { # NAME, keys ...
  local name=$1
  shift
  is_done "$out/$name" ||
    "$gossamer" simulate --data.dataset mnist --data.partition iid --server.checkpoint_every 0 -q --run.overwrite "$@" \
      --run.out "$out/$name"
}

steps=(--data.clients 4 --cohort.fraction 1 --client.local_steps 1 --client.batch_size 64 --run.rounds 2340 --client.lr 0.1
  --model.name logistic --run.eval_every 234)
train wangni-none "${steps[@]}"
train wangni "${steps[@]}" --compression.up wangni --compression.wangni.density 0.1
train wangni-uniform "${steps[@]}" --compression.up random_k --compression.random_k.density 0.1 --compression.error_feedback off

workers=(--data.clients 20 --cohort.fraction 1 --sync.mode async --client.local_steps 1 --client.batch_size 64
  --run.rounds 9360 --run.eval_every 936 --model.name lenet --client.lr 0.2)
train adacomp-none "${workers[@]}"
train adacomp "${workers[@]}" --compression.up adacomp --compression.adacomp.density 0.005 --server.lr 1

federated=(--data.clients 100 --cohort.fraction 0.1 --client.local_epochs 1 --client.batch_size 10 --client.lr 0.1
  --model.name mlp --run.rounds 120 --run.target_accuracy 0.95)
train sketched-none "${federated[@]}"
train sketched "${federated[@]}" --compression.up sketched --compression.sketched.bits 2 --compression.sketched.density 0.25

python3 - "$out" <<'PY'
import csv, json, sys
out = sys.argv[1]
def summary(name):
    return json.load(open(f"{out}/{name}/summary.json"))
def rounds(name):
    return [json.loads(line) for line in open(f"{out}/{name}/metrics.jsonl")]
def last_loss(name):
    last = rounds(name)[-234:]
    return sum(r["train_loss"] for r in last) / len(last)
def bytes_an_update(name):
    return summary(name)["bytes_up"] / sum(r["clients"] for r in rounds(name))
rows, faults = [], []
def check(what, value, holds, bound):
    rows.append([what, f"{value:.4g}", bound])
    print(f"{what:60} {value:10.4g}   {bound}")
    if not holds:
        faults.append(f"{what} is {value:.4g}; expected {bound}")

dense, sparse, uniform = (last_loss(n) for n in ("wangni-none", "wangni", "wangni-uniform"))
check("wangni: training loss over that of 32-bit floats", sparse / dense, sparse <= 1.05 * dense, "at most 1.05")
check("wangni: training loss over that of equal probabilities", sparse / uniform, sparse < uniform, "below 1")
check("wangni: values of equal probabilities, bytes", bytes_an_update("wangni-uniform"), True, "")
check("wangni: bytes", bytes_an_update("wangni"), True, "")
ratio = bytes_an_update("adacomp-none") / bytes_an_update("adacomp")
check("adacomp: times fewer bytes", ratio, ratio >= 50, "at least 50")
lost = 100 * (summary("adacomp-none")["final_test_accuracy"] - summary("adacomp")["final_test_accuracy"])
dense = summary("adacomp-none")["final_test_accuracy"]
check("adacomp: accuracy of 32-bit floats", dense, dense >= 0.95, "at least 0.95")
check("adacomp: points of accuracy lost", lost, lost <= 1, "at most 1")
ratio = bytes_an_update("sketched-none") / bytes_an_update("sketched")
check("sketched: times fewer bytes an update", ratio, ratio >= 40, "at least 40")
needed = [summary(n)["rounds_to_target"] for n in ("sketched", "sketched-none")]
times = needed[0] / needed[1] if None not in needed else float("inf")
check("sketched: times as many rounds to 95%", times, times <= 2, "at most 2")
with open(f"{out}/compression_papers.csv", "w", newline="") as file:
    table = csv.writer(file)
    table.writerow(["what", "figure", "expected"])
    table.writerows(rows)
for fault in faults:
    print("FAILED:", fault)
sys.exit(1 if faults else 0)
PY
