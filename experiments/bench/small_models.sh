#!/usr/bin/env bash
# Accuracy against bytes and milliseconds for pruning, 8 bits and distillation, on MNIST with 100 clients. See
# docs/small_models.md. It takes about 20 minutes on one core, and goes on after an interruption.
#   experiments/bench/small_models.sh [train | measure] [FOLDER]
# PYTHON needs numpy and onnxruntime. GOSSAMER names the program, and GOSSAMER_DATA the folder that has mnist/.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
gossamer=${GOSSAMER:-$root/build/release/gossamer}
data=$(realpath "${GOSSAMER_DATA:-data}")
export GOSSAMER_DATA=$data
part=both
if [[ ${1:-} == train || ${1:-} == measure ]]; then
  part=$1
  shift
fi
mkdir -p "${1:-runs/small_models}"
cd "${1:-runs/small_models}"

# run FOLDER ROUNDS KEYS...
run() {
  grep -qs "\"rounds\": $2," "$1/summary.json" && return
  echo "$1" >&2
  local again=--run.overwrite
  [[ -e $1/checkpoint ]] && again=--run.resume
  "$gossamer" simulate -q --data.dataset mnist --data.clients 100 --client.batch_size 20 --client.momentum 0.9 \
    --client.lr 0.05 --client.lr_schedule cosine --run.eval_every 100 --run.threads "${THREADS:-0}" \
    --run.out "$1" --run.rounds "$2" "$again" "${@:3}" >/dev/null
}

train() {
  run cnn 80 --model.name cnn
  run lenet 200 --model.name lenet
  for seed in 1 2 3 4 5; do
    local student=(100 --model.name mlp --model.mlp.hidden 128 --run.seed "$seed")
    run "alone-$seed" "${student[@]}"
    run "distilled-$seed" "${student[@]}" --distillation.teacher lenet/model.safetensors
  done
  local start=(--model.initial cnn/model.safetensors) schedule=(--pruning.start_round 0 --pruning.end_round 12)
  run calibrated 1 "${start[@]}" --server.lr 1e-30 --quantization.method calibrate
  run filters 30 "${start[@]}" "${schedule[@]}" --pruning.method filters --pruning.sparsity 0.75 \
    --quantization.method calibrate
  run magnitude 30 "${start[@]}" "${schedule[@]}" --pruning.method magnitude --pruning.sparsity 0.95 \
    --pruning.magnitude.scope model
  run together 30 "${start[@]}" "${schedule[@]}" --pruning.method filters --pruning.sparsity 0.75 \
    --quantization.method aware --distillation.teacher cnn/model.safetensors
}

measure() {
  local files=()
  for row in cnn:cnn calibrated:int8 magnitude:magnitude filters:filters filters:filters-int8 together:together-int8 \
    lenet:lenet alone-1:mlp distilled-1:mlp-distilled; do
    local flags=()
    [[ $row == *int8 ]] && flags=(--int8)
    files+=("${row#*:}.onnx")
    rm -f "${files[-1]}"
    "$gossamer" export "${row%:*}/model.safetensors" --out "${files[-1]}" "${flags[@]}" >/dev/null
  done
  "${PYTHON:-python3}" -B "$root/experiments/bench/onnx_table.py" --data "$data/mnist" "${files[@]}" | tee table.md
  for student in alone distilled; do
    for seed in 1 2 3 4 5; do tail -n 1 "$student-$seed/metrics.jsonl"; done |
      sed 's/.*"test_accuracy": *\([0-9.]*\).*/\1/' |
      awk -v name=$student '{ sum += $1; squares += $1 * $1 } END {
        printf "%s: %.2f%% +- %.2f\n", name, 100 * sum / NR, 100 * sqrt((squares - sum * sum / NR) / (NR - 1)) }'
  done
  grep '\.onnx' table.md | sed 's/\.onnx//; s/[|,%]//g' >points.txt
  gnuplot <<'PLOT'
set terminal svg size 1000,400 font "sans,12" background "white"
set output "small_models.svg"
set multiplot layout 1,2
set logscale x
set grid
set offsets graph 0.05, graph 0.05, 0.1, 0.1
set key bottom right box
set ylabel "test accuracy (%)"
names = system("awk '{ print $1 }' points.txt")
do for [panel=1:2] {
  set xlabel (panel == 1 ? "kB of the ONNX file" : "microseconds per example")
  plot for [i=1:words(names)] "points.txt" every ::(i - 1)::(i - 1) using (panel == 1 ? $2 / 1000 : $5 * 1000):4 \
    with points pt i ps 1.1 lw 2 title word(names, i)
  unset key
}
PLOT
}

[[ $part == measure ]] || train
[[ $part == train ]] || measure
