#!/usr/bin/env bash
# On a machine with an NVIDIA GPU: compares the GPU's results with the processor's, measures training beside PyTorch, and
# writes a report. In a pack of scripts/gpu_pack.sh it needs only the driver, and a python3 with PyTorch and NumPy. In a
# clone it builds that pack first.
#
#   scripts/gpu_test.sh [--tests | --speed] [FOLDER=build/gpu_report]     FOLDER/report.md, with logs beside it
#
# After the build it ends within ten minutes: with 0 if all passed, 1 if something failed, 77 without a GPU.
set -euo pipefail
only=
[[ ${1:-} != --tests && ${1:-} != --speed ]] || { only=$1 && shift; }
if (($# > 1)) || [[ ${1:-} == -* ]]; then
  echo "usage: scripts/gpu_test.sh [--tests | --speed] [FOLDER=build/gpu_report]" >&2
  exit 2
fi
gpu=$(nvidia-smi --query-gpu=name,driver_version --format=csv,noheader 2>/dev/null) || gpu=
if [[ ! $gpu =~ ^([^,]+),\ *([^[:space:]]+) ]]; then
  echo "gpu_test.sh: skipped: no NVIDIA GPU was found (nvidia-smi)"
  exit 77
fi
name=${BASH_REMATCH[1]} driver=${BASH_REMATCH[2]}
folder=$(realpath --canonicalize-missing "${1:-build/gpu_report}")
cd "$(dirname "$0")/.."
if [[ ! -d libexec ]]; then
  scripts/gpu_pack.sh python3
  exec build/gpu_pack/scripts/gpu_test.sh ${only:+"$only"} "$folder"
fi

read -r version TORCH_LIB < <(python3 -c 'import numpy, torch
assert torch.cuda.is_available()
print(torch.__version__, torch.__path__[0] + "/lib")') || {
  echo "gpu_test.sh: expected a python3 with NumPy, and with a PyTorch that sees the GPU" >&2
  exit 1
}
export PACK=$PWD TORCH_LIB PATH=$PWD/bin:$PATH GOSSAMER=$PWD/bin/gossamer GOSSAMER_DATA=$PWD/data PYTHONPATH=$PWD/python
export PYTHONUNBUFFERED=1 OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
if [[ -d openmpi3 ]]; then
  export OMPI_MCA_mca_base_component_path=$PWD/openmpi3 PMIX_MCA_mca_base_component_path=$PWD/pmix
  export OPAL_PKGDATADIR=$PWD/openmpi OMPI_MCA_plm=isolated OMPI_MCA_btl=self,vader
fi

readonly limit_s=560 report=$folder/report.md
mkdir -p "$folder"
rm -f "$folder"/*.log "$report"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

say() { printf '%s\n' "$@" | tee -a "$report"; }
section() { say "" "## $1" "" "| Step | Result | Seconds |" "|---|---|---:|"; }

# step NAME LOG COMMAND...: one row of the report; returns whether the command ended with 0. If it was a test program, its
# tests are counted. None of them may be skipped, since the GPU is there.
step() {
  local what=$1 log=$2.log tests=$work/$2.tests start=$SECONDS left=$((limit_s - SECONDS)) status=0 result="done" kind
  shift 2
  printf '+ %s\n' "$*" >"$folder/$log"
  GOSSAMER_TEST_REPORT=$tests timeout --kill-after=5 $((left > 1 ? left : 1)) "$@" >>"$folder/$log" 2>&1 || status=$?
  if [[ -s $tests ]]; then
    result=
    for kind in passed failed skipped; do result+="$(grep -c "^$kind" "$tests") $kind, " || true; done
    result=${result%, }
    ! grep -q '^skipped' "$tests" || status=1
  elif ((status != 0)); then
    result="ended with $status"
  fi
  case $status in
    0) ;;
    124 | 137) result="**out of time**: $result" ;;
    *) result="**failed**: $result; see [$log]($log)" ;;
  esac
  say "| $what | $result | $((SECONDS - start)) |"
  ((status == 0)) || touch "$work/failed"
  return $status
}

# The tests take little of a GPU, and start several processes each.
beside() {
  while (($(jobs -rp | wc -l) > $(nproc) / 4)); do wait -n || true; done
  step "$@" &
}

run_tests() {
  local cases=(python3 tests/support/runner.py tests/integration/gpu_test.py) tool
  section "Results equal the processor's"
  beside "Precisions and random layers" precisions "${cases[@]}" Precisions
  beside "Algorithms and optimizers" methods "${cases[@]}" Methods
  beside "Models, features and checkpoints" models "${cases[@]}" Quick Models
  beside "Ranks under mpirun" ranks "${cases[@]}" Ranks
  [[ ! -d data/mnist ]] || beside "Accuracy on MNIST" accuracy "${cases[@]}" Accuracy
  beside "Formulas and transfers" formulas gpu_tests --each_apart --together=100
  if [[ -e bin/compression_cuda_tests ]]; then
    beside "Compression, bit for bit" compression compression_cuda_tests --each_apart --together=25 --jobs=4
    for tool in memcheck racecheck; do
      ! command -v compute-sanitizer >/dev/null ||
        beside "compute-sanitizer, $tool" $tool compute-sanitizer --tool $tool --target-processes all --error-exitcode 1 \
          bin/compression_cuda_tests --gtest_filter='*MessageAfterMessage*'
    done
  fi
  wait
  [[ -d data/mnist ]] || say "" "Accuracy was not tested: the pack has no MNIST."
}

# Each has the machine to itself.
measure_speed() {
  local device
  section "Speed"
  step "Rounds beside PyTorch" rounds python3 experiments/bench/gpu_rounds.py "$GOSSAMER" || true
  for device in cpu cuda; do
    [[ ! -e bin/compression_cuda_tests ]] ||
      step "Compression, \`$device\`" bench_$device gossamer-bench-compression --device $device || true
  done
  say "" "$(grep -E '^(\||$)' "$folder/rounds.log")"
  [[ -e bin/compression_cuda_tests ]] || return 0
  say "" "Compression of 25.6 million floats, with its share of the time that the memory needs at least:" "" \
    "| Method | GPU, ms | One core, ms | GPU, GB/s | Share |" "|---|---:|---:|---:|---:|"
  say "$(awk 'NF < 9 || $2 + 0 == 0 { next } NR == FNR { cpu[$1] = $2; next }
    { printf "| `%s` | %s | %s | %s | %s |\n", $1, $2, cpu[$1], $3, $8 }' "$folder"/bench_{cpu,cuda}.log)"
}

say "# Gossamer on $name" "" "Driver $driver, PyTorch $version, $(nproc) cores, commit $(<commit)."
[[ $only == --speed ]] || run_tests
[[ $only == --tests ]] || measure_speed
say "" "Total: $SECONDS s."
[[ ! -e $work/failed ]]
