#!/usr/bin/env bash
# scripts/gpu_test.sh on a machine whose GPU, compilers and programs are make-believe: its order of steps, its report, and
# its exit codes without a GPU, with a failed test, with a skipped one and without PyTorch.
#   gpu_test_test.sh SOURCE_DIR
# shellcheck disable=SC2016  # Markdown, and text for other shells
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/tree/scripts" "$work/bin"
cp "$1"/scripts/{gpu_test,jobs}.sh "$work/tree/scripts/"
cd "$work/tree"

fail() {
  echo "gpu_test_test.sh: $*" >&2
  exit 1
}
pretend() {
  mkdir -p "$(dirname "$1")"
  printf '#!/bin/sh\n%s\n' "$2" >"$1"
  chmod +x "$1"
}
export PATH=$work/bin:$PATH
# expect CODE WORDS: how it ends, and what is in its report.
expect() {
  local status=0
  scripts/gpu_test.sh "$work/report" >"$work/out" 2>&1 || status=$?
  ((status == $1)) || fail "it ended with $status instead of $1: $(<"$work/out")"
  grep -qF -- "$2" "$work/out" || fail "expected '$2' in: $(<"$work/out")"
}

pretend "$work/bin/nvidia-smi" 'echo "NVIDIA-SMI has failed, because it could not reach the driver"; exit 9'
expect 77 'no NVIDIA GPU was found'
[[ ! -e $work/report ]] || fail "a report was written without a GPU"

pretend "$work/bin/nvidia-smi" 'echo "NVIDIA Pretend, 9.0, 580.1"; echo "NVIDIA Other, 7.5, 580.1"'
pretend "$work/bin/cmake" "echo cmake \"\$@\" >>$work/calls"
pretend "$work/bin/compute-sanitizer" "echo compute-sanitizer \"\$2\" >>$work/calls"
pretend "$work/bin/python3" "[ \$1 != -B ] || exec echo \"| rates of \$2 |\"
  case \$# in 3) printf /opt/pretend/torch >\"\$3\" ;; 4) echo python3 \"\$2\" >>$work/calls ;; esac"
for tests in compression/tests/compression/compression_cuda gpu/tests/client/trainers/trainer; do
  pretend "build/${tests}_tests" "echo ${tests##*/} >>$work/calls
    cat $work/results >\"\$GOSSAMER_TEST_REPORT\"; ! grep -q failed $work/results"
done
pretend build/compression/gossamer-bench-compression "echo bench \"\$2\" >>$work/calls
  [ \$2 = cpu ] && ms=80.5 || ms=0.5
  echo 'method encode ms GB/s decode ms bytes ratio error of floor of floor'
  echo int8 \$ms 204 0.4 25559040 4.00 0.00800 0.85 0.86"
pretend build/gpu/gossamer "echo simulate \"\$3\" \"\$7\" >>$work/calls
  while [ \"\$1\" != --run.out ]; do shift; done
  mkdir -p \"\$2\"; printf '{\n  \"final_test_accuracy\": 0.9,\n  \"samples_per_s\": 1234,\n  \"bytes_up\": 56\n}\n' >\"\$2/summary.json\""

echo 'passed 0.1 0.1 Some.Test' >"$work/results"
expect 0 '| `int8` | 0.5 | 80.5 | 204 | 0.85 |'
expect 0 '| `cnn` | `sgd` | `top_k` | `cuda` | 1234 | 0.9 | 56 |'
expect 0 '| rates of experiments/bench/gpu_table.py |'
grep -qF '# CUDA code on NVIDIA Pretend' "$work/report/report.md" || fail "no report: $(ls "$work/report")"
order=$(cut -d ' ' -f 1,2 "$work/calls" | uniq | head -n 11 | paste -sd ,)
[[ $order == 'cmake --preset,cmake --build,compression_cuda,bench cpu,bench cuda,cmake --preset,cmake --build,trainer,python3 tests/integration/gpu_test.py,simulate cnn,'* ]] ||
  fail "the steps are: $order"
[[ $(tail -n 1 "$work/calls") == 'compute-sanitizer racecheck' ]] || fail "the last step is $(tail -n 1 "$work/calls")"
grep -q -- '--preset compression .*-DCMAKE_CUDA_ARCHITECTURES=90 ' "$work/calls" || fail "$(<"$work/calls")"
grep -q -- '-DGOSSAMER_TORCH_PACKAGE=/opt/pretend/torch' "$work/calls" || fail "$(<"$work/calls")"

echo 'failed 0.1 0.1 Other.Test' >>"$work/results"
expect 1 '**failed**: 1 passed, 1 failed, 0 skipped; see [kernels.log](kernels.log)'
grep -q '^| `cnn`' "$work/out" || fail "a failed test ends the rest: $(<"$work/out")"
echo 'skipped 0.1 0.1 Other.Test' >"$work/results"
expect 1 '0 passed, 0 failed, 1 skipped'

echo 'passed 0.1 0.1 Some.Test' >"$work/results"
pretend "$work/bin/python3" 'exit 1'
expect 0 'python3 has no PyTorch'
