#!/usr/bin/env bash
# sync_sgd with compressed gradients between two hosts behind wires of 1 Gbit/s (tests/network/hosts.sh): MNIST, the CNN,
# batches of 10. Time per step and accuracy with 32-bit floats, with one_bit, and with dense layers as their factors (auto).
#   experiments/gradient_compression.sh [OUT_DIR]      the runs, and a table on standard output
#   STEPS=1000 RATE=1000
# Ends with 77 if MNIST is missing or the machine does not permit such hosts; with 1 if one_bit is not 2.5 times as fast as
# 32-bit floats, or its accuracy is more than 0.5 points lower.
set -euo pipefail
cd "$(dirname "$0")/.."
gossamer=$(realpath "${GOSSAMER:-build/release/gossamer}")
export GOSSAMER=$gossamer STEPS=${STEPS:-1000} OMP_NUM_THREADS=1

if [[ ${1:-} != --inside ]]; then
  experiments/needs_data.sh "$gossamer" simulate --dry-run --data.dataset mnist >/dev/null || exit $(($? == 77 ? 77 : 1))
  mkdir -p "${1:-runs/gradient_compression}"
  exec tests/network/hosts.sh --rate "${RATE:-1000}" 2 experiments/gradient_compression.sh --inside \
    "$(realpath "${1:-runs/gradient_compression}")"
fi
out=$2
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
for way in floats one_bit auto; do
  case $way in
    floats) keys=(--algorithm.sync_sgd.factors never) ;;
    one_bit) keys=(--algorithm.sync_sgd.factors never --compression.up one_bit --compression.one_bit.block 8192) ;;
    auto) keys=() ;;
  esac
  "$GOSSAMER_ON_HOST" host0 mpirun --mca plm ^slurm --mca plm_rsh_agent "$GOSSAMER_ON_HOST" --mca pml ob1 --mca btl tcp,self \
    --mca btl_tcp_if_include "$GOSSAMER_SUBNET" --mca oob_tcp_if_include "$GOSSAMER_SUBNET" --host "${GOSSAMER_HOSTS// /,}" \
    --bind-to none -n 2 "$gossamer" train --data.dataset mnist --data.clients 2 --algorithm.name sync_sgd --topology.name ring \
    --model.name cnn --client.batch_size 10 --client.lr 0.05 --client.local_steps $((STEPS / 2)) --run.rounds 2 \
    --run.eval_every 2 --run.out "$out/$way" --run.overwrite -q "${keys[@]}"
done

python3 - "$out" "$STEPS" <<'PY'
import json
import sys

out, steps = sys.argv[1], int(sys.argv[2])
milliseconds, accuracy = {}, {}
for way in ("floats", "one_bit", "auto"):
    with open(f"{out}/{way}/metrics.jsonl") as file:
        last = [json.loads(line) for line in file][-1]
    milliseconds[way] = last["time_s"] / steps * 1e3  # read before the evaluation
    accuracy[way] = 100 * last["test_accuracy"]
    print(f"{way:8} {milliseconds[way]:6.1f} ms a step   {accuracy[way]:.2f}% after {steps} steps")
faster = milliseconds["floats"] / milliseconds["one_bit"]
print(f"one_bit is {faster:.2f} times as fast as 32-bit floats")
sys.exit(0 if faster >= 2.5 and accuracy["one_bit"] >= accuracy["floats"] - 0.5 else 1)
PY
