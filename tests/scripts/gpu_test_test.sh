#!/usr/bin/env bash
# scripts/gpu_test.sh in a pack whose GPU and programs are make-believe: its order of steps, its report, and its exit codes
# without a GPU, with a failed test, with a skipped one and without PyTorch.
#   gpu_test_test.sh SOURCE_DIR
# shellcheck disable=SC2016  # Markdown, and text for other shells
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/clone/scripts" "$work/bin"
pack=$work/clone/build/gpu_pack
mkdir -p "$pack"/{scripts,libexec,data/mnist}
cp "$1/scripts/gpu_test.sh" "$pack/scripts/"
cp "$1/scripts/gpu_test.sh" "$work/clone/scripts/"
echo abc123 >"$pack/commit"
cd "$pack"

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
# expect CODE WORDS [FLAG]: how it ends, and what is in its report.
expect() {
  local status=0
  : >"$work/calls"
  scripts/gpu_test.sh "${@:3}" "$work/report" >"$work/out" 2>&1 || status=$?
  ((status == $1)) || fail "it ended with $status instead of $1: $(<"$work/out")"
  grep -qF -- "$2" "$work/out" || fail "expected '$2' in: $(<"$work/out")"
}

pretend "$work/bin/nvidia-smi" 'echo "NVIDIA-SMI has failed, because it could not reach the driver"; exit 9'
expect 77 'no NVIDIA GPU was found'
[[ ! -e $work/report ]] || fail "a report was written without a GPU"

pretend "$work/bin/nvidia-smi" 'echo "NVIDIA Pretend, 580.1"; echo "NVIDIA Other, 580.1"'
pretend "$work/bin/compute-sanitizer" "echo test \"\$2\" >>$work/calls"
pretend "$work/bin/python3" "case \$1 in
  -c) echo 2.11 /opt/pretend/lib ;;
  */runner.py) shift 2; printf 'test %s\n' \"\$@\" >>$work/calls ;;
  *) echo speed rounds >>$work/calls; echo \"| rates of \$1 |\" ;;
esac"
for tests in compression_cuda gpu; do
  pretend "bin/${tests}_tests" "echo test $tests >>$work/calls
    cat $work/results >\"\$GOSSAMER_TEST_REPORT\"; ! grep -q failed $work/results"
done
pretend bin/gossamer-bench-compression "echo speed \"\$2\" >>$work/calls
  [ \$2 = cpu ] && ms=80.5 || ms=0.5
  echo 'method encode ms GB/s decode ms bytes ratio error of floor of floor'
  echo int8 \$ms 204 0.4 25559040 4.00 0.00800 0.85 0.86"

echo 'passed 0.1 0.1 Some.Test' >"$work/results"
expect 0 '| `int8` | 0.5 | 80.5 | 204 | 0.85 |'
for words in '# Gossamer on NVIDIA Pretend' 'commit abc123' '| rates of experiments/bench/gpu_rounds.py |'; do
  grep -qF "$words" "$work/report/report.md" || fail "expected '$words' in: $(<"$work/report/report.md")"
done
[[ $(cut -d ' ' -f 1 "$work/calls" | uniq | xargs) == 'test speed' ]] || fail "the steps are: $(<"$work/calls")"
for class in $(sed -n 's/^class \(.*\)(OnGpu):/\1/p' "$1/tests/integration/gpu_test.py" | grep -vE 'Sites|Steps|Faults') racecheck; do
  grep -qx "test $class" "$work/calls" || fail "$class has not run: $(<"$work/calls")"
done

echo 'failed 0.1 0.1 Other.Test' >>"$work/results"
expect 1 '**failed**: 1 passed, 1 failed, 0 skipped; see [formulas.log](formulas.log)'
grep -q '^| `int8`' "$work/out" || fail "a failed test ends the rest: $(<"$work/out")"
expect 0 '| `int8`' --speed
echo 'skipped 0.1 0.1 Other.Test' >"$work/results"
expect 1 '0 passed, 0 failed, 1 skipped' --tests
! grep -q speed "$work/calls" || fail "--tests has measured"

cd "$work/clone"
pretend scripts/gpu_pack.sh "echo pack \"\$1\" >>$work/calls"
expect 0 '| `int8`' --speed
[[ $(head -n 1 "$work/calls") == 'pack python3' ]] || fail "a clone has not built its pack: $(<"$work/calls")"

pretend "$work/bin/python3" 'exit 1'
expect 1 'expected a python3 with NumPy'
