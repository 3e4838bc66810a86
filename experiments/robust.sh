#!/usr/bin/env bash
# Accuracy with bad clients, by aggregator: MNIST, the 2NN, 20 clients of which 6 attack, one epoch a round, examples drawn
# at random (iid) and by label (Dirichlet 0.5). Each aggregator meets every attack, and none; its row has the worst.
#   experiments/robust.sh [OUT_DIR]     the runs, robust.csv (each run) and robust.md (the table); goes on where it stopped
#   AGGREGATORS="mean median ..." ATTACKS="none sign_flip ..." CASES="iid dirichlet" ROUNDS=30
#   An aggregator behind mix- gets the means of neighbours (server.neighbour_mixing).
# Ends with 77 where MNIST is missing; with 1 where, with examples drawn at random, the best aggregator is below 90% under
# its worst attack, mean is above 50%, or one but krum loses more than 1.5 points without attackers.
set -euo pipefail
cd "$(dirname "$0")/.."
source experiments/resume.sh
gossamer=${GOSSAMER:-build/release/gossamer}
out=${1:-runs/robust}
clients=20 bad=6
read -ra aggregators <<<"${AGGREGATORS:-mean median trimmed_mean krum multi_krum geometric_median centered_clipping mix-median}"
read -ra attacks <<<"${ATTACKS:-none sign_flip gaussian alie ipm label_flip}"
read -ra cases <<<"${CASES:-iid dirichlet}"
mkdir -p "$out"
"$gossamer" simulate --dry-run --data.dataset mnist >/dev/null || { (($? == 4)) && exit 77; exit 1; }

common=(--data.dataset mnist --data.clients "$clients" --model.name mlp --client.batch_size 50 --client.lr 0.1
  --cohort.fraction 1 --run.rounds "${ROUNDS:-30}" --run.eval_every 5 --server.checkpoint_every 0 -q --run.overwrite)
declare -A partition=([iid]="--data.partition iid" [dirichlet]="--data.partition dirichlet --data.alpha 0.5")
keys_of() { # AGGREGATOR
  local name=${1#mix-}
  echo "--server.aggregator $name"
  [[ $1 == "$name" ]] || echo "--server.neighbour_mixing $bad"
  case $name in
    krum | multi_krum) echo "--server.$name.bad_clients $bad" ;;
    trimmed_mean) echo "--server.trimmed_mean.share 0.3" ;;
  esac
}
for case in "${cases[@]}"; do
  for aggregator in "${aggregators[@]}"; do
    for attack in "${attacks[@]}"; do
      run=$out/$case/$aggregator/$attack
      is_done "$run" && continue
      read -ra keys <<<"${partition[$case]} $(keys_of "$aggregator" | tr '\n' ' ')"
      [[ $attack == none ]] || keys+=(--attack.name "$attack" --attack.clients "$bad")
      # A model that has diverged ends its run: that is its result.
      "$gossamer" simulate --run.out "$run" "${common[@]}" "${keys[@]}" || (($? == 3))
    done
  done
done

python3 - "$out" "${aggregators[*]}" "${attacks[*]}" "${cases[*]}" <<'PY'
import csv, json, sys
out, aggregators, attacks, cases = sys.argv[1], *(words.split() for words in sys.argv[2:])
def accuracy(*names):
    rounds = [json.loads(line) for line in open("/".join([out, *names]) + "/metrics.jsonl")]
    return next((r["test_accuracy"] for r in reversed(rounds) if r["test_accuracy"] is not None), 0.1)
table = {(c, g, a): accuracy(c, g, a) for c in cases for g in aggregators for a in attacks}
with open(f"{out}/robust.csv", "w", newline="") as file:
    rows = csv.writer(file)
    rows.writerow(["case", "aggregator", "attack", "test_accuracy"])
    rows.writerows([*names, value] for names, value in table.items())
real = [a for a in attacks if a != "none"]
lines = ["| | " + " | ".join(f"{c}, {what}" for c in cases for what in ("no attack", "worst attack")) + " |",
         "|---|" + "---:|" * 2 * len(cases)]
worst = {}
for aggregator in aggregators:
    cells = []
    for case in cases:
        calm = table.get((case, aggregator, "none"))
        cells.append("" if calm is None else f"{100 * calm:.1f}%")
        attack = min(real, key=lambda a: table[case, aggregator, a], default=None)
        if attack: worst[case, aggregator] = table[case, aggregator, attack]
        cells.append(f"{100 * worst[case, aggregator]:.1f}% (`{attack}`)" if attack else "")
    lines.append(f"| `{aggregator}` | " + " | ".join(cells) + " |")
text = "\n".join(lines) + "\n"
open(f"{out}/robust.md", "w").write(text)
print(text, end="")
iid = {g: value for (case, g), value in worst.items() if case == "iid"}
faults = []
if iid and max(iid.values()) < 0.9: faults.append("the best aggregator is below 90%")
if iid.get("mean", 0) > 0.5: faults.append("the mean withstands the attacks")
calm = {g: table["iid", g, "none"] for g in aggregators if ("iid", g, "none") in table}
for aggregator, value in calm.items():
    if "mean" in calm and aggregator != "krum" and value < calm["mean"] - 0.015:
        faults.append(f"{aggregator} loses more than 1.5 points without attackers")
print("\n".join(faults))
sys.exit(1 if faults else 0)
PY
