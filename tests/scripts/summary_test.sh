#!/usr/bin/env bash
# The tiers and the summary of scripts/test.sh, over builds that only pretend and a few tests each.
#   summary_test.sh SOURCE_DIR
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p "$work/scripts" "$work/bin"
cp "$1"/scripts/{conda.sh,jobs.sh,nvcc.sh,test.sh,test_report.py} "$work/scripts/"
cd "$work"
unset "${!GOSSAMER_TEST_@}"
export CALLS=$work/calls

program() {
  # shellcheck disable=SC2016  # expanded by the program
  printf '#!/bin/bash\necho "${0##*/} $*" >>"$CALLS"\n%s\n' "$2" >"$1"
  chmod +x "$1"
}
ln -s "$(python3 -c 'import sys; print(sys.executable)')" bin/python3
program scripts/install_deps.sh true
program scripts/configure.sh true
# shellcheck disable=SC2016
{
  # FAILING lists NAME for a failure in each run, and NAME@N for one in the Nth. Likewise SKIPPED.
  program bin/outcome 'run=$(grep -cx "outcome $1" "$CALLS")
    [[ ! ,$SKIPPED, =~ ,$1(@$run)?, ]] || { [[ -z $LACKING ]] || echo "skipped: no $LACKING"; exit 77; }
    [[ ! ,$FAILING, =~ ,$1(@$run)?, ]] || { echo "the last words of $1 in run $run"; exit 1; }'
  program scripts/lint.sh 'outcome "lint$1"'
  program scripts/check_docs.py 'outcome pages'
  program scripts/build_docs.sh 'outcome site'
  program bin/cmake '[[ $1 != --build ]] || outcome "build_$3"'
  # Like a GoogleTest binary.
  program bin/cases 'for name in ${GOSSAMER_TEST_CASES:-A.a A.b A.c A.d}; do
      echo "[ RUN      ] $name"
      outcome "$name" && result=passed || result=failed
      echo "$result 1 7 $name" | tee -a results/link_tests
    done
    ! grep -q failed results/link_tests && outcome end'
}
cat >file_test.py <<'END'
import os, random, subprocess, unittest
class File(unittest.TestCase):
    def test_a(self):
        subprocess.run(["outcome", "test_a"], check=True)
    def test_b(self):
        if subprocess.run(["outcome", "crash"]).returncode:
            os._exit(1)
        self.assertEqual(random.random(), random.Random(0).random())
unittest.main()
END
for preset in release asan tsan; do
  mkdir -p "build/$preset/results"
  cat >"build/$preset/CTestTestfile.cmake" <<END
function(declare name label)
  add_test(\${name} $work/bin/outcome \${name})
  set_tests_properties(\${name} PROPERTIES LABELS \${label} SKIP_RETURN_CODE 77)
endfunction()
declare(unit_$preset unit)
END
done
cat >>build/release/CTestTestfile.cmake <<END
add_test(link_tests $work/bin/cases --each_apart)
add_test(python.file $work/bin/python3 $1/tests/support/runner.py $work/file_test.py)
set_tests_properties(link_tests PROPERTIES LABELS "zmq;short")
set_tests_properties(python.file PROPERTIES LABELS integration ENVIRONMENT GOSSAMER_TEST_REPORT=results/python.file)
declare(oracles.a integration)
declare(ranks mpi)
declare(reference pages)
declare(framework pinned)
foreach(name python.current.a python.installed_from_a oracles.a_long network.hosts experiments.fed
             experiments.dp_a experiments.easgd a_on_fibres_tests unforeseen)
  declare(\${name} slow)
endforeach()
END

# has TEXT PART...: each part is in the text, or with a leading ! is not.
has() {
  local part
  for part in "${@:2}"; do
    if [[ $part == !* ]]; then [[ $1 != *"${part:1}"* ]]; else [[ $1 == *"$part"* ]]; fi && continue
    echo "summary_test.sh: with $tried, expected '$part' in: $1" >&2
    exit 1
  done
}

# expect "SETTINGS" "ARGUMENTS" CODE PART...: the exit code, and parts of the output from the slowest tests on.
expect() {
  local settings arguments code=0
  read -ra settings <<<"$1"
  read -ra arguments <<<"$2"
  tried="$1 $2"
  : >"$CALLS"
  env PATH="$work/bin:$PATH" "${settings[@]}" scripts/test.sh "${arguments[@]}" >log 2>&1 || code=$?
  has "$(sed -nE '/^(== The slowest|usage)/,$p' log; echo "exit code $code.")" "exit code $3." "${@:4}"
}
called() { has "$(cat "$CALLS")"$'\n' "$@"; }

expect "" --full 0 "10 passed, 0 failed, 0 skipped" '!FLAKY' $'in all cases\n    7.0 s  quick: link_tests:A.d'
called '!WARNING_AS_ERROR' '!framework'
expect SKIPPED=unit_release --full 0 "1 in unit_release" "9 passed, 0 failed, 1 skipped"
expect FAILING=end --full 1 "failed: quick: link_tests" "10 passed, 1 failed"

expect "" "" 0 $'scripts/test.sh --full runs them too' "4 passed, 0 failed, 0 skipped"
called '--short-tests' $'--target gossamer_c preloaded link_tests\n' '!WARNING_AS_ERROR'
expect FAILING=A.c --conda 1 "failed: short: link_tests:A.c"
called 'install_deps.sh --conda'
expect "" "--conda --full" 0 "10 passed" '!Left out'
called 'install_deps.sh --conda'

# The gate ends with its first failed step.
expect GOSSAMER_TEST_CASES=A.a --ci 0 "15 passed, 0 failed, 0 skipped"
called -DCMAKE_COMPILE_WARNING_AS_ERROR=ON '!asan' '!tsan' '!current.a'
flags=$(grep ^configure "$CALLS")
expect FAILING=lint--quick --ci 1 "the last words of lint" "repeat: scripts/lint.sh --quick" "0 passed, 1 failed"
expect FAILING=pages --ci 1 "repeat: scripts/check_docs.py" "1 passed, 1 failed"
expect FAILING=site --ci 1 "2 passed, 1 failed"
called '!cmake'
expect FAILING=build_release --ci 1 "failed: build: the build" "repeat: scripts/test.sh --ci" "3 passed, 1 failed"
expect FAILING=reference --ci 1 "3 passed, 1 failed"
expect FAILING=lint--tidy --ci 1 "4 passed, 1 failed"

# Second tries.
expect FAILING=A.c@1 --ci 0 $'\nFLAKY link_tests:A.c' "the last words of A.c in run 1" '!] A.d' "15 passed, 0 failed"
expect FAILING=A.c --full 1 "repeat: scripts/test.sh --only '^link_tests\$:A.c'"$'\n'"9 passed, 1 failed" '!FLAKY'
expect FAILING=A.c@1,A.c@3 --full 1 "9 passed, 1 failed" '!FLAKY'
expect FAILING=A.a@1,A.b@1,ranks@1 --full 0 "FLAKY ranks" "10 passed, 0 failed"
expect FAILING=A.a@1,A.b@1,A.c@1,ranks@1 --full 1 "more than 3 tests are flaky"
expect "FAILING=ranks@1 SKIPPED=ranks@2" --full 1 '!FLAKY'
expect FAILING=test_a@1,crash@1 --full 0 "FLAKY python.file:File.test_a" "10 passed, 0 failed"
expect FAILING=test_a@1,crash --full 1 '!FLAKY'
expect FAILING=unit_release@1 --full 1 "failed: quick: unit_release" "the last words of unit_release" "9 passed, 1 failed"
expect FAILING=oracles.a@1 --full 1 '!FLAKY'
expect FAILING=A.c@1 "--all quick" 1 '!FLAKY'

expect "" "--only link --repeat 3" 0 "12 passed, 0 failed"
called "$flags" $'--target link_tests\n'
expect FAILING=A.c@2 "--only link:A.c --repeat 5" 1 "failed: run 2" "1 passed, 1 failed"
expect "" "--only python.file:*_b" 0 "File.test_b" "1 passed, 0 failed"
called $'--target test_programs\n'
expect "" "--only python.file:absent" 1 "no test matches" "--only '^python.file\$:absent'"
expect "" "--only oracles" 0 "1 passed, 0 failed" '!a_long'
expect "" "--only a_long" 0 "1 passed, 0 failed"
expect "" "--only absent" 2 "no test matches absent"
expect "" "--only link --repeat 0" 2
expect "" "--only" 2

# Each slow test is in one part.
expect "" "--all current wheel oracles network experiments-fedavg experiments-methods experiments-privacy slow" 0 \
  "slow: unforeseen" "8 passed, 0 failed, 0 skipped"
called "$flags"
expect FAILING=unit_asan "--all asan site" 1 "repeat: scripts/test.sh --all asan" "1 passed, 1 failed"
expect "" "--all nothing" 2

# Parts in which nothing runs.
expect "" "--all tsan" 1 "failed: tsan"
expect SKIPPED=experiments.dp_a "--all experiments-privacy" 1 "no test has run"
expect SKIPPED=site "--all site" 1 "no test has run"
expect "SKIPPED=network.hosts LACKING=namespaces" "--all network" 0 "skipped: network: no namespaces"
expect CUDACXX=absent "--all cuda" 0 "skipped: cuda: nvcc was not found" "1 passed, 0 failed, 1 skipped"

rm bin/cases
expect "" --full 1 "failed: quick: link_tests"
