#!/usr/bin/env bash
# Runs the fuzz targets, each for some seconds and as many at a time as there are cores, under the address and
# undefined-behaviour sanitizers.
#
#   scripts/fuzz.sh [SECONDS=60] [TARGET...]     all targets, or only those named
#   scripts/fuzz.sh --list                       builds the targets and prints their names
#
# What a run learns is kept in build/fuzz/corpus/TARGET; tests/fuzz/corpus/TARGET holds the first inputs.
# An input that fails is written to build/fuzz/failures/.
set -euo pipefail
cd "$(dirname "$0")/.."

list_only=false
seconds=60
if [[ ${1:-} == --list ]]; then
  list_only=true
  shift
elif [[ ${1:-} =~ ^[0-9]+$ ]]; then
  seconds=$1
  shift
elif [[ ${1:-} == -* ]]; then
  echo "usage: scripts/fuzz.sh [SECONDS=60] [TARGET...] | --list" >&2
  exit 2
fi

for tool in clang-22 clang++-22; do
  command -v "$tool" >/dev/null || {
    echo "fuzz.sh: $tool was not found. Install it with: scripts/install_deps.sh --ci" >&2
    exit 1
  }
done

mkdir -p build/logs build/fuzz/failures
if ! { cmake --preset asan && cmake --build --preset asan -j "$(scripts/jobs.sh)" --target fuzzers; } >build/logs/fuzz_build.log 2>&1; then
  tail -n 40 build/logs/fuzz_build.log >&2
  echo "fuzz.sh: the targets did not build; see build/logs/fuzz_build.log" >&2
  exit 1
fi

targets=()
for binary in build/asan/fuzz/*; do
  [[ -f $binary && -x $binary ]] && targets+=("${binary##*/}")
done
if $list_only; then
  ((${#targets[@]} == 0)) || printf '%s\n' "${targets[@]}"
  exit 0
fi
if (($#)); then
  for target in "$@"; do
    [[ -x build/asan/fuzz/$target ]] || {
      echo "fuzz.sh: no target '$target'; there are: ${targets[*]}" >&2
      exit 2
    }
  done
  targets=("$@")
fi

# In the form of tests/support/main.cpp.
report() { echo "$1 $seconds 0 $2" >>"${GOSSAMER_TEST_REPORT:-/dev/null}"; }

fuzz() {
  local target=$1 corpus=build/fuzz/corpus/$1 log=build/logs/fuzz_$1.log folders runs
  mkdir -p "$corpus"
  folders=("$corpus")
  [[ -d tests/fuzz/corpus/$target ]] && folders+=("tests/fuzz/corpus/$target")
  # -entropic=0: the bookkeeping of that schedule takes half the time of the large targets.
  if "build/asan/fuzz/$target" -entropic=0 -max_total_time="$seconds" -timeout=120 -rss_limit_mb=2048 \
    -print_final_stats=1 -artifact_prefix="build/fuzz/failures/$target-" "${folders[@]}" >"$log" 2>&1 </dev/null; then
    runs=$(sed -n 's/^stat::number_of_executed_units: *//p' "$log")
    echo "$target: ${runs:-0} inputs in $seconds s, no failure"
    report passed "$target"
  else
    report failed "$target"
    printf '%s\n%s: FAILED; the input lies in build/fuzz/failures/, the log in %s\n' "$(tail -n 60 "$log")" "$target" "$log"
    return 1
  fi
}

status=0
running=0
for target in "${targets[@]}"; do
  if ((running == $(nproc))); then
    wait -n || status=1
    running=$((running - 1))
  fi
  fuzz "$target" &
  running=$((running + 1))
done
while ((running > 0)); do
  wait -n || status=1
  running=$((running - 1))
done
exit $status
