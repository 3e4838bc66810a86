#!/usr/bin/env bash
# The summary of scripts/test.sh, over builds that only pretend and one test each.
#   summary_test.sh SOURCE_DIR
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/scripts" "$work/bin"
cp "$1/scripts/test.sh" "$work/scripts/"
cd "$work"

program() {
  printf '#!/bin/sh\n%s\n' "$2" >"$1"
  chmod +x "$1"
}
program scripts/install_deps.sh true
program scripts/lint.sh true
program scripts/fuzz.sh 'echo "one_fuzz: 1 inputs in 3 s, no failure"'
# shellcheck disable=SC2016  # expanded by these programs
{
  program bin/cmake 'case "$1 $3" in "--build $ENDLESS") exec sleep 600 ;; "--build $BROKEN") exit 1 ;; esac'
  program bin/case '[ "$1" != "$FAILING" ] || { echo "the last words of $1"; exit 1; }'
}
for preset in release asan tsan; do
  mkdir -p "build/$preset"
  cat >"build/$preset/CTestTestfile.cmake" <<END
add_test(first $work/bin/case first_$preset)
add_test(second $work/bin/case second_$preset)
set_tests_properties(first PROPERTIES LABELS "threads;clockless")
END
done

# expect "SETTINGS" CODE LINE...: the exit code, and lines from the slowest tests on.
expect() {
  local settings code=0 line
  read -ra settings <<<"$1"
  env PATH="$work/bin:$PATH" ENDLESS=- BROKEN=- FAILING=- "${settings[@]}" scripts/test.sh --ci >log 2>&1 || code=$?
  for line in "exit code $2" "${@:3}"; do
    [[ $(sed -n '/^== The slowest/,$p' log; echo "exit code $code") == *"$line"* ]] && continue
    echo "summary_test.sh: with $1, expected '$line' in: $(cat log)" >&2
    exit 1
  done
}
enough=GOSSAMER_LAST_BUILD_S=3000
expect "$enough" 0 "7 passed, 0 failed, 0 skipped"
expect "$enough FAILING=second_release" 1 "failed: release: second" "the last words of second_release" "6 passed, 1 failed"
expect "$enough FAILING=first_asan" 1 "failed: asan-clockless: first" "the last words of first_asan"
expect "$enough BROKEN=tsan" 1 "failed: tsan: the build" "6 passed, 1 failed"
expect "GOSSAMER_LAST_BUILD_S=2 ENDLESS=asan" 0 "skipped: asan: not built" "skipped: fuzz: not built" \
  "3 passed, 0 failed, 4 skipped"
