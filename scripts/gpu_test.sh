#!/usr/bin/env bash
# On a machine with an NVIDIA GPU: builds the CUDA code, compares its results with the processor's, measures both, and
# writes a report. Needs nvcc, CMake, ninja and g++; with PyTorch's Python package it also trains on the GPU. Other
# packages come from the system, or from build/gpu_packages.tar.gz (scripts/gpu_packages.sh).
#
#   scripts/gpu_test.sh [FOLDER=build/gpu_report]     FOLDER/report.md, with logs beside it
#
# It ends within ten minutes: with 0 if all passed, 1 if something failed, 77 without a GPU. What is built stays for the
# next run.
set -euo pipefail
cd "$(dirname "$0")/.."
if (($# > 1)) || [[ ${1:-} == -* ]]; then
  echo "usage: scripts/gpu_test.sh [FOLDER=build/gpu_report]" >&2
  exit 2
fi

readonly limit_s=560
gpu=$(nvidia-smi --query-gpu=name,compute_cap,driver_version --format=csv,noheader 2>/dev/null) || gpu=
if [[ ! $gpu =~ ^([^,]+),\ *([0-9]+)\.([0-9]+),\ *([^[:space:]]+) ]]; then
  echo "gpu_test.sh: skipped: no NVIDIA GPU was found (nvidia-smi)"
  exit 77
fi
name=${BASH_REMATCH[1]} architecture=${BASH_REMATCH[2]}${BASH_REMATCH[3]} driver=${BASH_REMATCH[4]}

folder=${1:-build/gpu_report}
mkdir -p "$folder"
folder=$(realpath "$folder")
report=$folder/report.md
rm -f "$folder"/*.log "$report"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

CMAKE_BUILD_PARALLEL_LEVEL=$(scripts/jobs.sh)
export CMAKE_BUILD_PARALLEL_LEVEL CMAKE_PREFIX_PATH PKG_CONFIG_PATH
libraries=${LD_LIBRARY_PATH:-}
options=(-DGOSSAMER_CUDA=ON "-DCMAKE_CUDA_ARCHITECTURES=$architecture" -DGOSSAMER_WITH_MPI=OFF -DGOSSAMER_WITH_ZMQ=OFF)

use_packages() {
  local packages=$PWD/build/gpu_packages lib
  rm -rf "$packages"
  mkdir "$packages"
  tar --extract --file="$1" --directory="$packages"
  lib=$(echo "$packages"/usr/lib/*/pkgconfig)
  sed -i "s|=/usr|=$packages/usr|" "$lib"/*.pc
  CMAKE_PREFIX_PATH=$packages/usr PKG_CONFIG_PATH=$lib
  libraries=${lib%/*}:$libraries
  command -v pkg-config >/dev/null || {
    printf '#!/bin/sh\nLD_LIBRARY_PATH=%q exec %q "$@"\n' "${lib%/*}" "$packages/usr/bin/pkgconf" >"$packages/pkg-config"
    chmod +x "$packages/pkg-config"
    options+=("-DPKG_CONFIG_EXECUTABLE=$packages/pkg-config")
  }
}
[[ ! -f build/gpu_packages.tar.gz ]] || use_packages build/gpu_packages.tar.gz

say() { printf '%s\n' "$@" | tee -a "$report"; }
section() { say "" "## $1" "" "| Step | Result | Seconds |" "|---|---|---:|"; }

failed=0
# step NAME LOG COMMAND...: one row of the report; returns whether the command ended with 0. If it was a test program, its
# tests are counted. None of them may be skipped, since the GPU is there.
step() {
  local what=$1 log=$2 start=$SECONDS left=$((limit_s - SECONDS)) status=0 result="done" kind
  shift 2
  rm -f "$work/tests"
  printf '+ %s\n' "$*" >>"$folder/$log"
  timeout --kill-after=5 $((left > 1 ? left : 1)) "$@" >>"$folder/$log" 2>&1 || status=$?
  if [[ -s $work/tests ]]; then
    result=
    for kind in passed failed skipped; do result+="$(grep -c "^$kind" "$work/tests") $kind, " || true; done
    result=${result%, }
    ! grep -q '^skipped' "$work/tests" || status=1
  elif ((status != 0)); then
    result="ended with $status"
  fi
  case $status in
    0) ;;
    124 | 137) result="**out of time**: $result" ;;
    *) result="**failed**: $result; see [$log]($log)" ;;
  esac
  say "| $what | $result | $((SECONDS - start)) |"
  ((status == 0)) || failed=1
  return $status
}
# What was built here, with the libraries that it needs.
run=(env "GOSSAMER_TEST_REPORT=$work/tests")

say "# CUDA code on $name" "" \
  "Driver $driver, $(nproc) cores, commit $(git rev-parse --short HEAD 2>/dev/null || echo unknown)."

section "Kernels"
readonly built=build/compression
# shellcheck disable=SC2016  # expanded by the inner shell
if step "Build" build.log bash -ec 'cmake --preset compression "$@"
  cmake --build --preset compression --target compression_cuda_tests gossamer-bench-compression' - "${options[@]}"; then
  tests=$built/tests/compression/compression_cuda_tests
  run+=("LD_LIBRARY_PATH=$libraries")
  step "Results equal the processor's, bit for bit" kernels.log "${run[@]}" $tests --each_apart --jobs=8 || true
  measured=true
  for device in cpu cuda; do
    step "Benchmark, \`$device\`" bench_$device.log "${run[@]}" $built/gossamer-bench-compression --device $device ||
      measured=false
  done
  if $measured; then
    say "" "Compression of 25.6 million floats, with its share of the time that the memory needs at least:" "" \
      "| Method | GPU, ms | One core, ms | GPU, GB/s | Share |" "|---|---:|---:|---:|---:|"
    say "$(awk 'NF < 9 || $2 + 0 == 0 { next } NR == FNR { cpu[$1] = $2; next }
      { printf "| `%s` | %s | %s | %s | %s |\n", $1, $2, cpu[$1], $3, $8 }' "$folder"/bench_{cpu,cuda}.log)"
  fi
fi

# shellcheck disable=SC2016
if ! python3 -c 'import importlib.util, sys; sys.exit(importlib.util.find_spec("torch") is None)' 2>/dev/null; then
  say "" "## Training" "" "Not tested: python3 has no PyTorch."
elif section "Training" && step "PyTorch sees the GPU" training.log python3 -c 'import sys, torch
print("PyTorch", torch.__version__)
open(sys.argv[1], "w").write(torch.__path__[0])
sys.exit(not torch.cuda.is_available())' "$work/torch" &&
  step "Build" build.log bash -ec 'cmake --preset release -B build/gpu "$@"
    cmake --build build/gpu --target gossamer trainer_tests' - \
    "${options[@]}" -DGOSSAMER_WITH_BENCHMARKS=OFF "-DGOSSAMER_TORCH_PACKAGE=$(<"$work/torch")"; then
  step "Steps equal the processor's, up to rounding" training.log \
    "${run[@]}" GOSSAMER_TEST_CASES=Device.TrainsOnAGpu build/gpu/tests/client/trainers/trainer_tests --each_apart || true
  step "Algorithms, optimizers and modules equal the processor's, up to rounding" runs.log "${run[@]}" \
    "GOSSAMER=$PWD/build/gpu/gossamer" python3 tests/support/runner.py tests/integration/gpu_test.py Quick Slow || true
  rows=()
  # figure KEY: out of the last run's summary.
  figure() { sed -n "s/^ *\"$1\": *\([^,]*\),*$/\1/p" "$work/run/summary.json"; }
  for way in 'cnn none 5 sgd' 'cnn int8 5 sgd' 'cnn top_k 5 sgd' 'resnet18 none 2 sgd' 'resnet18 none 2 adam'; do
    read -r model compression rounds optimizer <<<"$way"
    for device in cpu cuda; do
      step "\`$model\`, \`$optimizer\`, \`$compression\`, \`$device\`" training.log "${run[@]}" build/gpu/gossamer simulate \
        --model.name "$model" --compression.up "$compression" --run.device $device --data.clients 4 --cohort.fraction 1 \
        --client.batch_size 64 --client.local_steps 10 --run.rounds "$rounds" --run.eval_every 5 --run.out "$work/run" \
        --client.optimizer "$optimizer" --client.lr 0.01 --run.overwrite true || continue
      rows+=("| \`$model\` | \`$optimizer\` | \`$compression\` | \`$device\` | $(figure samples_per_s) | $(figure final_test_accuracy) | $(figure bytes_up) |")
    done
  done
  say "" "Four clients, 64 examples per step:" "" \
    "| Model | Optimizer | Compression | Device | Examples per second | Accuracy | Bytes up |" "|---|---|---|---|---:|---:|---:|" "${rows[@]}"
  section "Precisions beside PyTorch"
  step "Examples per second" precisions.log "${run[@]}" PYTHONPATH=python \
    python3 -B experiments/bench/gpu_table.py build/gpu/gossamer || true
  say "" "$(grep '^|' "$folder/precisions.log")"
fi

if [[ -x ${tests:-} ]] && command -v compute-sanitizer >/dev/null; then
  section "Memory"
  for tool in memcheck racecheck; do
    step "compute-sanitizer, $tool" $tool.log "${run[@]}" compute-sanitizer --tool $tool --error-exitcode 1 \
      "$tests" --gtest_filter='*MessageAfterMessage*' || true
  done
fi

say "" "Total: $SECONDS s."
exit $failed
