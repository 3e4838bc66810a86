#!/usr/bin/env bash
# Adaptive tau (Wang et al. 2019) on MNIST: 5 clients, logistic regression, batches of 100, a budget of 15 virtual seconds
# with the paper's measured times (a local step 13 ms, an exchange 132 ms), against every fixed tau of its grid under the
# same budget; examples drawn at random, by label (two digits a client), and between (Dirichlet).
#   experiments/adaptive_tau.sh [OUT_DIR]      the runs, and adaptive_tau.csv: the test loss of each
# Ends with 77 where MNIST is missing, with 1 where the loss of adaptive tau is more than 5% above that of the best fixed
# tau in some case, or one and the same fixed tau is best in all of them.
set -euo pipefail
cd "$(dirname "$0")/.."
source experiments/resume.sh
gossamer=${GOSSAMER:-build/release/gossamer}
out=${1:-runs/adaptive_tau}
budget=15
mkdir -p "$out"
"$gossamer" simulate --dry-run --data.dataset mnist >/dev/null || { (($? == 4)) && exit 77; exit 1; }

common=(--data.dataset mnist --data.clients 5 --model.name logistic --client.batch_size 100 --client.lr 0.01
  --devices.speed 7692 --devices.jitter 0.5 --network.latency_ms 65.8 --network.up_mbps 100000
  --network.down_mbps 100000 --server.checkpoint_every 0 -q --run.overwrite)
declare -A partition=([iid]="--data.partition iid" [label]="--data.partition shards --data.shards_per_client 2"
  [dirichlet]="--data.partition dirichlet --data.alpha 0.3")
taus=(1 2 3 5 7 10 20 30 50 70 100)
for case in iid label dirichlet; do
  read -ra keys <<<"${partition[$case]}"
  is_done "$out/$case/adaptive" ||
    "$gossamer" simulate --run.out "$out/$case/adaptive" "${common[@]}" "${keys[@]}" --algorithm.name adaptive_tau \
      --sync.budget_s $budget --sync.phi 0.0025 --run.rounds 1000
  for tau in "${taus[@]}"; do
    is_done "$out/$case/fixed-$tau" ||
      "$gossamer" simulate --run.out "$out/$case/fixed-$tau" "${common[@]}" "${keys[@]}" --algorithm.name local_sgd \
        --server.weighting uniform --client.local_steps "$tau" --run.rounds $((budget * 10000 / (130 * tau + 1316)))
  done
done

python3 - "$out" $budget "${taus[@]}" <<'PY'
import csv, json, sys
out, budget, taus = sys.argv[1], float(sys.argv[2]), sys.argv[3:]
def rounds(run): return [json.loads(line) for line in open(f"{run}/metrics.jsonl")]
def least(run): return min(r["test_loss"] for r in rounds(run) if r["time_s"] <= budget)
ok, best_taus = True, set()
with open(f"{out}/adaptive_tau.csv", "w", newline="") as file:
    table = csv.writer(file)
    table.writerow(["case", "tau", "test_loss"])
    for case in ("iid", "label", "dirichlet"):
        fixed = {tau: least(f"{out}/{case}/fixed-{tau}") for tau in taus}
        best = min(fixed, key=fixed.get)
        best_taus.add(best)
        adaptive = rounds(f"{out}/{case}/adaptive")
        loss = adaptive[-1]["test_loss"]
        steps = [r["samples"] / 500 for r in adaptive]
        for tau, value in fixed.items(): table.writerow([case, tau, value])
        table.writerow([case, "adaptive", loss])
        ok = ok and loss <= 1.05 * fixed[best] and adaptive[-1]["time_s"] <= budget * 1.02
        print(f"{case:10} adaptive {loss:.4f} (mean tau {sum(steps) / len(steps):.1f}, {adaptive[-1]['time_s']:.2f} s); "
              f"best fixed tau = {best}: {fixed[best]:.4f}; {100 * (loss / fixed[best] - 1):+.2f}% (5% at most)")
print("best fixed tau:", ", ".join(sorted(best_taus, key=int)))
sys.exit(0 if ok and len(best_taus) > 1 else 1)
PY
