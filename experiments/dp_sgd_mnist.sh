#!/usr/bin/env bash
# DP-SGD on MNIST as in Abadi et al. 2016, section 5.1: 60 principal directions found with noise, one hidden layer of
# 1000, lots of 600, clip norm 4, delta 1e-5, all examples in one place. What the directions cost is in every epsilon.
# Noise comes from a seed, so that figures repeat; MNIST is public.
#   experiments/dp_sgd_mnist.sh [--slow] [OUT_DIR]     a run for each noise; dp_sgd_mnist.csv, and dp_sgd_mnist.svg (and
#                                                      .png): accuracy against epsilon, beside training without privacy
#   --slow: also the CNN of TensorFlow Privacy's tutorial (95.0% there) at clip norm 1.5, noise 1.3, lots of 256, learning
#           rate 0.25 and 15 epochs, and the same with tanh for ReLU
# Ends with 77 where MNIST is missing, with 1 where an accuracy is below its bound: 88% at epsilon 0.5, 94% at 2, 95% after
# 100 epochs at noise 2, the CNN 94.5%.
set -euo pipefail
cd "$(dirname "$0")/.."
source experiments/resume.sh
gossamer=${GOSSAMER:-build/release/gossamer}
slow=
if [[ ${1:-} == --slow ]]; then
  slow=1
  shift
fi
out=${1:-runs/dp_sgd_mnist}
seed=${SEED:-1}
mkdir -p "$out"
"$gossamer" simulate --dry-run --data.dataset mnist >/dev/null || { (($? == 4)) && exit 77; exit 1; }

common=(--data.clients 1 --cohort.fraction 1 --server.checkpoint_every 0 --run.seed "$seed" -q --run.overwrite)
noisy=(--privacy.mechanism gaussian --privacy.placement example --privacy.delta 1e-5 --privacy.insecure_seed "$seed")
train() { # NAME, keys ...
  local name=$1
  shift
  is_done "$out/$name" || "$gossamer" simulate "$@" "${common[@]}" --run.out "$out/$name"
}
directions() { # NOISE
  [[ -f $out/data-$1/data.ini ]] ||
    "$gossamer" pca --data.dataset mnist --dimensions 60 --noise "$1" --out "$out/data-$1" --privacy.insecure_seed "$seed" -q
}
mlp=(--model.name mlp --model.mlp.hidden 1000 --client.batch_size 600)
private_mlp() { # NAME, noise of the directions, keys ...
  local name=$1 directions=$2
  shift 2
  directions "$directions"
  train "$name" "$out/data-$directions/data.ini" "${mlp[@]}" "${noisy[@]}" --privacy.clip_norm 4 "$@"
}

# The noise floor rises with the learning rate: more noise, a lower one.
private_mlp noise_8 16 --privacy.noise_multiplier 8 --client.lr "${LR8:-0.05}" --privacy.target_epsilon 0.5 --run.rounds 1000
private_mlp noise_4 7 --privacy.noise_multiplier 4 --client.lr "${LR4:-0.05}" --privacy.target_epsilon 2 --run.rounds 1000
private_mlp noise_2 4 --privacy.noise_multiplier 2 --client.lr "${LR2:-0.1}" --run.rounds 100
directions 0
train not_private "$out/data-0/data.ini" "${mlp[@]}" --client.lr 0.1 --run.rounds 100
names=(not_private noise_8 noise_4 noise_2)
if [[ $slow ]]; then
  cnn=(--data.dataset mnist --model.name dp_cnn --client.batch_size 256 "${noisy[@]}" --privacy.noise_multiplier 1.3
    --privacy.clip_norm 1.5 --client.lr 0.25 --run.rounds 15)
  train cnn "${cnn[@]}"
  train cnn_tanh "${cnn[@]}" --model.dp_cnn.activation tanh
  names+=(cnn cnn_tanh)
fi
for kind in svg png; do
  "$gossamer" plot "${names[@]/#/$out/}" --x epsilon --out "$out/dp_sgd_mnist.$kind"
done

python3 - "$out" "${names[@]}" <<'PY'
import csv, json, sys
out, names = sys.argv[1], sys.argv[2:]
bounds = {"noise_8": 0.88, "noise_4": 0.94, "noise_2": 0.95, "cnn": 0.945}
limits = {"noise_8": 0.5, "noise_4": 2}
faults = []
with open(f"{out}/dp_sgd_mnist.csv", "w", newline="") as file:
    table = csv.writer(file)
    table.writerow(["run", "epochs", "epsilon", "delta", "final_test_accuracy", "best_test_accuracy"])
    for name in names:
        summary = json.load(open(f"{out}/{name}/summary.json"))
        epsilon, accuracy = summary["epsilon"], summary["final_test_accuracy"]
        table.writerow([name, summary["rounds"], "" if epsilon is None else f"{epsilon:.4f}",
                        "" if epsilon is None else 1e-5, accuracy, summary["best_test_accuracy"]])
        print(f"{name:12} {summary['rounds']:4} epochs, epsilon {epsilon or float('inf'):7.4f}: {100 * accuracy:.2f}%")
        if accuracy < bounds.get(name, 0):
            faults.append(f"{name} comes to {100 * accuracy:.2f}%; {100 * bounds[name]}% are expected")
        if name in limits and epsilon > limits[name]:
            faults.append(f"{name} has spent {epsilon}, more than {limits[name]}")
for fault in faults:
    print("FAILED:", fault)
sys.exit(1 if faults else 0)
PY
